// Who is signed in, and access keys: one's own, and for administrators all of them.

import type { JSX } from "preact";
import { api, call, identity, type Schemas } from "../api";
import { cairn, visible } from "../format";
import { get } from "../identities/entities";
import { useLoad } from "../load";
import { go, href } from "../route";
import { Dialog, open } from "../ui/dialog";
import { Check, Field, Select, type Values } from "../ui/fields";
import { Button, IconButton } from "../ui/icon";
import { type Page, Paged } from "../ui/paged";
import { Badge, Facts, PageHead, Section } from "../ui/parts";
import { NewKey } from "./clients";
import { expiry, expiryOf, type Key, KeyButtons, KeyName, type KeyRequests, LIFETIMES } from "./key-parts";
import { UserKeys } from "./user-keys";

const RIGHTS = [
  ["read,list", "Read"],
  ["read,write,list,delete", "Read and write"],
  ["all", "Read, write and change settings"],
] as const;

function CreateKey(): JSX.Element {
  const buckets = useLoad(() => call(api.GET("/v1/buckets")), []).data?.buckets ?? [];
  const grant = (values: Values): string => {
    const folder = values.text("folder").replace(/^\/+/, "");
    return `${values.text("bucket")}${folder && "/"}${folder}=${values.text("rights")}`;
  };
  const run = async (values: Values): Promise<void> => {
    const expires = expiryOf(values);
    const body = { name: values.text("name"), grants: [grant(values)], cluster_admin: values.has("admin"), expires };
    open(<NewKey made={await call(api.POST("/v1/admin/keys", { body }))} />);
  };
  const command = (values: Values): string => {
    const days = values.text("days") || null;
    return cairn(
      "admin",
      "key",
      "create",
      values.text("name") || "NAME",
      "--grant",
      grant(values),
      days && "--days",
      days,
      values.has("admin") && "--admin",
    );
  };
  return (
    <Dialog title="Create an access key" verb="Create key" run={run} command={command}>
      <Field label="Name" name="name" placeholder="Who or what it is for" required />
      <div class="row">
        <Select
          label="Bucket"
          name="bucket"
          options={[["*", "All buckets"], ...buckets.map(({ name }) => [name, name] as const)]}
        />
        <Field label="Only this folder" name="folder" placeholder="Optional" />
      </div>
      <div class="row">
        <Select label="May" name="rights" options={[...RIGHTS]} />
        <Select label="Expires" name="days" options={[...LIFETIMES]} />
      </div>
      <Check label="Also administer the cluster and its keys" name="admin" />
    </Dialog>
  );
}

const Grants = ({ of }: { of: Key }): JSX.Element => (
  <span class="badges">
    {of.cluster_admin && <Badge tone="busy">administrator</Badge>}
    {of.iam && !of.cluster_admin && <Badge tone="busy">manages identities</Badge>}
    {of.grants.map((grant) => (
      <code>{visible(grant)}</code>
    ))}
    {!of.cluster_admin && !of.iam && !of.grants.length && "Only what policies of buckets allow it"}
  </span>
);

function UserOf({ user, tenant }: { user: string; tenant: number }): JSX.Element {
  const account = tenant === identity.value?.tenant ? undefined : String(tenant);
  return (
    <>
      What the user <a href={href("users", "", { account, name: user })}>{user}</a> may
    </>
  );
}

function requestsOf({ access_key }: Key): KeyRequests {
  const params = { path: { access_key } };
  return {
    enable: (enabled) => call(api.PATCH("/v1/admin/keys/{access_key}", { params, body: { enabled } })),
    remove: () => call(api.DELETE("/v1/admin/keys/{access_key}", { params })),
    flags: [],
  };
}

async function allKeys(cursor: string | undefined): Promise<Page<Key>> {
  const page = await call(api.GET("/v1/admin/keys", { params: { query: { limit: "200", cursor } } }));
  return [page.keys.sort((one, other) => one.name.localeCompare(other.name)), page.cursor];
}

const AllKeys = (): JSX.Element => (
  <Section title="All keys">
    <Paged load={allKeys} titles={["Key", "May", "~>Tenant", "~Expires", "_Actions"]} none="There are no keys.">
      {(key) => (
        <>
          <KeyName of={key} />
          <td>{key.user ? <UserOf user={key.user} tenant={key.tenant} /> : <Grants of={key} />}</td>
          <td class="wide number">{key.tenant}</td>
          <td class="wide muted">{expiry(key)}</td>
          <td class="end">
            <IconButton
              icon="link"
              label={`Shares of ${key.name}`}
              onClick={() => go(href("shares", "", { owner: key.access_key }))}
            />
            <KeyButtons of={key} requests={requestsOf(key)} />
          </td>
        </>
      )}
    </Paged>
  </Section>
);

/** Who is signed in. A user's groups and policies are shown if it may read them. */
function Caller({ own }: { own: Schemas["Identity"] }): JSX.Element {
  const { user, role } = own;
  const entity = useLoad(async () => (user ? get({ kind: "user", name: user }) : undefined), [user]).data;
  const isKey = !user && !role;
  return (
    <Section title={isKey ? "Your key" : "You"}>
      <div class="card padded">
        <Facts
          facts={[
            ["Name", isKey && visible(own.name)],
            ["User", user],
            ["Role", role],
            ["ARN", !isKey && <code>{own.arn}</code>],
            ["Groups", entity?.groups?.join(", ")],
            ["Policies", [...(entity?.policies ?? []), ...Object.keys(entity?.inline_policies ?? {})].join(", ")],
            ["Access key", <code>{own.access_key}</code>],
            ["May", (isKey || own.cluster_admin) && <Grants of={own} />],
            ["Expires", expiry(own)],
          ]}
        />
      </div>
    </Section>
  );
}

export const createKey = (): void => open(<CreateKey />);

export function Keys(): JSX.Element | null {
  const own = identity.value;
  return own ? (
    <div class="page">
      <PageHead
        title="Keys"
        actions={own.cluster_admin && <Button icon="plus" label="Create key" kind="primary" onClick={createKey} />}
      >
        An access key works for S3, the HTTP API, the command line and this console.
      </PageHead>
      <Caller own={own} />
      {own.user && <UserKeys title="Your keys" user={own.user} />}
      {own.cluster_admin && <AllKeys />}
    </div>
  ) : null;
}
