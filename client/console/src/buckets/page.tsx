// A bucket with its three tabs, and what they all need to know of it.

import type { JSX } from "preact";
import { api, call, of } from "../api";
import { Browser } from "../files/browser";
import { bytes, counted } from "../format";
import { useLoad } from "../load";
import { href, route } from "../route";
import { History } from "../time/history";
import { PageHead } from "../ui/parts";
import { Empty } from "../ui/states";
import { startOf } from "./list";
import { Settings } from "./settings";

/** Whether the caller may do each thing anywhere in the bucket. Until the masters have said no, it is offered. */
export interface May {
  write: boolean;
  delete: boolean;
  administer: boolean;
}

/** A policy can allow or deny each of these by itself. */
const ADMINISTERING = [
  "DeleteBucket",
  "PutBucketCORS",
  "PutBucketLogging",
  "PutBucketNotification",
  "PutBucketObjectLockConfiguration",
  "PutBucketOwnershipControls",
  "PutBucketPolicy",
  "PutBucketPublicAccessBlock",
  "PutBucketTagging",
  "PutBucketVersioning",
  "PutBucketWebsite",
  "PutEncryptionConfiguration",
  "PutLifecycleConfiguration",
];

export function BucketPage(): JSX.Element {
  const { page, bucket, query } = route.value;
  const loaded = useLoad(() => call(api.GET("/v1/buckets/{bucket}", of(bucket))), [bucket]);
  const checks = ["PutObject", "DeleteObject", ...ADMINISTERING].map((name) => ({ action: `s3:${name}`, bucket }));
  const [write = true, remove = true, ...settings] =
    useLoad(() => call(api.POST("/v1/access", { body: { checks } })), [bucket]).data?.allowed ?? [];
  const may = { write, delete: remove, administer: settings.length === 0 || settings.includes(true) };
  const place = {
    bucket,
    folder: query.get("folder") ?? "",
    at: query.get("at") ?? undefined,
    file: query.get("file") ?? undefined,
  };
  const tab = (name: string, label: string, target: string): JSX.Element => (
    <a href={target} aria-current={page === name ? "page" : undefined}>
      {label}
    </a>
  );
  if (loaded.error?.status === 404) {
    return (
      <Empty icon="search" title={`There is no bucket ${bucket}`} isPage>
        <a href={href("buckets")}>Go to the buckets</a>
      </Empty>
    );
  }
  const { files, bytes: size } = loaded.data ?? {};
  return (
    <div class={`page ${page === "files" ? "filling" : ""}`}>
      <PageHead title={bucket}>
        {typeof files === "number" ? `${counted(files, "file")}, ${bytes(size ?? 0)}` : "\u00a0"}
      </PageHead>
      <nav class="tabs" aria-label="Bucket">
        {tab("files", "Files", startOf(bucket))}
        {tab("history", "History", href("history", bucket))}
        {tab("settings", "Settings", href("settings", bucket))}
      </nav>
      {page === "history" ? (
        <History bucket={bucket} may={may} />
      ) : page === "settings" ? (
        <fieldset class="settings" disabled={!may.administer}>
          {!may.administer && <p class="notice">You may not change the settings of this bucket.</p>}
          <Settings loaded={loaded} />
        </fieldset>
      ) : (
        <Browser place={place} may={may} />
      )}
    </div>
  );
}
