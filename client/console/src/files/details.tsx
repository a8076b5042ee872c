// One file: what it is, its tags, its versions and changes, and where it lies.

import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { share } from "../access/shares";
import { api, call, downloadLink, filePath, type Schemas, send } from "../api";
import type { May } from "../buckets/page";
import { bytes, counted, exactTime, number, visible } from "../format";
import { useLoad } from "../load";
import { folderOf, go, type Place, placeHref } from "../route";
import { commitBefore, restore } from "../time/bulk";
import { ChangeBadge } from "../time/history";
import { pairLines } from "../ui/fields";
import { Button, Icon, IconButton } from "../ui/icon";
import { Badge, Facts, Meter } from "../ui/parts";
import { Show } from "../ui/states";
import { editTags, makeCurrent, removeFile, removeVersion, rename } from "./actions";
import { Preview } from "./preview";

/** Versions and changes that are shown of one file. */
const SHOWN_MAX = 50;

interface FileProps {
  place: Place & { file: string };
  may: May;
}

const nameOf = (key: string): string => key.slice(folderOf(key).length);

const Part = ({
  title,
  action,
  children,
}: {
  title: string;
  action?: ComponentChildren;
  children: ComponentChildren;
}): JSX.Element => (
  <section>
    <div class="section-head">
      <h3>{title}</h3>
      {action}
    </div>
    {children}
  </section>
);

function Tags({ place: { bucket, file: key }, may }: FileProps): JSX.Element {
  const loaded = useLoad(
    async () =>
      (await call(api.GET("/v1/buckets/{bucket}/file-tags", { params: { path: { bucket }, query: { key } } }))).tags,
    [bucket, key],
  );
  const { data } = loaded;
  return (
    <Part
      title="Tags"
      action={
        data && may.write && <IconButton icon="edit" label="Edit tags" onClick={() => editTags(bucket, key, data)} />
      }
    >
      <Show loaded={loaded} isPart>
        {(tags) =>
          pairLines(tags).length ? (
            <span class="badges">
              {pairLines(tags).map((line) => (
                <Badge>{visible(line)}</Badge>
              ))}
            </span>
          ) : (
            <p class="muted">None</p>
          )
        }
      </Show>
    </Part>
  );
}

function Versions({ place: { bucket, file: key }, may }: FileProps): JSX.Element | null {
  const query = { prefix: key, limit: String(SHOWN_MAX) };
  const page = useLoad(
    () => call(api.GET("/v1/buckets/{bucket}/versions", { params: { path: { bucket }, query } })),
    [bucket, key],
  ).data;
  const versions = page?.versions.filter((version) => version.key === key) ?? [];
  return versions.some(({ version }) => version !== "null") ? (
    <Part title="Versions">
      <ul class="entries">
        {versions.map(({ version, modified, size, latest }) => (
          <li key={version}>
            <span>
              {exactTime(modified)}
              <small>
                {size === null ? "Delete marker" : bytes(size)}
                {latest && ", current"}
              </small>
            </span>
            {size !== null && !latest && may.write && (
              <IconButton
                icon="undo"
                label="Make this version current"
                onClick={() => makeCurrent(bucket, key, version)}
              />
            )}
            {size !== null && (
              <IconButton icon="link" label="Share this version" onClick={() => share({ bucket, key, version })} />
            )}
            {size !== null && (
              <a
                class="icon-button"
                href={downloadLink(bucket, key, { version })}
                download={nameOf(key)}
                aria-label="Download this version"
                title="Download this version"
              >
                <Icon name="download" />
              </a>
            )}
            {may.delete && (
              <IconButton
                icon="trash"
                label="Delete this version"
                onClick={() => removeVersion(bucket, key, version)}
              />
            )}
          </li>
        ))}
      </ul>
      {versions.length === SHOWN_MAX && (
        <small>
          The newest {SHOWN_MAX}. <code>cairn versions</code> lists all.
        </small>
      )}
    </Part>
  ) : null;
}

function Changes({ place, may }: FileProps): JSX.Element | null {
  const { bucket, file: key } = place;
  const page = useLoad(
    () => call(api.GET("/v1/buckets/{bucket}/changes", { params: { path: { bucket }, query: { prefix: key } } })),
    [bucket, key],
  ).data;
  const changes = page?.changes.filter((change) => change.key === key).slice(0, SHOWN_MAX) ?? [];
  return changes.length ? (
    <Part title="History">
      <ul class="entries">
        {changes.map((change) => (
          <li key={change.commit}>
            <span>{exactTime(change.time)}</span>
            <ChangeBadge change={change} />
            {change.size_before !== null && may.write && (
              <IconButton
                icon="undo"
                label="Restore what was before this change"
                onClick={() => restore(bucket, { key }, commitBefore(change))}
              />
            )}
          </li>
        ))}
      </ul>
    </Part>
  ) : null;
}

function Location({ place: { bucket, file, at } }: FileProps): JSX.Element {
  const loaded = useLoad(
    async () => (await (await send(filePath(bucket, file, { where: "", at }))).json()) as Schemas["ChunkLocations"],
    [bucket, file, at],
  );
  const describe = ({ inline, chunks, replicas, next_offset }: Schemas["ChunkLocations"]): JSX.Element => {
    if (inline || !chunks.length)
      return <p class="muted">It is so small that it is stored with its name, on every master.</p>;
    const nodes = new Map<string, number>();
    for (const chunk of chunks) {
      for (const node of new Set([...chunk.owners, ...chunk.misplaced].map((holder) => holder.node)))
        nodes.set(node, (nodes.get(node) ?? 0) + 1);
    }
    const forms = new Set(
      chunks.map(({ code, owners }) =>
        code ? `coded ${code}` : counted(Math.min(replicas, owners.length), "replica"),
      ),
    );
    return (
      <>
        <p class="muted">
          {next_offset === null ? "" : "The first "}
          {counted(chunks.length, "chunk")}, {[...forms].join(" or ")}. They belong on:
        </p>
        <ul class="entries holders">
          {[...nodes].sort().map(([node, count]) => (
            <li>
              <span>{node}</span>
              <Meter share={count / chunks.length} />
              <small>{number(count)}</small>
            </li>
          ))}
        </ul>
      </>
    );
  };
  return (
    <Part title="Where it is stored">
      <Show loaded={loaded} isPart>
        {describe}
      </Show>
    </Part>
  );
}

function Content({ place, may, headers }: FileProps & { headers: Headers }): JSX.Element {
  const { bucket, file: key, at } = place;
  const [path, type, modified] = [
    filePath(bucket, key, { at }),
    headers.get("Content-Type") ?? "",
    headers.get("Last-Modified"),
  ];
  const size = Number(headers.get("X-Size") ?? NaN);
  const metadata = [...headers]
    .filter(([name]) => name.startsWith("x-meta-"))
    .map(([name, value]): [string, string] => [name.slice(7), visible(value)]);
  return (
    <>
      <div class="actions">
        <a class={`button ${at ? "" : "primary"}`} href={downloadLink(bucket, key, { at })} download={nameOf(key)}>
          <Icon name="download" />
          Download
        </a>
        {at ? (
          may.write && (
            <Button icon="undo" label="Restore this file" kind="primary" onClick={() => restore(bucket, { key }, at)} />
          )
        ) : (
          <Button icon="link" label="Share" onClick={() => share({ bucket, key })} />
        )}
        {!at && may.write && may.delete && (
          <IconButton icon="edit" label="Rename or move" onClick={() => rename(bucket, key)} />
        )}
        {!at && may.delete && <IconButton icon="trash" label="Delete" onClick={() => removeFile(bucket, key)} />}
      </div>
      {headers.has("X-Damaged") && (
        <p class="notice bad">A part of this file has no good copy. Restore it from elsewhere.</p>
      )}
      <Preview path={path} name={key} type={type} size={size} tag={headers.get("ETag") ?? ""} />
      <Facts
        facts={[
          ["Size", size >= 0 && `${bytes(size)}${size >= 1024 ? ` (${number(size)} bytes)` : ""}`],
          ["Type", type],
          ["Modified", modified && exactTime(modified)],
          ...metadata,
        ]}
      />
      {!at && <Tags place={place} may={may} />}
      <Location place={place} may={may} />
    </>
  );
}

export function Details({ place, may }: FileProps): JSX.Element {
  const { bucket, file, at } = place;
  const loaded = useLoad(
    async () => (await send(filePath(bucket, file, { at }), { method: "HEAD" })).headers,
    [bucket, file, at],
  );
  const panel = useRef<HTMLElement>(null);
  const close = (): void => go(placeHref({ ...place, file: undefined }));
  useEffect(() => {
    const before = document.activeElement;
    panel.current?.focus({ preventScroll: true });
    return () => {
      if (before instanceof HTMLElement && document.activeElement === document.body) before.focus();
    };
  }, []);
  return (
    <section
      class="details card"
      ref={panel}
      tabIndex={-1}
      aria-label="File"
      onKeyDown={(event) => event.key === "Escape" && close()}
    >
      <div class="section-head">
        <h2>{visible(nameOf(file) || file)}</h2>
        <IconButton icon="close" label="Close the file" onClick={close} />
      </div>
      {loaded.error?.status === 404 ? (
        <p class="notice">{at ? "This file did not exist at that time." : "There is no such file now."}</p>
      ) : (
        <Show loaded={loaded} isPart>
          {(headers) => <Content place={place} may={may} headers={headers} />}
        </Show>
      )}
      <Versions place={place} may={may} />
      <Changes place={place} may={may} />
    </section>
  );
}
