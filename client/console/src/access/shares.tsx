// Shares: making a link, and the page that lists and revokes them.

import type { JSX } from "preact";
import { api, base, call, type Schemas } from "../api";
import { address, age, cairn, time, visible } from "../format";
import { useLoad } from "../load";
import { folderOf, placeHref, route } from "../route";
import { Dialog, open, tell } from "../ui/dialog";
import { Select, type Values } from "../ui/fields";
import { Button, Icon } from "../ui/icon";
import { Badge, Columns, Copyable, LocalWarning, PageHead } from "../ui/parts";
import { Empty, Show } from "../ui/states";

type Shared = { bucket: string; key: string; version?: string } | { bucket: string; prefix: string };

const LIFETIMES = [
  [3600, "1 hour"],
  [86400, "1 day"],
  [7 * 86400, "7 days"],
  [30 * 86400, "30 days"],
  [365 * 86400, "1 year"],
] as const;

export function share(shared: Shared): void {
  const [name, version] = "key" in shared ? [shared.key, shared.version] : [shared.prefix];
  const run = async (values: Values): Promise<void> => {
    const made = await call(api.POST("/v1/shares", { body: { ...shared, expires_seconds: values.number("expires") } }));
    open(
      <Dialog title="The link is ready">
        <Copyable label="Link" text={base + made.path} />
        <p>
          It works until {time(made.expires)}. Copy it now: it is shown only this once. You can revoke it under Shares.
        </p>
        <LocalWarning />
      </Dialog>,
    );
  };
  const command = (values: Values): string =>
    cairn(
      "shares",
      "create",
      address(shared.bucket, name),
      "--expires",
      age(values.number("expires") ?? 0),
      version && "--version-id",
      version,
    );
  open(
    <Dialog title={`Share ${visible(name || shared.bucket)}`} verb="Create link" run={run} command={command}>
      <p>
        Anyone with the link can download{" "}
        {"key" in shared
          ? version
            ? "this version"
            : "this file, also after it is replaced"
          : "this folder as a ZIP archive, also files that are added later"}
        .
      </p>
      <Select label="Expires after" name="expires" options={[...LIFETIMES]} value={7 * 86400} />
    </Dialog>,
  );
}

function revoke({ id, bucket, key, prefix }: Schemas["Share"]): void {
  const run = async (): Promise<void> => {
    await call(api.DELETE("/v1/shares/{share}", { params: { path: { share: id } } }));
    tell("The link was revoked.");
  };
  open(
    <Dialog title="Revoke this link?" verb="Revoke" isDangerous run={run} command={cairn("shares", "rm", id)}>
      <p>Nobody can download {visible(`${bucket}/${key ?? prefix}`)} with it any more.</p>
    </Dialog>,
  );
}

function Row({ shared }: { shared: Schemas["Share"] }): JSX.Element {
  const { bucket, key, prefix, version } = shared;
  return (
    <tr>
      <td>
        <a class="name" href={placeHref({ bucket, folder: prefix ?? folderOf(key ?? ""), file: key ?? undefined })}>
          <Icon name={key === null ? "folder" : "file"} />
          <span>{visible(`${bucket}/${key ?? prefix}`)}</span>
          {version && <Badge>one version</Badge>}
        </a>
      </td>
      <td class="wide muted">{time(shared.created)}</td>
      <td class="muted">{time(shared.expires)}</td>
      <td class="end">
        <Button label="Revoke" kind="small" onClick={() => revoke(shared)} />
      </td>
    </tr>
  );
}

export function Shares(): JSX.Element {
  const owner = route.value.query.get("owner") ?? undefined;
  const loaded = useLoad(() => call(api.GET("/v1/shares", { params: { query: { owner } } })), [owner]);
  return (
    <div class="page">
      <PageHead title="Shares">
        Links that {owner ? `the key ${owner} has` : "you have"} made. None gives more than its key may read.
      </PageHead>
      <div class="card">
        <Show loaded={loaded}>
          {({ shares }) =>
            shares.length ? (
              <table>
                <Columns titles={["Shared", "~Created", "Expires", "_Actions"]} />
                <tbody>
                  {shares.map((shared) => (
                    <Row key={shared.id} shared={shared} />
                  ))}
                </tbody>
              </table>
            ) : (
              <Empty icon="link" title="Nothing is shared">
                <p>Open a file or a folder and choose Share.</p>
              </Empty>
            )
          }
        </Show>
      </div>
    </div>
  );
}
