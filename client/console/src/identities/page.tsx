// The pages about identities: their tabs, the choice of the account, and the list of each kind.

import type { ComponentChildren, JSX } from "preact";
import { api, call, identity, readsAuditLog } from "../api";
import { counted, sentence, time, visible } from "../format";
import { useLoad } from "../load";
import { go, href, route } from "../route";
import { Select, Values } from "../ui/fields";
import { Button } from "../ui/icon";
import { Paged } from "../ui/paged";
import { PageHead, Search } from "../ui/parts";
import { AuditLog } from "./audit-log";
import { edit } from "./edit";
import { account, type Entity, entityHref, type Kind, KINDS, list, pageHref, PLURALS } from "./entities";
import { EntityPage, States } from "./entity";
import { Explain } from "./explain";
import { EntityLink } from "./relations";

export const IDENTITY_PAGES: string[] = [...Object.values(PLURALS), "explain", "audit"];

const upTo1000 = (count?: number | null): string => ((count ?? 0) < 1000 ? String(count ?? 0) : "1,000 or more");

/** What each kind is for, and the column that only its list has. */
const LISTS: Record<Kind, [purpose: string, title: string, cell: (entity: Entity) => ComponentChildren]> = {
  user: [
    "A person or a program, with access keys. A sign-in through a provider makes one too.",
    "Last sign-in",
    ({ signed_in, provider }) => signed_in && `${time(signed_in)}${provider ? `, through ${provider}` : ""}`,
  ],
  group: ["Its members have its policies.", "Members", ({ members }) => upTo1000(members)],
  role: [
    "Rights that are had for hours, by whoever its trust policy names.",
    "Created",
    ({ created }) => created && time(created),
  ],
  policy: [
    "What is allowed or denied to the users, groups and roles that it is attached to.",
    "Attached to",
    ({ builtin, attachments }) => !builtin && upTo1000(attachments),
  ],
  provider: [
    "An issuer of OpenID Connect tokens or an LDAP directory, through which people and workloads get in.",
    "Rules",
    ({ settings }) => counted(settings?.rules?.length ?? 0, "rule"),
  ],
};

function List({ kind }: { kind: Kind }): JSX.Element {
  const [purpose, title, cell] = LISTS[kind];
  const mayCreate = kind !== "provider" || identity.value?.cluster_admin;
  return (
    <>
      <div class="section-head">
        <p class="muted">{purpose}</p>
        <div class="actions">
          <Search label="Open by name" onSearch={(name) => name && go(entityHref({ kind, name }))} />
          {mayCreate && <Button icon="plus" label={`Create ${kind}`} kind="primary" onClick={() => edit(kind)} />}
        </div>
      </div>
      <Paged
        load={(cursor) => list(kind, cursor)}
        titles={["Name", "_State", `~${title}`]}
        none={`There are no ${PLURALS[kind]} yet.`}
      >
        {(entity) => (
          <>
            <td>
              <EntityLink {...entity} />
              <small>{visible(entity.description)}</small>
            </td>
            <td>
              <States of={entity} />
            </td>
            <td class="wide muted">{cell(entity)}</td>
          </>
        )}
      </Paged>
    </>
  );
}

/** For administrators of a cluster that has other accounts than theirs. */
function Accounts({ own }: { own: number }): JSX.Element | null {
  const accounts = useLoad(() => call(api.GET("/v1/admin/accounts")), []).data?.accounts ?? [];
  const others = accounts.filter(({ tenant }) => tenant !== own);
  const options = others.map(({ tenant, name }) => [tenant, name ?? `Tenant ${tenant}`] as const);
  const choose = (values: Values): void =>
    go(href(route.value.page, "", { account: values.text("account") || undefined }));
  return others.length ? (
    <form onInput={(event) => choose(new Values(event.currentTarget))}>
      <Select key={account()} label="Account" name="account" options={[["", "Yours"], ...options]} value={account()} />
    </form>
  ) : null;
}

export function Identities(): JSX.Element {
  const { page, query } = route.value;
  const [caller, name] = [identity.value, query.get("name")];
  const kind = KINDS.find((it) => PLURALS[it] === page);
  const tabs = IDENTITY_PAGES.filter(
    (it) => it === page || (it === "audit" ? readsAuditLog.value : caller?.manages_identities),
  );
  return (
    <div class="page">
      <PageHead title="Identities" actions={caller?.cluster_admin && <Accounts own={caller.tenant} />} />
      <nav class="tabs" aria-label="Identities">
        {tabs.map((it) => (
          <a href={pageHref(it)} aria-current={it === page ? "page" : undefined}>
            {it === "audit" ? "Audit log" : sentence(it)}
          </a>
        ))}
      </nav>
      <div class="contents" key={`${page} ${account()} ${name}`}>
        {kind ? (
          name ? (
            <EntityPage kind={kind} name={name} />
          ) : (
            <List kind={kind} />
          )
        ) : page === "explain" ? (
          <Explain />
        ) : (
          <AuditLog />
        )}
      </div>
    </div>
  );
}
