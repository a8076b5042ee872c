// Access keys: one's own, and for administrators all of them.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call, identity, type Schemas } from "../api";
import { cairn, time, visible } from "../format";
import { useLoad } from "../load";
import { go, href } from "../route";
import { Dialog, open, tell } from "../ui/dialog";
import { Check, Field, Select, type Values } from "../ui/fields";
import { Button, IconButton } from "../ui/icon";
import { Badge, Columns, Facts, PageHead, Section } from "../ui/parts";
import { Show } from "../ui/states";
import { NewKey } from "./clients";

const RIGHTS = [
  ["read,list", "Read"],
  ["read,write,list,delete", "Read and write"],
  ["all", "Read, write and change settings"],
] as const;
const LIFETIMES = [
  ["", "Never"],
  [1, "After 1 day"],
  [30, "After 30 days"],
  [90, "After 90 days"],
  [365, "After 1 year"],
] as const;

function CreateKey(): JSX.Element {
  const buckets = useLoad(() => call(api.GET("/v1/buckets")), []).data?.buckets ?? [];
  const grant = (values: Values): string => {
    const folder = values.text("folder").replace(/^\/+/, "");
    return `${values.text("bucket")}${folder && "/"}${folder}=${values.text("rights")}`;
  };
  const run = async (values: Values): Promise<void> => {
    const days = values.number("days");
    const expires = days ? new Date(Date.now() + days * 86_400_000).toISOString() : null;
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

function remove({ access_key, name }: Schemas["Key"]): void {
  const run = async (): Promise<void> => {
    await call(api.DELETE("/v1/admin/keys/{access_key}", { params: { path: { access_key } } }));
    tell(`The key ${visible(name)} was deleted.`);
  };
  open(
    <Dialog
      title={`Delete the key ${visible(name)}?`}
      verb="Delete key"
      isDangerous
      run={run}
      command={cairn("admin", "key", "rm", access_key)}
    >
      <p>Programs that use it stop working, its shares and sign-ins end, and that cannot be undone. Its files stay.</p>
      {access_key === identity.value?.access_key && <p class="notice warn">You are signed in with this key.</p>}
    </Dialog>,
  );
}

const Grants = ({ of }: { of: Schemas["Key"] }): JSX.Element => (
  <span class="badges">
    {of.cluster_admin && <Badge tone="busy">administrator</Badge>}
    {of.grants.map((grant) => (
      <code>{visible(grant)}</code>
    ))}
    {!of.cluster_admin && !of.grants.length && "Only what policies of buckets allow it"}
  </span>
);

function expiry({ expires }: Schemas["Key"]): JSX.Element | string {
  if (!expires) return "Never";
  return Date.parse(expires) < Date.now() ? <Badge tone="warn">expired</Badge> : time(expires);
}

function AllKeys(): JSX.Element {
  const [cursors, setCursors] = useState<string[]>([]);
  const cursor = cursors.at(-1);
  const loaded = useLoad(
    () => call(api.GET("/v1/admin/keys", { params: { query: { limit: "200", cursor } } })),
    [cursor],
  );
  return (
    <Section title="All keys">
      <div class="card">
        <Show loaded={loaded}>
          {({ keys, cursor: next }) => (
            <>
              <table>
                <Columns titles={["Key", "May", "~>Tenant", "~Expires", "_Actions"]} />
                <tbody>
                  {[...keys]
                    .sort((one, other) => one.name.localeCompare(other.name))
                    .map((key) => (
                      <tr key={key.access_key}>
                        <td>
                          <strong>{visible(key.name)}</strong>
                          <small class="mono">{key.access_key}</small>
                        </td>
                        <td>
                          <Grants of={key} />
                        </td>
                        <td class="wide number">{key.tenant}</td>
                        <td class="wide muted">{expiry(key)}</td>
                        <td class="end">
                          <IconButton
                            icon="link"
                            label={`Shares of ${key.name}`}
                            onClick={() => go(href("shares", "", { owner: key.access_key }))}
                          />
                          <IconButton icon="trash" label={`Delete ${key.name}`} onClick={() => remove(key)} />
                        </td>
                      </tr>
                    ))}
                </tbody>
              </table>
              {(cursor ?? next) && (
                <div class="actions more">
                  {cursor && <Button label="Previous page" onClick={() => setCursors(cursors.slice(0, -1))} />}
                  {next && <Button label="Next page" onClick={() => setCursors([...cursors, next])} />}
                </div>
              )}
            </>
          )}
        </Show>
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
      <Section title="Your key">
        <div class="card padded">
          <Facts
            facts={[
              ["Name", visible(own.name)],
              ["Access key", <code>{own.access_key}</code>],
              ["May", <Grants of={own} />],
              ["Expires", expiry(own)],
            ]}
          />
        </div>
      </Section>
      {own.cluster_admin && <AllKeys />}
    </div>
  ) : null;
}
