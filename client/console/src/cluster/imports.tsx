// Imports that the gateways make from other stores.

import type { JSX } from "preact";
import { api, call, of, type Schemas } from "../api";
import { bytes, counted } from "../format";
import { useLoad } from "../load";
import { Badge, Meter, Setting } from "../ui/parts";
import { Message } from "../ui/states";

/** Each bucket takes a request. The page of a bucket's settings has its import in any case. */
const BUCKETS_MAX = 50;

export function ImportProgress({ bucket, progress }: { bucket: string; progress: Schemas["Import"] }): JSX.Element {
  const { source, copied_files, copied_bytes, total_bytes, failed_files, problem, complete } = progress;
  return (
    <div>
      {bucket} from {source}{" "}
      <Badge tone={complete === null ? "busy" : complete ? "good" : "bad"}>
        {complete === null ? "not finished" : complete ? "complete" : "incomplete"}
      </Badge>
      <small>
        {counted(copied_files, "file")} and {bytes(copied_bytes)} copied
        {failed_files > 0 && `, ${counted(failed_files, "file")} failed`}
      </small>
      {complete === null && total_bytes ? <Meter share={copied_bytes / total_bytes} /> : null}
      {problem && (
        <small class="exposed">
          <Message text={problem} />
        </small>
      )}
    </div>
  );
}

async function loadImports(): Promise<{ found: [string, Schemas["Import"]][]; isAll: boolean }> {
  const { buckets } = await call(api.GET("/v1/buckets"));
  const found: [string, Schemas["Import"]][] = [];
  // The newest buckets are those that are being filled.
  for (const { name } of buckets.sort((one, other) => other.created.localeCompare(one.created)).slice(0, BUCKETS_MAX)) {
    const last = await call(api.GET("/v1/buckets/{bucket}/import", of(name)));
    if (last.import) found.push([name, last.import]);
  }
  return { found, isAll: buckets.length <= BUCKETS_MAX };
}

export function Imports(): JSX.Element {
  const { data, error } = useLoad(loadImports, [], 30_000);
  return (
    <Setting title="Imports">
      {data?.found.map(([bucket, progress]) => (
        <ImportProgress key={bucket} bucket={bucket} progress={progress} />
      ))}
      {data?.found.length === 0 && (data.isAll ? "None in the cluster" : `None into the newest ${BUCKETS_MAX} buckets`)}
      {!data && error?.message}
      <small>
        <code>cairn import</code> moves buckets over from MinIO, Ceph or another S3 store.
      </small>
    </Setting>
  );
}
