// Restoring files and deleting folders: first what it would change, then the change, a page at a time.

import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { api, ApiError, asError, call, of, type Schemas } from "../api";
import { address, bytes, cairn, counted, duration, number, visible } from "../format";
import { useLoad } from "../load";
import { folderOf, go, placeHref } from "../route";
import { Dialog, open, tell } from "../ui/dialog";
import { Check } from "../ui/fields";
import { Badge } from "../ui/parts";
import { Loading, Notice } from "../ui/states";

/** Changes that are named; the others are only counted. */
const SHOWN_MAX = 100;
/** Pages of a thousand names that a preview looks through. */
const PREVIEW_PAGES_MAX = 100;
const ACTIONS = {
  restore: ["good", "comes back"],
  replace: ["warn", "is replaced"],
  remove: ["bad", "is deleted"],
} as const;

type Target = { key: string } | { prefix: string };
type Request = (cursor: string | null, query: { dry_run?: "" }) => Promise<Schemas["FileChanges"]>;

/** The state just before a change. */
export const commitBefore = ({ commit }: { commit: string }): string => String(BigInt(commit) - 1n);

interface Tally {
  shown: Schemas["FileChange"][];
  counts: Record<keyof typeof ACTIONS, number>;
  files: number;
  failures: Schemas["FileChange"][];
  failed: number;
  before: string | null;
  isWhole: boolean;
}

/** Goes through the pages for as long as `onPage` wants more. */
async function walk(
  request: Request,
  query: { dry_run?: "" },
  onPage: (tally: Tally, pages: number) => boolean,
): Promise<Tally> {
  const tally: Tally = {
    shown: [],
    counts: { restore: 0, replace: 0, remove: 0 },
    files: 0,
    failures: [],
    failed: 0,
    before: null,
    isWhole: false,
  };
  for (let cursor: string | null = null, pages = 1; ; pages++) {
    const page = await request(cursor, query);
    for (const change of page.changes) {
      const list = change.error ? tally.failures : tally.shown;
      if (list.length < SHOWN_MAX) list.push(change);
      if (change.error) tally.failed++;
      else [tally.files, tally.counts[change.action]] = [tally.files + 1, tally.counts[change.action] + 1];
    }
    tally.before ??= page.before;
    cursor = page.cursor;
    tally.isWhole = cursor === null;
    if (!onPage({ ...tally }, pages) || tally.isWhole) return tally;
  }
}

/** Deletes only after every page has been restored: a file that was moved could end under neither name. */
function restoringFirst(request: (exact: boolean) => Request): Request {
  let [exact, hasFailed] = [false, false];
  return async (cursor, query) => {
    const page = await request(exact)(cursor || null, query);
    hasFailed ||= page.changes.some((change) => change.error);
    if (exact || hasFailed || page.cursor) return page;
    exact = true;
    return { ...page, cursor: "" };
  };
}

function Changes({ changes, total }: { changes: Schemas["FileChange"][]; total: number }): JSX.Element {
  return (
    <ul class="entries plan" tabIndex={0} aria-label="Changes">
      {changes.map(({ key, action, size, error }) => (
        <li>
          <span>
            {visible(key)}
            {error && <small>{error}</small>}
          </span>
          <small>{bytes(size)}</small>
          {!error && <Badge tone={ACTIONS[action][0]}>{ACTIONS[action][1]}</Badge>}
        </li>
      ))}
      {total > changes.length && <li class="muted">and {number(total - changes.length)} more</li>}
    </ul>
  );
}

/** What becomes of files that are deleted or replaced in this bucket. */
export function Recovery({ bucket }: { bucket: string }): JSX.Element {
  const load = () =>
    Promise.all([
      call(api.GET("/v1/buckets/{bucket}", of(bucket))),
      call(api.GET("/v1/buckets/{bucket}/rules", of(bucket))),
    ]);
  const { data, error } = useLoad(load, [bucket], 2000);
  if (!data) return error ? <p class="notice warn">Your key cannot see whether this can be undone.</p> : <Loading />;
  const [{ history_seconds }, { versioning }] = data;
  if (history_seconds)
    return <p>This can be undone for {duration(history_seconds)}, unless the disks run full before.</p>;
  return versioning === "on" ? (
    <p>The bucket keeps the old versions.</p>
  ) : (
    <p class="notice warn">The bucket keeps no history: this cannot be undone.</p>
  );
}

interface BulkProps {
  bucket: string;
  target: Target;
  title: string;
  verb: "Restore" | "Delete";
  /** With `exact`, files that did not exist then are deleted. */
  request: (exact: boolean) => Request;
  command: (exact: boolean, onlyDeletes: boolean) => string;
  exact?: boolean;
  children?: ComponentChildren;
}

function Bulk({
  bucket,
  target,
  title,
  verb,
  request,
  command,
  exact: isExactFirst = false,
  children,
}: BulkProps): JSX.Element {
  const [exact, setExact] = useState(isExactFirst);
  const [plan, setPlan] = useState<{ exact: boolean; tally?: Tally; isReady?: boolean; error?: ApiError }>();
  const [done, setDone] = useState<Tally>();
  const isOpen = useRef(true);
  const opened = useRef(location.hash);
  useEffect(() => () => void (isOpen.current = false), []);
  useEffect(() => {
    let isWanted = true;
    walk(request(exact), { dry_run: "" }, (tally, pages) => {
      if (isWanted) setPlan({ exact, tally, isReady: tally.isWhole || pages === PREVIEW_PAGES_MAX });
      return isWanted && pages < PREVIEW_PAGES_MAX;
    }).catch((thrown: unknown) => isWanted && setPlan({ exact, error: asError(thrown) }));
    return () => void (isWanted = false);
  }, [exact]);
  const { tally, isReady, error } = plan?.exact === exact ? plan : {};
  // To go back to before an upload is to delete, and must say so.
  const onlyDeletes = tally !== undefined && tally.files > 0 && tally.files === tally.counts.remove;
  const action = onlyDeletes ? "Delete" : verb;
  // What all tries have done together: one may have broken off.
  const sum = useRef<{ files: number; before: string | null } | null>(null);
  const run = async (): Promise<boolean> => {
    if (!sum.current && tally?.isWhole) {
      const now = await walk(request(exact), { dry_run: "" }, (_, pages) => pages < PREVIEW_PAGES_MAX);
      if (JSON.stringify(now) !== JSON.stringify(tally)) {
        setPlan({ exact, tally: now, isReady: true });
        throw new ApiError(409, "Files have changed meanwhile, so nothing was done. Look at the list again.");
      }
    }
    const earlier = (sum.current ??= { files: 0, before: null });
    const { failed, isWhole } = await walk(exact ? restoringFirst(request) : request(false), {}, (tally) => {
      sum.current = { files: earlier.files + tally.files, before: earlier.before ?? tally.before };
      setDone({ ...tally, ...sum.current });
      return isOpen.current;
    });
    const { files, before } = sum.current;
    const text = `${counted(files, "file")} ${action.toLowerCase()}d${isWhole ? "" : ", then it was stopped"}${failed ? `; ${number(failed)} could not be` : ""}.`;
    tell(text, before && files ? () => restore(bucket, target, before, verb === "Restore") : undefined);
    if (isWhole && !failed && location.hash === opened.current && location.hash.startsWith("#/files/")) {
      const folder =
        "key" in target
          ? folderOf(target.key)
          : verb === "Delete"
            ? folderOf(target.prefix.slice(0, -1))
            : target.prefix;
      go(placeHref({ bucket, folder }));
    }
    return !failed;
  };
  const canRun = isReady && tally && (tally.files > 0 || !tally.isWhole);
  const counts =
    tally &&
    ([
      [tally.counts.restore, "to bring back"],
      [tally.counts.replace, "to replace"],
      [tally.counts.remove, "to delete"],
    ] as const);
  return (
    <Dialog
      title={action === verb ? title : "Delete what did not exist then?"}
      verb={canRun ? action : undefined}
      isDangerous={action === "Delete"}
      run={run}
      command={command(exact, onlyDeletes)}
      onInput={(values) => setExact(values.has("exact"))}
    >
      {children}
      {error ? (
        <Notice error={error} />
      ) : !tally ? (
        <Loading />
      ) : (
        <p role="status">
          <strong>
            {counts
              ?.filter(([count]) => count)
              .map(([count, what]) => `${counted(count, "file")} ${what}`)
              .join(", ") || (tally.isWhole ? "Nothing would change" : "No change so far")}
          </strong>
          {!tally.isWhole &&
            (isReady ? ", and perhaps more: the folder is too large to look through first." : ", counting…")}
        </p>
      )}
      {done?.failed ? (
        <>
          <p class="notice bad" role="alert">
            {counted(done.failed, "file")} could not be {verb.toLowerCase()}d:
          </p>
          <Changes changes={done.failures} total={done.failed} />
        </>
      ) : tally?.files ? (
        <Changes changes={tally.shown} total={tally.files} />
      ) : null}
      {done && !done.isWhole && <p role="status">{counted(done.files, "file")} done so far.</p>}
      {tally && tally.counts.replace + tally.counts.remove > 0 && <Recovery bucket={bucket} />}
    </Dialog>
  );
}

export function restore(bucket: string, target: Target, at: string, exact = false): void {
  const [name, isFolder] = "key" in target ? [target.key, false] : [target.prefix, true];
  const request =
    (exact: boolean): Request =>
    (cursor, query) =>
      call(
        api.POST("/v1/buckets/{bucket}/restore", {
          params: { path: { bucket }, query },
          body: { ...target, at, exact, cursor },
        }),
      );
  const command = (exact: boolean, onlyDeletes: boolean): string =>
    onlyDeletes && !isFolder
      ? cairn("rm", address(bucket, name))
      : cairn("restore", isFolder && "-r", isFolder && exact && "--exact", address(bucket, name), "--at", at);
  open(
    <Bulk
      bucket={bucket}
      target={target}
      title={`Restore ${visible(name || bucket)}`}
      verb="Restore"
      request={request}
      command={command}
      exact={exact}
    >
      {isFolder && <Check label="Also delete files that did not exist then" name="exact" checked={exact} />}
    </Bulk>,
  );
}

export function removeFolder(bucket: string, prefix: string): void {
  const request = (): Request => (cursor, query) =>
    call(api.POST("/v1/buckets/{bucket}/remove", { params: { path: { bucket }, query }, body: { prefix, cursor } }));
  open(
    <Bulk
      bucket={bucket}
      target={{ prefix }}
      title={`Delete ${visible(prefix)}?`}
      verb="Delete"
      request={request}
      command={() => cairn("rm", "-r", address(bucket, prefix))}
    />,
  );
}
