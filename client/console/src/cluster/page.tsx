// The cluster: how it is and what it survives, then what to do, and then the details.

import type { JSX } from "preact";
import { api, call, identity } from "../api";
import { bytes, cairn, counted, duration, number, sentence, visible } from "../format";
import { useLoad } from "../load";
import { folderOf, placeHref } from "../route";
import { Dialog, open } from "../ui/dialog";
import { Button, Icon } from "../ui/icon";
import { Meter, PageHead, Section, Setting } from "../ui/parts";
import { Message, Show } from "../ui/states";
import { Charts } from "./charts";
import { Maintenance } from "./maintenance";
import { ClusterMap } from "./map";
import { addNode } from "./node-actions";
import { type Cluster, healthTone, presentDisks, useCluster } from "./status";

function Health({
  cluster: { health, survives, survives_disks, alarms, disks, nodes },
  isStale,
}: {
  cluster: Cluster;
  isStale: boolean;
}): JSX.Element {
  const tone = isStale ? "warn" : healthTone(health);
  const faults = [
    ...nodes.filter((node) => node.state === "silent").map(({ name }) => `node ${name} does not answer`),
    ...disks.filter((disk) => disk.fault).map(({ label, node }) => `disk ${label} of ${node} has failed`),
  ];
  const headline = (): string => {
    if (health === "good") return "The cluster is healthy";
    if (!health.startsWith("needs attention")) return sentence(health);
    if (faults.length > 2) return `${faults.length} nodes or disks have failed`;
    return sentence(faults.join(", and ")) || health.replace("needs", "The cluster needs");
  };
  return (
    <div class={`health card ${tone}`}>
      <Icon name={tone === "good" ? "good" : tone === "busy" ? "clock" : "alert"} />
      <div>
        <h2>{isStale ? "How the cluster is now is not known" : headline()}</h2>
        <p class={survives_disks && !survives.includes("fail together") ? "muted" : "exposed"}>
          {isStale && `Last heard: ${health}. `}
          <Message
            text={survives.startsWith("not known") ? `What it survives is ${survives}.` : `It survives ${survives}.`}
          />
        </p>
        {alarms.length > 0 && (
          <ul class="alarms" aria-label="What to do">
            {alarms.map((alarm) => (
              <li>
                <Message text={sentence(alarm)} />
              </li>
            ))}
          </ul>
        )}
      </div>
    </div>
  );
}

function DamagedFiles(): JSX.Element {
  const loaded = useLoad(() => call(api.GET("/v1/admin/damaged", { params: { query: { limit: "50" } } })), []);
  return (
    <Section title="Damaged files">
      <div class="card padded">
        <Show loaded={loaded} isPart>
          {({ files, cursor, partial }) => (
            <ul class="entries">
              {files.map(({ bucket, key, bytes: size }) => (
                <li>
                  <span>
                    <a href={placeHref({ bucket, folder: folderOf(key), file: key })}>{visible(`${bucket}/${key}`)}</a>
                  </span>
                  <small>{bytes(size)}</small>
                </li>
              ))}
              {(cursor !== null || partial) && (
                <li>
                  <span>
                    There may be more: <code>cairn admin damaged</code> looks through all.
                  </span>
                </li>
              )}
            </ul>
          )}
        </Show>
      </div>
    </Section>
  );
}

function pauseMoves(paused: boolean): void {
  const [verb, text] = paused
    ? ["Pause moves", "Chunks stay where they are until you resume. What was lost is still repaired."]
    : ["Resume moves", "Chunks move to their new nodes again."];
  const run = (): Promise<unknown> => call(api.PATCH("/v1/admin/rebalance", { body: { paused } }));
  open(
    <Dialog title={verb} verb={verb} run={run} command={cairn("admin", "rebalance", paused ? "pause" : "resume")}>
      <p>{text}</p>
    </Dialog>,
  );
}

const arrival = (seconds: number | null): string =>
  seconds === null ? "" : `, at least ${duration(Math.max(seconds, 1))} to go`;

/** Repair, moves and conversion, while there are any. */
function Work({ cluster: { nodes, coding, eta_seconds } }: { cluster: Cluster }): JSX.Element | null {
  const moves = useLoad(() => call(api.GET("/v1/admin/rebalance")), [], 5000).data;
  const waiting = nodes.filter((node) => node.missing > 0);
  if (!waiting.length && !moves?.paused && !coding?.chunks_to_convert) return null;
  const pause = moves && identity.value?.cluster_admin && (
    <Button label={moves.paused ? "Resume moves" : "Pause moves"} onClick={() => pauseMoves(!moves.paused)} />
  );
  return (
    <Section title="Repair and moves" actions={pause}>
      <div class="card">
        {moves?.paused && <Setting title="Moves">Paused</Setting>}
        {waiting.map(({ name, missing, missing_bytes, used_bytes }) => (
          <Setting key={name} title={name}>
            {bytes(missing_bytes)} in {counted(missing, "chunk")} still to come{arrival(eta_seconds)}
            <Meter share={used_bytes / (used_bytes + missing_bytes)} />
          </Setting>
        ))}
        {coding && coding.chunks_to_convert > 0 && (
          <Setting title={`Converting to ${coding.code ?? "replicas"}`}>
            {bytes(coding.bytes_to_convert)} left
            {coding.waits_for ? (
              <small>
                <Message text={`It waits: ${coding.waits_for}`} />
              </small>
            ) : (
              arrival(coding.eta_seconds)
            )}
            <Meter share={1 - coding.bytes_to_convert / coding.plain_bytes} />
          </Setting>
        )}
      </div>
    </Section>
  );
}

function Totals({ cluster }: { cluster: Cluster }): JSX.Element {
  const { nodes, user_files, user_bytes, user_buckets, coding, replicas } = cluster;
  const present = nodes.filter((node) => node.state !== "removed");
  const [used, free] = [
    present.reduce((sum, node) => sum + node.used_bytes, 0),
    present.reduce((sum, node) => sum + node.free_bytes, 0),
  ];
  const [inService, live] = [presentDisks(cluster), present.filter((node) => node.state !== "silent")];
  const failed = inService.filter((disk) => disk.fault).length;
  const tile = (title: string, value: string, detail: string, share?: number): JSX.Element => (
    <div class="card tile">
      <span class="muted">{title}</span>
      <strong>{value}</strong>
      <small>{detail}</small>
      {share !== undefined && <Meter share={share} tone={share > 0.8 ? "warn" : "plain"} />}
    </div>
  );
  return (
    <div class="tiles">
      {tile("Files", number(user_files), `${bytes(user_bytes)} in ${counted(user_buckets, "bucket")}`)}
      {tile("Used on disks", bytes(used), `${bytes(free)} free`, used / (used + free))}
      {tile(
        "Nodes up",
        `${live.length} of ${present.length}`,
        `${counted(inService.length, "disk")}${failed ? `, ${failed} failed` : ""}`,
      )}
      {tile(
        "Stored as",
        coding?.code ?? counted(replicas, "replica"),
        coding?.code ? `erasure code${coding.compress ? ", compressed" : ""}` : "whole copies",
      )}
    </div>
  );
}

/** From the bytes that users have stored to those on the disks. */
function Savings({ cluster: { coding, bytes: files, kept } }: { cluster: Cluster }): JSX.Element | null {
  if (!coding?.plain_bytes) return null;
  const given = kept
    .filter((it) => it.kept === "versions" || it.kept === "history")
    .reduce((sum, it) => sum + (it.bytes ?? 0), files);
  const steps = [
    ["Files, versions and history", given],
    ["As chunks, each stored once", coding.plain_bytes],
    ["After compression", coding.compressed_bytes],
    [coding.code ? `With the parity of ${coding.code}` : "With replicas", coding.stored_bytes],
    ["Three plain copies would take", 3 * given],
  ] as const;
  const most = Math.max(...steps.map(([, size]) => size));
  return (
    <Section title="What dedup, compression and the code save">
      <dl class="card padded savings">
        {steps.map(([label, size], index) => (
          <div class={index === 4 ? "compared" : ""}>
            <dt>{label}</dt>
            <dd>
              <Meter share={size / most} />
              <span>{bytes(size)}</span>
            </dd>
          </div>
        ))}
      </dl>
    </Section>
  );
}

export function ClusterPage(): JSX.Element {
  const loaded = useCluster(3000);
  const { data } = loaded;
  const isAdmin = identity.value?.cluster_admin;
  return (
    <div class="page">
      <PageHead
        title="Cluster"
        actions={isAdmin && data && <Button icon="plus" label="Add node" onClick={() => addNode(data)} />}
      />
      <Show loaded={loaded}>
        {(cluster) => (
          <>
            <Health cluster={cluster} isStale={loaded.error !== undefined} />
            {isAdmin && cluster.health.startsWith("damaged") && <DamagedFiles />}
            <Totals cluster={cluster} />
            <Work cluster={cluster} />
            <ClusterMap cluster={cluster} />
            <Charts />
            <Savings cluster={cluster} />
            <Maintenance cluster={cluster} />
          </>
        )}
      </Show>
    </div>
  );
}
