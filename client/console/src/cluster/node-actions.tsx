// Adding, draining, replacing and removing nodes and disks.

import type { JSX } from "preact";
import { api, call, type Schemas } from "../api";
import { cairn } from "../format";
import { useLoad } from "../load";
import { Dialog, open, tell } from "../ui/dialog";
import { Check, Field, type Values } from "../ui/fields";
import { Copyable } from "../ui/parts";
import { Show } from "../ui/states";
import type { Cluster } from "./status";

const DRY_RUN = { dry_run: "" } as const;

/** Shows what to type on the new machine. */
async function showToken({ nodes }: Cluster, token: string, replaced?: Schemas["Node"]): Promise<void> {
  const master = nodes.find((node) => node.leader)?.address ?? "https://MASTER:7070";
  const hasTls = master.startsWith("https:");
  const authority = hasTls ? (await call(api.GET("/v1/admin/cluster-key"))).authority : "";
  const role = replaced?.roles.length === 1 ? replaced.roles[0] : "server";
  const zone = replaced && replaced.zone !== replaced.name ? replaced.zone : null;
  const isLocal = /\/\/(127\.|localhost|\[::1\])/.test(master);
  open(
    <Dialog title="On the new machine">
      <Copyable label="Save this as the file token" text={`${token}\n${authority}`.trim()} />
      <Copyable
        label="Then start it, with its own address"
        text={cairn(
          role,
          "--data",
          "/srv/cairn",
          role === "gateway" ? "--api-listen" : "--listen",
          role === "gateway" ? "ADDRESS:7080" : "ADDRESS:7070",
          hasTls ? "--tls-self-signed" : !isLocal && "--insecure-plain-http",
          replaced && "--name",
          replaced?.name,
          zone && "--zone",
          zone,
          "--join",
          master,
          "--join-token",
          "token",
        )}
      />
      <p>
        Add a <code>--disk</code> for each of its disks
        {hasTls && ", and use the same options for TLS as the other nodes"}. The token lets one node join within 24
        hours, and is shown only this once.
      </p>
      {isLocal && (
        <p class="notice warn">
          This cluster listens only on its own machine. For other machines, start its nodes with --listen and TLS first.
        </p>
      )}
    </Dialog>,
  );
}

export function addNode(cluster: Cluster): void {
  const run = async (): Promise<void> =>
    showToken(
      cluster,
      (await call(api.POST("/v1/admin/join-tokens", { body: { roles: ["master", "chunkserver", "gateway"] } }))).token,
    );
  open(
    <Dialog title="Add a node" verb="Create token" run={run} command={cairn("admin", "join-token", "create")}>
      <p>A new machine joins with a token. It then takes over its share of the data, while everything keeps running.</p>
    </Dialog>,
  );
}

export function replaceNode(cluster: Cluster, node: Schemas["Node"]): void {
  const run = async (): Promise<void> =>
    showToken(
      cluster,
      (await call(api.POST("/v1/admin/nodes/{node}/replace", { params: { path: { node: node.name } } }))).token,
      node,
    );
  open(
    <Dialog
      title={`Replace ${node.name}`}
      verb="Create token"
      run={run}
      command={cairn("admin", "node", "replace", node.name)}
    >
      <p>
        The machine that joins with this token takes the place of {node.name}, which can then never come back. Keep its
        disks until the cluster is healthy again.
      </p>
    </Dialog>,
  );
}

function DrainNode({ node: { name, state: now } }: { node: Schemas["Node"] }): JSX.Element {
  const [path, state] = [{ node: name }, now === "draining" ? "live" : "draining"] as const;
  const change = (query: { dry_run?: "" }) =>
    call(api.PATCH("/v1/admin/nodes/{node}", { params: { path, query }, body: { state } }));
  const plan = useLoad(async () => (await change(DRY_RUN)) ?? null, [name]);
  const verb = state === "live" ? "Stop draining" : "Drain";
  return (
    <Dialog
      title={`${verb} ${name}`}
      verb={plan.data === undefined ? undefined : verb}
      run={() => change({})}
      command={cairn("admin", "node", "drain", name, state === "live" && "--undo")}
    >
      <p>
        {state === "live"
          ? "It gets its share of the data again."
          : now === "silent"
            ? "Its data is rebuilt on the other nodes. If they are too few for that, replace it instead."
            : "Its data moves to the other nodes. Keep it running until it is empty and you have removed it."}
      </p>
      <Show loaded={plan} isPart>
        {(it) =>
          it &&
          "moved_percent" in it && (
            <p>
              <strong>{it.moved_percent.toFixed(1)} % of all data would move.</strong>
            </p>
          )
        }
      </Show>
    </Dialog>
  );
}

export const drainNode = (node: Schemas["Node"]): void => open(<DrainNode node={node} />);

export function removeNode(node: string): void {
  const run = async (): Promise<void> => {
    await call(api.DELETE("/v1/admin/nodes/{node}", { params: { path: { node } } }));
    tell(`${node} was removed.`);
  };
  open(
    <Dialog
      title={`Remove ${node}?`}
      verb="Remove node"
      isDangerous
      run={run}
      command={cairn("admin", "node", "rm", node)}
    >
      <p>It leaves the cluster for good. The masters refuse while it may have data that no other node has.</p>
    </Dialog>,
  );
}

export function addDisk(node: string, replaced?: string): void {
  const run = async (values: Values): Promise<void> => {
    const { label } = await call(
      api.POST("/v1/admin/nodes/{node}/disks", {
        params: { path: { node } },
        body: { path: values.text("path"), force: values.has("force") },
      }),
    );
    tell(`The disk ${label} is in service.`);
  };
  open(
    <Dialog
      title={replaced ? `Replace ${replaced} of ${node}` : `Add a disk to ${node}`}
      verb="Add disk"
      run={run}
      command={(values) =>
        cairn("admin", "disk", "add", node, values.text("path") || "DIRECTORY", values.has("force") && "--force")
      }
    >
      <Field
        label="Directory"
        name="path"
        required
        placeholder={`/mnt/${replaced ?? "disk-7"}`}
        hint={`The absolute path where it is mounted on ${node}.${replaced ? ` Mount it where ${replaced} was, or mount ${replaced} again.` : ""}`}
      />
      <Check label="Force it, even on a file system that another disk is on. They would fail together." name="force" />
    </Dialog>,
  );
}

export function drainDisk({ node, label: disk, state: now }: Schemas["Disk"]): void {
  const [verb, state] = now === "draining" ? (["Stop draining", "live"] as const) : (["Drain", "draining"] as const);
  const run = (): Promise<unknown> =>
    call(api.PATCH("/v1/admin/nodes/{node}/disks/{disk}", { params: { path: { node, disk } }, body: { state } }));
  open(
    <Dialog
      title={`${verb} ${disk} of ${node}`}
      verb={verb}
      run={run}
      command={cairn("admin", "disk", "drain", node, disk, state === "live" && "--undo")}
    >
      <p>
        {state === "live"
          ? "It takes new data again."
          : "Its data moves to the node’s other disks. Take it out only when it has left this page."}
      </p>
    </Dialog>,
  );
}
