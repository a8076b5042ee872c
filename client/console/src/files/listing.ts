// A folder of any size, as a window of pages that slides.
//
// Listings have cursors and no offsets, and browsers cap the height of an element. So only some pages are kept, with the cursors of those before.

import { signal } from "@preact/signals";
import { api, type ApiError, asError, call, type Schemas } from "../api";
import type { Place } from "../route";

const PAGE_ROWS = 250;
const PAGES_MAX = 20;

export interface Entry {
  /** The key, or the prefix of a folder. */
  name: string;
  isFolder: boolean;
  size?: number | null | undefined;
  modified?: string | null | undefined;
  /** In a view of the past: what has happened to it since. */
  since?: "deleted" | "changed" | "added" | undefined;
}

interface Page {
  /** What it was loaded with. */
  cursor: string | undefined;
  entries: Entry[];
  next: string | null;
}

async function loadPage(
  { bucket, folder: prefix, at }: Place,
  after: string | undefined,
  cursor: string | undefined,
): Promise<Page> {
  const [path, query] = [{ bucket }, { prefix, delimiter: "/", limit: String(PAGE_ROWS), after, cursor }];
  if (at === undefined) {
    const request = api.GET("/v1/objects/{bucket}", { params: { path, query: { list: "", ...query } } });
    const page = (await call(request)) as Schemas["Listing"];
    const files = page.files.map(({ key, size, modified }): Entry => ({ name: key, isFolder: false, size, modified }));
    const entries = files.concat(page.prefixes.map((name) => ({ name, isFolder: true })));
    return { cursor, entries: entries.sort((one, other) => (one.name < other.name ? -1 : 1)), next: page.cursor };
  }
  const page = await call(api.GET("/v1/buckets/{bucket}/comparison", { params: { path, query: { at, ...query } } }));
  const entries = page.names.map(({ name, then, now }): Entry => {
    const { size, modified } = then ?? now ?? {};
    return {
      name,
      isFolder: size === null,
      size,
      modified,
      since: !then ? "added" : !now ? "deleted" : then.etag === now.etag ? undefined : "changed",
    };
  });
  return { cursor, entries, next: page.cursor };
}

/** A name just before `name`, as `after` takes it. */
function justBefore(name: string): string {
  const letters = [...name];
  const last = letters.pop()?.codePointAt(0) ?? 0;
  return letters.join("") + (last ? `${String.fromCodePoint(last === 0xe000 ? 0xd7ff : last - 1)}\u{10ffff}` : "");
}

export interface Window {
  /** `undefined`: the first page has not come yet. */
  entries?: Entry[];
  /** Rows that were dropped before the first. */
  skipped: number;
  hasMore: boolean;
  error?: ApiError;
}

export class Listing {
  readonly window = signal<Window>({ skipped: 0, hasMore: false });
  private pages: Page[] = [];
  private earlier: { cursor: string | undefined; rows: number }[] = [];
  private queue = Promise.resolve();
  private waiting = 0;

  /** `from`: the name in the folder at which it begins. */
  constructor(
    private readonly place: Place,
    private readonly from: string,
  ) {}

  /** Loads the window again, or for the first time. */
  reload(): void {
    this.inTurn(async () => {
      const pages = [await this.load(this.pages[0]?.cursor)];
      for (let next; pages.length < this.pages.length && (next = pages.at(-1)?.next);)
        pages.push(await this.load(next));
      this.pages = pages;
    });
  }

  /** Loads a page at the end that `first..last`, the rows that are seen, come near. */
  follow(first: number, last: number): void {
    const { entries, skipped, hasMore, error } = this.window.value;
    if (this.waiting || error || !entries) return;
    if (hasMore && last > entries.length - PAGE_ROWS / 2) {
      this.inTurn(async () => {
        this.pages = [...this.pages, await this.load(this.pages.at(-1)?.next ?? undefined)].filter(
          (page, index, all) => page.entries.length || index === 0 || index === all.length - 1,
        );
        const dropped = this.pages.length > PAGES_MAX && this.pages.shift();
        if (dropped) this.earlier.push({ cursor: dropped.cursor, rows: dropped.entries.length });
      });
    } else if (skipped > 0 && first < PAGE_ROWS / 2) {
      this.inTurn(async () => {
        this.pages = [await this.load(this.earlier.at(-1)?.cursor), ...this.pages].slice(0, PAGES_MAX);
        this.earlier.pop();
      });
    }
  }

  private load(cursor: string | undefined): Promise<Page> {
    return loadPage(this.place, this.from ? justBefore(this.place.folder + this.from) : undefined, cursor);
  }

  private inTurn(change: () => Promise<void>): void {
    // One that waits already will see what this one would.
    if (this.waiting > 1) return;
    this.waiting++;
    this.queue = this.queue.then(change).then(
      () => this.publish(),
      (thrown: unknown) => {
        this.waiting--;
        this.window.value = { ...this.window.value, error: asError(thrown) };
      },
    );
  }

  private publish(): void {
    this.waiting--;
    // Pages that were loaded at different times may overlap. The marker of the folder itself is no file in it.
    const byName = new Map(this.pages.flatMap((page) => page.entries).map((entry) => [entry.name, entry]));
    byName.delete(this.place.folder);
    const [entries, hasMore] = [[...byName.values()], Boolean(this.pages.at(-1)?.next)];
    if (this.pages.length === 1 && !hasMore && !this.from)
      entries.sort((one, other) => Number(other.isFolder) - Number(one.isFolder));
    this.window.value = { entries, hasMore, skipped: this.earlier.reduce((sum, { rows }) => sum + rows, 0) };
  }
}
