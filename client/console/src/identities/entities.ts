// Users, groups, roles, policies and providers: their addresses and their requests, which are the same for all five.

import { api, call, type Query, type Schemas } from "../api";
import { href, route } from "../route";
import type { paths } from "../schema";
import type { Page } from "../ui/paged";

export type Entity = Schemas["Entity"];
export type Kind = Entity["kind"];

/** Each is the name of the kind's page, and of its path in the API. */
export const PLURALS = {
  user: "users",
  group: "groups",
  role: "roles",
  policy: "policies",
  provider: "providers",
} as const;

export const KINDS = Object.keys(PLURALS) as Kind[];

export interface Named {
  kind: Kind;
  name: string;
}

type PatchOf<K extends Kind> =
  paths[`/v1/${(typeof PLURALS)[K]}/{name}`]["patch"]["requestBody"]["content"]["application/json"];

/** What can be said of any kind. The server refuses what a kind does not have. */
export type Changes = PatchOf<"user"> & PatchOf<"role"> & PatchOf<"policy"> & PatchOf<"provider">;

export const PAGE_ROWS = "100";

/** The account whose identities are shown; `undefined`: the caller's. */
export const account = (): string | undefined => route.value.query.get("account") ?? undefined;

export const pageHref = (page: string, query: Query = {}): string => href(page, "", { account: account(), ...query });

export const entityHref = ({ kind, name }: Named): string => pageHref(PLURALS[kind], { name });

// The paths of users stand for those of all kinds, whose parameters and answers have the same types.
const all = (kind: Kind) => `/v1/${PLURALS[kind]}` as "/v1/users";
const one = (kind: Kind) => `${all(kind)}/{name}` as const;

/** The options of a request about the entity of a name. */
export const about = <Q extends Query>(name: string, query?: Q) => ({
  params: { path: { name }, query: { account: account(), ...query } },
});

export async function list(kind: Kind, cursor?: string): Promise<Page<Entity>> {
  const page = await call(api.GET(all(kind), { params: { query: { account: account(), limit: PAGE_ROWS, cursor } } }));
  return [page.entities, page.cursor];
}

/** The members of a group, or what a policy is attached to. */
export async function related({ kind, name }: Named, cursor?: string): Promise<Page<Named>> {
  const path = kind === "group" ? "/v1/groups/{name}/members" : "/v1/policies/{name}/attachments";
  const page = await call(api.GET(path, about(name, { limit: PAGE_ROWS, cursor })));
  return [page.entities, page.cursor];
}

export const get = ({ kind, name }: Named): Promise<Entity> => call(api.GET(one(kind), about(name)));

export const create = ({ kind, name }: Named, changes: Changes, query?: { dry_run: "" }): Promise<unknown> =>
  call(api.POST(all(kind), { params: { query: { account: account(), ...query } }, body: { name, ...changes } }));

export const change = ({ kind, name }: Named, body: Changes, query?: { dry_run: "" }): Promise<unknown> =>
  call(api.PATCH(one(kind), { ...about(name, query), body }));

/** With its keys, policies, memberships and attachments. */
export const remove = ({ kind, name }: Named): Promise<unknown> =>
  call(api.DELETE(one(kind), about(name, { force: "" })));
