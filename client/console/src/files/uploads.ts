// The queue of uploads. It outlives pages and sign-ins, and is shown a few times a second however many files it has.

import { signal } from "@preact/signals";
import { type ApiError, asError, identity } from "../api";
import { refresh } from "../load";
import { abandon, sendFile, type Transfer } from "./transfer";

/** Browsers open six connections to a host, and the page needs some itself. */
const AT_ONCE = 3;
/** Tries in a row without progress: about five minutes. */
const TRIES_MAX = 24;
const PAUSE_MAX_MS = 15_000;
const SHOW_MS = 250;
const REFRESH_MS = 3000;

export interface Upload extends Transfer {
  /** Why it has failed, or waits. */
  error?: ApiError | undefined;
  /** The browser could not read the file or its folder, so `file` is only a stand-in. */
  isUnread?: boolean;
}

class Queue {
  readonly stop = new AbortController();
  /** The access key that chose the files. */
  readonly owner = identity.value?.access_key;
  /** Those before `next` have been taken. */
  waiting: Upload[] = [];
  next = 0;
  readonly running = new Set<Upload>();
  failed: Upload[] = [];
  /** A file of their name exists, and the user has not said what to do. */
  existing: Upload[] = [];
  /** Dropped folders that are still being read. */
  reading = 0;
  files = 0;
  bytes = 0;
  storedFiles = 0;
  storedBytes = 0;
  skippedFiles = 0;

  get isRunning(): boolean {
    return this.running.size + this.reading > 0;
  }
}

export const uploads = signal({ queue: new Queue(), isRunning: false });

let showTimer: number | undefined;
let refreshedMs = 0;
let refreshedFiles = 0;

function show(): void {
  const { queue } = uploads.value;
  clearTimeout(showTimer);
  showTimer = queue.isRunning ? setTimeout(show, SHOW_MS) : undefined;
  uploads.value = { queue, isRunning: queue.isRunning };
  if (queue.storedFiles !== refreshedFiles && (!queue.isRunning || Date.now() - refreshedMs > REFRESH_MS)) {
    [refreshedMs, refreshedFiles] = [Date.now(), queue.storedFiles];
    refresh();
  }
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

async function sendPatiently(queue: Queue, upload: Upload): Promise<void> {
  for (let tries = 1; ; tries++) {
    const before = upload.stored;
    try {
      while (!identity.value && !queue.stop.signal.aborted) await pause(SHOW_MS);
      if (identity.value?.access_key !== queue.owner) throw new Error("Somebody else has signed in meanwhile.");
      upload.error = undefined;
      return await sendFile(upload, queue.stop.signal);
    } catch (thrown) {
      const error = (upload.error = asError(thrown));
      if (upload.stored > before) tries = 1;
      // 409: a piece that seemed lost has arrived.
      const mayPass = error.isPassing || error.status === 401 || (error.status === 409 && tries < 4);
      if (!mayPass || tries === TRIES_MAX || queue.stop.signal.aborted) throw error;
      // To a page, a file that was moved or changed looks like a lost connection.
      await upload.file
        .slice(0, 1)
        .arrayBuffer()
        .catch(() => Promise.reject(new Error("The file was changed or moved, or cannot be read. Choose it again.")));
      await pause(Math.min(250 * 2 ** tries, PAUSE_MAX_MS));
    }
  }
}

function fill(queue: Queue): void {
  while (queue.running.size < AT_ONCE && !queue.stop.signal.aborted) {
    const upload = queue.waiting[queue.next];
    if (!upload) return void ([queue.waiting, queue.next] = [[], 0]);
    queue.next++;
    queue.running.add(upload);
    void sendPatiently(queue, upload)
      .then(
        () => {
          queue.storedFiles++;
          queue.storedBytes += upload.file.size;
        },
        (thrown: unknown) => {
          upload.error = asError(thrown);
          if (upload.error.status === 412) abandon(upload);
          (upload.error.status === 412 ? queue.existing : queue.failed).push(upload);
        },
      )
      .finally(() => {
        queue.running.delete(upload);
        fill(queue);
      });
  }
}

function start(queue: Queue): void {
  fill(queue);
  if (showTimer === undefined) show();
}

/** Uploads what `read` finds, while it is still looking. */
export async function enqueue(
  bucket: string,
  read: (add: (key: string, file: File, error?: unknown) => void) => Promise<void> | void,
): Promise<void> {
  let { queue } = uploads.value;
  if (!queue.isRunning && queue.failed.length + queue.existing.length === 0)
    uploads.value = { queue: (queue = new Queue()), isRunning: true };
  refreshedFiles = queue.storedFiles;
  queue.reading++;
  start(queue);
  try {
    await read((key, file, error) => {
      queue.files++;
      queue.bytes += file.size;
      const upload = { bucket, key, file, replaces: false, sent: 0, stored: 0 };
      if (error) queue.failed.push({ ...upload, error: asError(error), isUnread: true });
      else queue.waiting.push(upload);
      fill(queue);
    });
  } finally {
    queue.reading--;
  }
}

/** Tries the failed ones again, but for those that could not be read: nothing of them is here. */
export function retryFailed(): void {
  const { queue } = uploads.value;
  queue.waiting = queue.waiting.concat(queue.failed.filter((upload) => !upload.isUnread));
  queue.failed = queue.failed.filter((upload) => upload.isUnread);
  start(queue);
}

export function decideExisting(replaces: boolean): void {
  const { queue } = uploads.value;
  for (const upload of queue.existing.splice(0)) {
    if (replaces) {
      queue.waiting.push({ ...upload, replaces, sent: 0, stored: 0 });
    } else {
      queue.skippedFiles++;
      queue.bytes -= upload.file.size;
    }
  }
  start(queue);
}

/** Stops everything and forgets it. Files that are stored stay. */
export function cancelUploads(): void {
  const { queue } = uploads.value;
  queue.stop.abort();
  queue.running.forEach(abandon);
  uploads.value = { queue: new Queue(), isRunning: false };
}

addEventListener("beforeunload", (event) => uploads.value.isRunning && event.preventDefault());
