// How the uploads are going, on every page.

import type { JSX } from "preact";
import { bytes, counted, number, visible } from "../format";
import { Button, IconButton } from "../ui/icon";
import { Meter } from "../ui/parts";
import { cancelUploads, decideExisting, retryFailed, type Upload, uploads } from "./uploads";

const SHOWN_MAX = 20;

function Lines({
  label,
  all,
  detail,
}: {
  label: string;
  all: Upload[];
  detail: (upload: Upload) => string | undefined;
}): JSX.Element {
  return (
    <ul tabIndex={0} aria-label={label}>
      {all.slice(0, SHOWN_MAX).map((upload) => (
        <li>
          <span class="clip">{visible(upload.key)}</span>
          <small>{detail(upload)}</small>
        </li>
      ))}
      {all.length > SHOWN_MAX && <li class="muted">and {number(all.length - SHOWN_MAX)} more</li>}
    </ul>
  );
}

export function UploadTray(): JSX.Element | null {
  const { queue, isRunning } = uploads.value;
  const { files, storedFiles, skippedFiles, failed, existing } = queue;
  if (files === 0 && !isRunning) return null;
  const running = [...queue.running];
  const sent = running.reduce((sum, upload) => sum + upload.sent, queue.storedBytes);
  const outcome =
    storedFiles === files
      ? `${counted(files, "file")} stored`
      : `${number(storedFiles)} of ${counted(files, "file")} stored${skippedFiles ? `, ${number(skippedFiles)} skipped` : ""}`;
  return (
    <section class="tray card" aria-label="Uploads">
      <div class="section-head">
        <strong role="status">{isRunning ? "Uploading" : outcome}</strong>
        {isRunning ? (
          <Button label="Stop" kind="small" onClick={cancelUploads} />
        ) : (
          <IconButton icon="close" label="Close uploads" onClick={cancelUploads} />
        )}
      </div>
      {isRunning && (
        <>
          <Meter share={sent / queue.bytes} />
          <small>
            {number(storedFiles)} of {counted(files, "file")}, {bytes(sent)} of {bytes(queue.bytes)}
          </small>
          <Lines
            label="Being sent"
            all={running}
            detail={({ error, sent, file }) =>
              error ? `${error.message} Trying again…` : `${bytes(sent)} of ${bytes(file.size)}`
            }
          />
        </>
      )}
      {existing.length > 0 && (
        <div class="notice warn">
          <strong role="alert">
            {existing.length === 1
              ? "A file of this name exists"
              : `${number(existing.length)} files of these names exist`}
          </strong>
          <Lines label="Existing" all={existing} detail={() => undefined} />
          <div class="actions">
            <Button label="Skip" kind="small" onClick={() => decideExisting(false)} />
            <Button label="Replace" kind="small" onClick={() => decideExisting(true)} />
          </div>
        </div>
      )}
      {failed.length > 0 && (
        <div class="notice bad">
          <strong role="alert">{counted(failed.length, "file")} not stored</strong>
          <Lines label="Failed" all={failed} detail={({ error }) => error?.message} />
          <div class="actions">
            <Button label="Try again" kind="small" onClick={retryFailed} />
          </div>
        </div>
      )}
    </section>
  );
}
