// The table of a folder. Only the rows that are seen exist.

import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { share } from "../access/shares";
import { downloadLink } from "../api";
import { bytes, time, visible } from "../format";
import { type Place, placeHref } from "../route";
import { Icon, IconButton } from "../ui/icon";
import { Badge, Columns } from "../ui/parts";
import type { Entry, Listing } from "./listing";

/** As in the style sheet. */
const ROW_PIXELS = 40;
/** Rows beyond those that are seen, so that the keyboard always finds a next one. */
const SPARE_ROWS = 10;
const TONES = { deleted: "bad", changed: "warn", added: "good" } as const;

function Row({
  entry,
  place,
  index,
  hasChanges,
}: {
  entry: Entry;
  place: Place;
  index: number;
  hasChanges: boolean;
}): JSX.Element {
  const { bucket, folder, at } = place;
  const name = entry.name.slice(folder.length, entry.isFolder ? -1 : undefined);
  const since = entry.since ?? (hasChanges ? "changed" : undefined);
  const target = entry.isFolder ? { bucket, folder: entry.name, at } : { ...place, file: entry.name };
  return (
    <tr class={`${place.file === entry.name ? "selected" : ""} ${since ?? ""}`} aria-rowindex={index + 2}>
      <td>
        <a class="name" href={placeHref(target)} title={visible(name)}>
          <Icon name={entry.isFolder ? "folder" : "file"} />
          <span>{name.trim() ? visible(name) : <em>no name</em>}</span>
          {since && <Badge tone={TONES[since]}>{since} since</Badge>}
        </a>
      </td>
      <td class="number muted">{typeof entry.size === "number" && bytes(entry.size)}</td>
      <td class="wide muted">{entry.modified && time(entry.modified)}</td>
      <td class="wide end">
        {!at && (
          <IconButton
            icon="link"
            label={`Share ${visible(name)}`}
            onClick={() => share(entry.isFolder ? { bucket, prefix: entry.name } : { bucket, key: entry.name })}
          />
        )}
        {!entry.isFolder && since !== "added" && (
          <a
            class="icon-button"
            href={downloadLink(bucket, entry.name, { at })}
            download={name}
            aria-label={`Download ${visible(name)}`}
            title="Download"
          >
            <Icon name="download" />
          </a>
        )}
      </td>
    </tr>
  );
}

/** `changedFolders`: those in which something has happened since the time that is shown. */
export function Rows({
  listing,
  place,
  changedFolders,
}: {
  listing: Listing;
  place: Place;
  changedFolders: Set<string>;
}): JSX.Element {
  const { entries = [], skipped, hasMore } = listing.window.value;
  const scroller = useRef<HTMLDivElement>(null);
  const [top, setTop] = useState(0);
  const skippedBefore = useRef(skipped);
  const shifted = Math.max(top - (skipped - skippedBefore.current) * ROW_PIXELS, 0);
  useLayoutEffect(() => {
    if (skippedBefore.current === skipped) return;
    skippedBefore.current = skipped;
    scroller.current?.scrollTo(0, shifted);
    setTop(shifted);
  });
  const first = Math.max(Math.min(Math.floor(shifted / ROW_PIXELS), entries.length) - SPARE_ROWS, 0);
  const last = Math.min(
    first + Math.ceil(Math.max(screen.height, innerHeight) / ROW_PIXELS) + 2 * SPARE_ROWS,
    entries.length,
  );
  useEffect(() => listing.follow(first, last));
  const space = (rows: number): JSX.Element | false =>
    rows > 0 && <tr aria-hidden="true" class="space" style={{ height: `${rows * ROW_PIXELS}px` }} />;
  return (
    <div class="rows" ref={scroller} onScroll={(event) => setTop(event.currentTarget.scrollTop)}>
      <table aria-label="Files" aria-rowcount={hasMore ? -1 : skipped + entries.length + 1}>
        <Columns titles={["Name", ">Size", "~Modified", "~_Actions"]} />
        <tbody>
          {space(first)}
          {entries.slice(first, last).map((entry, index) => (
            <Row
              key={entry.name}
              entry={entry}
              place={place}
              index={skipped + first + index}
              hasChanges={changedFolders.has(entry.name)}
            />
          ))}
          {space(entries.length - last)}
        </tbody>
      </table>
      {hasMore && (
        <p class="muted more" role="status">
          Loading more…
        </p>
      )}
    </div>
  );
}
