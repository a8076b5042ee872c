// A folder, now or as it was: where it is, what can be done with it, its timeline, and its files.

import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { share } from "../access/shares";
import { type ApiError, linkTo, withQuery } from "../api";
import { grantedFolders, openByName } from "../buckets/list";
import type { May } from "../buckets/page";
import { visible } from "../format";
import { revision } from "../load";
import { type Place, placeHref } from "../route";
import { removeFolder, restore } from "../time/bulk";
import { changedFolders, Timeline, useChanges } from "../time/timeline";
import { Button, Icon, IconButton } from "../ui/icon";
import { Empty, Failure, Loading, Notice } from "../ui/states";
import { createFolder } from "./actions";
import { chooseFiles, takeDrop } from "./choose";
import { Details } from "./details";
import { Listing } from "./listing";
import { Rows } from "./rows";

function Breadcrumbs({ bucket, folder, at }: Place): JSX.Element {
  const names = folder.split("/").slice(0, -1);
  const crumb = (label: string, depth: number): JSX.Element => (
    <li>
      <a
        href={placeHref({
          bucket,
          at,
          folder: names
            .slice(0, depth)
            .map((name) => `${name}/`)
            .join(""),
        })}
        aria-current={depth === names.length ? "location" : undefined}
      >
        {label.trim() ? visible(label) : <em>no name</em>}
      </a>
    </li>
  );
  return (
    <nav class="crumbs" aria-label="Folder">
      <ol>{[bucket, ...names].map(crumb)}</ol>
    </nav>
  );
}

function Actions({ place, may }: { place: Place; may: May }): JSX.Element {
  const { bucket, folder: prefix, at } = place;
  return (
    <div class="actions">
      <a
        class="icon-button"
        href={linkTo(withQuery(`/v1/buckets/${bucket}/archive`, { prefix, at }))}
        download
        aria-label="Download this folder as ZIP"
        title="Download this folder as ZIP"
      >
        <Icon name="download" />
      </a>
      {at ? (
        may.write && (
          <Button
            icon="undo"
            label="Restore this folder"
            kind="primary"
            onClick={() => restore(bucket, { prefix }, at)}
          />
        )
      ) : (
        <>
          <IconButton icon="link" label="Share this folder" onClick={() => share({ bucket, prefix })} />
          {may.delete && prefix && (
            <IconButton icon="trash" label="Delete this folder" onClick={() => removeFolder(bucket, prefix)} />
          )}
          {may.write && (
            <>
              <Button label="New folder" onClick={() => createFolder(place)} />
              <Button label="Upload folder" onClick={() => chooseFiles(place, true)} />
              <Button icon="upload" label="Upload" kind="primary" onClick={() => chooseFiles(place, false)} />
            </>
          )}
        </>
      )}
    </div>
  );
}

function NotListed({ error, place: { bucket, folder, at } }: { error: ApiError; place: Place }): JSX.Element {
  return (
    <Failure error={error}>
      {error.status === 403 && !at && (
        <>
          {grantedFolders(bucket)
            .filter((it) => it !== folder)
            .map((it) => (
              <a href={placeHref({ bucket, folder: it })}>Open {visible(it) || bucket}</a>
            ))}
          <Button label="Open a folder by name" onClick={() => openByName(bucket)} />
        </>
      )}
      {at && <a href={placeHref({ bucket, folder })}>Back to now</a>}
    </Failure>
  );
}

function NoFiles({ place, from, mayWrite }: { place: Place; from: string; mayWrite: boolean }): JSX.Element {
  if (from)
    return (
      <Empty icon="search" title="No name comes after that">
        <p>Names are in the order of their bytes: capitals come first.</p>
      </Empty>
    );
  if (place.at) return <Empty icon="clock" title="Nothing was here, and nothing is" />;
  return (
    <Empty icon="folder" title={place.folder ? "This folder is empty" : "This bucket is empty"}>
      {mayWrite && <p>Drop files or folders here, or choose Upload.</p>}
    </Empty>
  );
}

export function Browser({ place, may }: { place: Place; may: May }): JSX.Element {
  const { bucket, folder, at, file } = place;
  const [typed, setTyped] = useState({ folder, name: "" });
  const from = typed.folder === folder ? typed.name : "";
  const listing = useMemo(() => new Listing({ bucket, folder, at }, from), [bucket, folder, at, from]);
  useEffect(() => listing.reload(), [listing, revision.value]);
  const { entries, hasMore, error } = listing.window.value;
  const history = useChanges(bucket, folder);
  const [isOver, setOver] = useState(false);
  const takes = (event: DragEvent): boolean => may.write && !at && Boolean(event.dataTransfer?.types.includes("Files"));
  const drop = (event: DragEvent): void => {
    setOver(false);
    if (takes(event) && event.dataTransfer) takeDrop(place, event.dataTransfer);
  };
  return (
    <div class={`browser ${file === undefined ? "" : "with-details"}`}>
      <div
        class={`folder ${isOver ? "drop-target" : ""}`}
        onDragOver={(event) => setOver(takes(event))}
        onDragLeave={() => setOver(false)}
        onDrop={drop}
      >
        <div class="toolbar">
          <Breadcrumbs {...place} />
          <Actions place={place} may={may} />
        </div>
        <Timeline place={place} history={history} />
        <div class="card listing">
          <label class="find">
            <Icon name="search" />
            <input
              type="search"
              aria-label="Go to name"
              placeholder="Go to name"
              value={from}
              onInput={(event) => setTyped({ folder, name: event.currentTarget.value })}
            />
          </label>
          {error && entries && error.isPassing && <Notice error={error} before="What you see is out of date. " />}
          {error && !(entries && error.isPassing) ? (
            <NotListed error={error} place={place} />
          ) : !entries ? (
            <Loading />
          ) : entries.length || hasMore ? (
            <Rows key={listing} listing={listing} place={place} changedFolders={changedFolders(history, place)} />
          ) : (
            <NoFiles place={place} from={from} mayWrite={may.write} />
          )}
        </div>
      </div>
      {file !== undefined && <Details key={file} place={{ ...place, file }} may={may} />}
    </div>
  );
}
