// Sends one file: a small one with a PUT, a large one in pieces by tus. The browser reads it from the disk as it goes.

import { ApiError, base, filePath, noAnswer, refusal, SIGNED_IN, withQuery } from "../api";
import { recall, remember } from "../storage";

const PIECE_BYTES = 32 * 1024 ** 2;
/** A connection on which nothing moves for so long is given up, and the transfer tried again. */
const STALL_MS = 120_000;
const TUS = { "Tus-Resumable": "1.0.0" };

export interface Transfer {
  bucket: string;
  key: string;
  file: File;
  /** Whether a file of that name may be replaced. */
  replaces: boolean;
  /** Bytes that have left the browser. */
  sent: number;
  /** Bytes that the cluster has confirmed. */
  stored: number;
  /** The path of its tus upload. */
  location?: string | undefined;
}

/** `fetch` does not say how far a body is. */
function request(
  method: string,
  path: string,
  headers: Record<string, string>,
  stop: AbortSignal,
  body?: Blob,
  onSent?: (bytes: number) => void,
): Promise<XMLHttpRequest> {
  return new Promise((resolve, reject) => {
    if (stop.aborted) return reject(noAnswer());
    const xhr = new XMLHttpRequest();
    const abort = (): void => xhr.abort();
    let timer = setTimeout(abort, STALL_MS);
    xhr.open(method, base + path);
    xhr.responseType = "json";
    for (const [name, value] of Object.entries({ ...SIGNED_IN, ...headers })) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = ({ loaded }) => {
      clearTimeout(timer);
      timer = setTimeout(abort, STALL_MS);
      onSent?.(loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(timer);
      stop.removeEventListener("abort", abort);
      if (xhr.status >= 200 && xhr.status < 300) resolve(xhr);
      else reject(xhr.status ? refusal(xhr.status, xhr.response) : noAnswer());
    };
    stop.addEventListener("abort", abort);
    xhr.send(body);
  });
}

/** What an upload is found by when the same file is chosen again, after a reload. */
const fingerprint = ({ bucket, key, file, replaces }: Transfer): string =>
  JSON.stringify([base, bucket, key, file.size, file.lastModified, replaces]);

/** Gives up what the cluster has of a transfer. If that fails, it expires. */
export function abandon(transfer: Transfer): void {
  if (!transfer.location) return;
  request("DELETE", transfer.location, TUS, new AbortController().signal).catch(() => undefined);
  remember(fingerprint(transfer), null);
  transfer.location = undefined;
}

/** Sends what is missing. It is durable when this resolves, and after a failure it can be called again. */
export async function sendFile(transfer: Transfer, stop: AbortSignal): Promise<void> {
  const { bucket, key, file } = transfer;
  const condition: Record<string, string> = transfer.replaces ? {} : { "If-None-Match": "*" };
  if (file.size <= PIECE_BYTES) {
    await request("PUT", filePath(bucket, key), condition, stop, file, (bytes) => (transfer.sent = bytes));
    return;
  }
  transfer.location ??= recall(fingerprint(transfer)) ?? undefined;
  let answer = transfer.location
    ? await request("HEAD", transfer.location, TUS, stop).catch((error: ApiError) =>
        error.status === 404 ? undefined : Promise.reject(error),
      )
    : undefined;
  if (!answer || !transfer.location) {
    answer = await request(
      "POST",
      withQuery(`/v1/uploads/${bucket}`, { key }),
      { ...TUS, ...condition, "Upload-Length": String(file.size) },
      stop,
    );
    // A proxy may have put its own path or host in front.
    transfer.location = /\/v1\/uploads\/.*/.exec(answer.getResponseHeader("Location") ?? "")?.[0];
    if (!transfer.location) throw new ApiError(-1, "The server did not say where the upload goes.");
    remember(fingerprint(transfer), transfer.location);
  }
  while ((transfer.stored = transfer.sent = Number(answer.getResponseHeader("Upload-Offset"))) < file.size) {
    const offset = transfer.stored;
    const headers = { ...TUS, "Upload-Offset": String(offset), "Content-Type": "application/offset+octet-stream" };
    answer = await request(
      "PATCH",
      transfer.location,
      headers,
      stop,
      file.slice(offset, offset + PIECE_BYTES),
      (bytes) => (transfer.sent = offset + bytes),
    );
    if (!(Number(answer.getResponseHeader("Upload-Offset")) > offset))
      throw new ApiError(-1, "The server did not confirm a piece of the file.");
  }
  remember(fingerprint(transfer), null);
  transfer.location = undefined;
}
