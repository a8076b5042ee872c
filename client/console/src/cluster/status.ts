// The status of the cluster, and how its words are shown. What is good or survived, only the masters say.

import { api, call, type Schemas } from "../api";
import { type Loaded, useLoad } from "../load";
import type { Tone } from "../ui/parts";

/** For so long an old status may pass for the present one. */
const STATUS_MAX_MS = 10_000;

export type Cluster = Schemas["Cluster"];

export const useCluster = (pollMs: number): Loaded<Cluster> =>
  useLoad(() => call(api.GET("/v1/admin/status", { signal: AbortSignal.timeout(STATUS_MAX_MS) })), [], pollMs);

/** A word that a later release brings is no good news. */
export function healthTone(health: string): Tone {
  if (health === "good") return "good";
  if (health.startsWith("damaged")) return "bad";
  return /^(checking|moving|converting)/.test(health) ? "busy" : "warn";
}

export function nodeState({ state }: Schemas["Node"]): [Tone, string] {
  return state === "live" ? ["good", "live"] : [state === "silent" ? "bad" : "busy", state];
}

/** From 0 to 1. */
export const fill = ({ used_bytes, free_bytes }: Schemas["Disk"] | Schemas["Node"]): number =>
  (used_bytes ?? 0) / Math.max((used_bytes ?? 0) + (free_bytes ?? 0), 1);

/** Without words: it is in service and has room. */
export function diskState(disk: Schemas["Disk"], node: Schemas["Node"]): [Tone, string?] {
  if (disk.fault) return ["bad", "failed"];
  if (node.state === "silent" || disk.used_bytes === null) return ["warn", "unknown"];
  if (disk.state !== "live") return ["busy", disk.state];
  return fill(disk) > 0.9 || disk.free_bytes === 0 ? ["warn", "nearly full"] : ["plain"];
}

/** Those that their nodes have or miss. One that was replaced is known to the masters until its chunks are restored. */
export function presentDisks({ disks, nodes }: Cluster): Schemas["Disk"][] {
  const silent = new Set(nodes.filter((node) => node.state === "silent").map((node) => node.name));
  const isGone = ({ state, used_bytes, node }: Schemas["Disk"]): boolean =>
    state === "retired" || (state === "draining" && used_bytes === null && !silent.has(node));
  return disks.filter((disk) => disk.fault !== null || !isGone(disk));
}
