// The timeline of a folder. It has a stop before each change, not a scale of time: changes come in bursts, which no hand could drag between.

import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { api, call, type Schemas } from "../api";
import { counted, exactTime, time } from "../format";
import { useLoad } from "../load";
import { go, type Place, placeHref } from "../route";
import { Dialog, open } from "../ui/dialog";
import { Field, type Values } from "../ui/fields";
import { Button, Icon } from "../ui/icon";
import { commitBefore } from "./bulk";

const BARS_MAX = 80;
/** The masters answer with few changes where most are of other folders. */
const PAGES_MAX = 5;
const CHANGES_MIN = 500;
/** How long the hand rests before the folder is loaded. */
const REST_MS = 120;

type Change = Schemas["Change"];

export interface FolderHistory {
  /** The oldest first. */
  changes: Change[];
  hasOlder: boolean;
  since: string | null;
  snapshots: Schemas["Snapshots"]["snapshots"];
}

/** The latest changes below a folder; `undefined` while they are loaded, and if the caller may not see them. */
export function useChanges(bucket: string, prefix: string): FolderHistory | undefined {
  const load = async (): Promise<FolderHistory> => {
    const snapshots = call(api.GET("/v1/buckets/{bucket}/snapshots", { params: { path: { bucket } } })).then(
      (all) => all.snapshots,
      () => [],
    );
    const changes: Change[] = [];
    for (let cursor: string | undefined, pages = 1; ; pages++) {
      const page = await call(
        api.GET("/v1/buckets/{bucket}/changes", { params: { path: { bucket }, query: { prefix, cursor } } }),
      );
      changes.push(...page.changes);
      cursor = page.cursor ?? undefined;
      if (!cursor || pages === PAGES_MAX || changes.length >= CHANGES_MIN)
        return { changes: changes.reverse(), hasOlder: Boolean(cursor), since: page.since, snapshots: await snapshots };
    }
  };
  return useLoad(load, [bucket, prefix]).data;
}

const isCommit = (at: string): boolean => /^\d+$/.test(at);

/** Whether a change came after `at`: a commit, a time or a snapshot. */
function isAfter({ snapshots }: FolderHistory, at: string): (change: Change) => boolean {
  if (isCommit(at)) return (change) => BigInt(change.commit) > BigInt(at);
  const snapshot = snapshots.find(({ name }) => name === at);
  return (change) => (snapshot ? Number(change.commit) > snapshot.commit : Date.parse(change.time) >= Date.parse(at));
}

/** The folders in a place that are known to have changes since its time. */
export function changedFolders(history: FolderHistory | undefined, { folder, at }: Place): Set<string> {
  const later = history && at ? history.changes.filter(isAfter(history, at)) : [];
  return new Set(later.map(({ key }) => key.slice(0, key.indexOf("/", folder.length) + 1)));
}

function Bars({ stops, position }: { stops: Change[][]; position: number }): JSX.Element {
  const count = Math.min(stops.length, BARS_MAX);
  const first = (bar: number): number => Math.floor((bar * stops.length) / count);
  const bars = Array.from({ length: count }, (_, bar) => stops.slice(first(bar), first(bar + 1)).flat());
  const most = Math.max(...bars.map((changes) => changes.length));
  const kind = (changes: Change[]): string =>
    changes.some((it) => it.size === null) ? "bad" : changes.some((it) => it.size_before !== null) ? "warn" : "good";
  return (
    <div class="bars" aria-hidden="true">
      {bars.map((changes, bar) => (
        <i
          class={`${kind(changes)} ${first(bar) >= position ? "later" : ""}`}
          style={{ height: `${45 + 55 * Math.sqrt(changes.length / most)}%` }}
        />
      ))}
    </div>
  );
}

function chooseTime(place: Place, { since, snapshots }: FolderHistory): void {
  const run = (values: Values): Promise<void> =>
    Promise.resolve(go(placeHref({ ...place, at: new Date(values.text("time")).toISOString() })));
  open(
    <Dialog title="Go to a time" verb="Show" run={run}>
      <Field
        label="Time"
        name="time"
        type="datetime-local"
        step={1}
        required
        hint={since ? `The history goes back to ${time(since)}.` : "The bucket keeps no history."}
      />
      {snapshots.length > 0 && <p class="muted">Snapshots are under History.</p>}
    </Dialog>,
  );
}

function describe(at: string | undefined, next: Change[] | undefined): string {
  if (at === undefined) return "Now";
  if (!isCommit(at))
    return /^\d/.test(at) && Date.parse(at) ? `As it was on ${exactTime(at)}` : `As in the snapshot ${at}`;
  return next?.[0] ? `As it was just before ${exactTime(next[0].time)}` : "As it was at an earlier time";
}

export function Timeline({ place, history }: { place: Place; history: FolderHistory | undefined }): JSX.Element | null {
  const stops = useMemo(() => {
    const byCommit = new Map<string, Change[]>();
    for (const change of history?.changes ?? []) {
      if (!byCommit.get(change.commit)?.push(change)) byCommit.set(change.commit, [change]);
    }
    return [...byCommit.values()];
  }, [history]);
  // Where the hand is, until the address has followed.
  const [dragged, setDragged] = useState<{ at: string | undefined }>();
  useEffect(() => {
    const timer =
      dragged &&
      setTimeout(() => {
        go(placeHref({ ...place, at: dragged.at }), place.at !== undefined);
        setDragged(undefined);
      }, REST_MS);
    return () => clearTimeout(timer);
  }, [dragged]);
  const { at } = dragged ?? place;
  if (!at && !history?.changes.length && !history?.hasOlder) return null;
  const found = history && at ? stops.findIndex(([change]) => change && isAfter(history, at)(change)) : -1;
  const position = found < 0 ? stops.length : found;
  const later = stops.slice(position).flat().length;
  const label = describe(
    at,
    history?.hasOlder && position === 0 && stops[0]?.[0] && at !== commitBefore(stops[0][0])
      ? undefined
      : stops[position],
  );
  return (
    <div class={`timeline card ${at ? "past" : ""}`}>
      <div class="when">
        <Icon name="clock" />
        <strong>{label}</strong>
        <span class="muted">
          {at
            ? later > 0 && `${history?.hasOlder && position === 0 ? "at least " : ""}${counted(later, "change")} since`
            : "Drag back to see this folder as it was"}
        </span>
        <div class="actions">
          {history && <Button label="Go to a time" kind="small" onClick={() => chooseTime(place, history)} />}
          {at && <Button label="Back to now" kind="small" onClick={() => go(placeHref({ ...place, at: undefined }))} />}
        </div>
      </div>
      {stops.length > 0 && (
        <div class="track">
          <Bars stops={stops} position={position} />
          <input
            type="range"
            aria-label="Point in time"
            aria-valuetext={label}
            min={0}
            max={stops.length}
            value={position}
            onInput={(event) => {
              const change = stops[event.currentTarget.valueAsNumber]?.[0];
              setDragged({ at: change && commitBefore(change) });
            }}
          />
        </div>
      )}
      {stops[0]?.[0] && (
        <div class="axis">
          <small>{time(stops[0][0].time)}</small>
          <small class="legend wide" aria-hidden="true">
            <i class="good" /> added <i class="warn" /> replaced <i class="bad" /> deleted
          </small>
          <small>Now</small>
        </div>
      )}
    </div>
  );
}
