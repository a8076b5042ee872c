// Zones, nodes and disks with their fill, and what the loss of each would mean.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { identity, type Schemas } from "../api";
import { bytes, counted, duration, number, time } from "../format";
import { Dialog, open } from "../ui/dialog";
import { Button, Icon } from "../ui/icon";
import { Badge, Facts, Meter, Section } from "../ui/parts";
import { Message } from "../ui/states";
import { addDisk, drainDisk, drainNode, removeNode, replaceNode } from "./node-actions";
import { type Cluster, diskState, fill, nodeState, presentDisks } from "./status";

/** Nodes that are shown until more are asked for. Those with a fault come first. */
const NODES_AT_ONCE = 60;

type Node = Schemas["Node"];
type Disk = Schemas["Disk"];

/** `survived`: how many of its kind may fail now. */
function Loss({
  survived,
  kind,
  held,
  survives,
}: {
  survived: number | null;
  kind: string;
  held: number;
  survives: string;
}): JSX.Element {
  const [tone, text] =
    survived === null
      ? ["warn", `That is not known now. What the cluster survives: ${survives}.`]
      : survived === 0
        ? ["bad", `Files could become unreadable, or be lost. The cluster survives ${survives}.`]
        : [
            "",
            `Every file would stay readable. The ${bytes(held)} on it would be rebuilt on the others, if they have enough disks and room. Until then the cluster would survive ${survived > 1 ? counted(survived - 1, `more ${kind}`) : `no further ${kind}`}.`,
          ];
  return (
    <p class={`notice ${tone}`}>
      <span>
        <strong>If this {kind} were lost</strong>
        <br />
        <Message text={text} />
      </span>
    </p>
  );
}

function showNode(cluster: Cluster, node: Node): void {
  const [tone, state] = nodeState(node);
  const isSilent = node.state === "silent";
  open(
    <Dialog title={`Node ${node.name}`}>
      {isSilent ? (
        <p class="notice bad">
          It does not answer. See whether it runs and reaches the masters; its log says why not. Replace it only if it
          will never come back.
        </p>
      ) : node.roles.join() === "gateway" ? (
        <p class="notice">It holds no data. Without it, its clients need another gateway.</p>
      ) : (
        <Loss survived={cluster.survives_nodes} kind="node" held={node.used_bytes} survives={cluster.survives} />
      )}
      <Facts
        facts={[
          ["State", <Badge tone={tone}>{state}</Badge>],
          ["Last heard", isSilent && node.heard_ms_ago !== null && `${duration(node.heard_ms_ago / 1000)} ago`],
          ["Roles", node.roles.join(", ") + (node.leader ? "; leads the masters" : "")],
          ["Address", node.address],
          ["Zone", node.zone],
          ["Release", node.release],
          [
            "Holds",
            node.volumes > 0 &&
              (isSilent
                ? "Not known while it is silent. Keep its disks."
                : `${bytes(node.used_bytes)} in ${counted(node.chunks, "chunk")}, ${bytes(node.free_bytes)} free`),
          ],
          ["Last full scrub", node.scrubbed_ms > 0 && time(new Date(node.scrubbed_ms).toISOString())],
        ]}
      />
      {identity.value?.cluster_admin && (
        <div class="badges">
          {node.roles.includes("chunkserver") && !isSilent && (
            <Button label="Add disk" onClick={() => addDisk(node.name)} />
          )}
          <Button label={node.state === "draining" ? "Stop draining" : "Drain"} onClick={() => drainNode(node)} />
          {isSilent && <Button label="Replace" onClick={() => replaceNode(cluster, node)} />}
          {node.state === "draining" && <Button label="Remove" onClick={() => removeNode(node.name)} />}
        </div>
      )}
    </Dialog>,
  );
}

function showDisk(cluster: Cluster, node: Node, disk: Disk): void {
  const [tone, state = "in service"] = diskState(disk, node);
  open(
    <Dialog title={`Disk ${disk.label} of ${node.name}`}>
      {disk.fault ? (
        <p class="notice bad">
          <span>
            <strong>It has failed</strong>
            <br />
            Mount it again, or an empty disk in its place, and then use the button below.
            <br />
            <br />
            Its node says: <Message text={disk.fault} />
          </span>
        </p>
      ) : node.state === "silent" ? (
        <p class="notice warn">Its node does not answer, so the cluster does without it already.</p>
      ) : (
        <Loss survived={cluster.survives_disks} kind="disk" held={disk.used_bytes ?? 0} survives={cluster.survives} />
      )}
      {!disk.fault && node.roles.includes("master") && (
        <p class="muted">If the node’s data directory is on this disk too, its loss is that of the node.</p>
      )}
      <Facts
        facts={[
          ["State", <Badge tone={tone}>{state}</Badge>],
          [
            "Holds",
            !disk.fault &&
              disk.used_bytes !== null &&
              `${bytes(disk.used_bytes)} in ${counted(disk.chunks ?? 0, "chunk")}, ${bytes(disk.free_bytes ?? 0)} free`,
          ],
          ["Damaged records found", disk.damaged ? number(disk.damaged) : null],
        ]}
      />
      {identity.value?.cluster_admin && (
        <div class="badges">
          {disk.fault ? (
            <Button label="Replace or reconnect it" kind="primary" onClick={() => addDisk(node.name, disk.label)} />
          ) : (
            <Button label={disk.state === "draining" ? "Stop draining" : "Drain"} onClick={() => drainDisk(disk)} />
          )}
        </div>
      )}
    </Dialog>,
  );
}

function NodeCard({ cluster, node, disks }: { cluster: Cluster; node: Node; disks: Disk[] }): JSX.Element {
  const [tone, state] = nodeState(node);
  return (
    <div class={`card node ${tone}`}>
      <button type="button" onClick={() => showNode(cluster, node)}>
        <Icon name="server" />
        <strong class="clip">{node.name}</strong>
        {node.leader && <Badge>leader</Badge>}
        <Badge tone={tone}>{state}</Badge>
      </button>
      {disks.map((disk) => {
        const [tone, state] = diskState(disk, node);
        return (
          <button type="button" key={disk.volume} class={`disk ${tone}`} onClick={() => showDisk(cluster, node, disk)}>
            <span class="clip">{disk.label}</span>
            <Meter share={disk.fault ? 0 : fill(disk)} tone={tone} />
            {state ? <Badge tone={tone}>{state}</Badge> : <small>{Math.round(fill(disk) * 100)} %</small>}
          </button>
        );
      })}
      {disks.length === 0 && <small>{node.roles.join(", ")}; no disks</small>}
    </div>
  );
}

export function ClusterMap({ cluster }: { cluster: Cluster }): JSX.Element {
  const [limit, setLimit] = useState(NODES_AT_ONCE);
  const all = cluster.nodes.filter((node) => node.state !== "removed");
  const disks = presentDisks(cluster);
  const faulty = new Set(disks.filter((disk) => disk.fault).map((disk) => disk.node));
  const isWell = (node: Node): number => Number(node.state === "live" && !faulty.has(node.name));
  const nodes = all.length > limit ? all.sort((one, other) => isWell(one) - isWell(other)).slice(0, limit) : all;
  const zones = [...new Set(nodes.map((node) => node.zone))];
  const cards = (some: Node[]): JSX.Element => (
    <div class="nodes">
      {some.map((node) => (
        <NodeCard key={node.id} cluster={cluster} node={node} disks={disks.filter((disk) => disk.node === node.name)} />
      ))}
    </div>
  );
  return (
    <Section title="Nodes and disks" actions={<span class="muted">Choose one to see what its loss would mean</span>}>
      {nodes.every((node) => node.zone === node.name) || zones.length === 1 ? (
        cards(nodes)
      ) : (
        <div class="zones">
          {zones.map((zone) => (
            <div class="zone" key={zone}>
              <h3>Zone {zone}</h3>
              {cards(nodes.filter((node) => node.zone === zone))}
            </div>
          ))}
        </div>
      )}
      {all.length > limit && (
        <div class="actions more">
          <Button label={`Show more of ${number(all.length)}`} onClick={() => setLimit(limit * 3)} />
        </div>
      )}
    </Section>
  );
}
