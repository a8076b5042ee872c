// Backups, upgrades, the erasure code, and what takes space besides files.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call, identity, type Schemas } from "../api";
import { bytes, cairn, counted, duration, sentence, time } from "../format";
import { useLoad } from "../load";
import { Dialog, open } from "../ui/dialog";
import { Select } from "../ui/fields";
import { Button } from "../ui/icon";
import { Badge, Facts, Section, Setting, type Tone } from "../ui/parts";
import { Message, Show } from "../ui/states";
import { Imports } from "./imports";
import type { Cluster } from "./status";

const BACKUPS: Record<string, [Tone, string]> = {
  current: ["good", "Names, keys and settings are backed up onto the data disks automatically."],
  pending: ["busy", "A backup of names, keys and settings is being made or read back."],
  failing: ["bad", "The last backup of names, keys and settings has failed. The log of the leading master says why."],
  off: ["warn", "There is no automatic backup of names, keys and settings."],
};

function Backup({ state }: { state: string }): JSX.Element {
  const [tone, text] = BACKUPS[state] ?? ["warn", ""];
  return (
    <Setting title="Backup">
      <Badge tone={tone}>{state}</Badge> {text}
      <small>
        <code>cairn admin backup FILE</code> makes one to keep elsewhere. It has every secret, and not the contents of
        large files.
      </small>
    </Setting>
  );
}

function finishUpgrade(): void {
  const run = (): Promise<unknown> => call(api.POST("/v1/admin/upgrade/finish"));
  open(
    <Dialog
      title="Finish the upgrade?"
      verb="Finish upgrade"
      isDangerous
      run={run}
      command={cairn("admin", "upgrade", "finish")}
    >
      <p>The new features are switched on. No node can go back to the earlier release afterwards.</p>
    </Dialog>,
  );
}

function Upgrade(): JSX.Element {
  const loaded = useLoad(() => call(api.GET("/v1/admin/upgrade")), [], 15_000);
  const canFinish =
    identity.value?.cluster_admin && (loaded.data?.state === "held" || loaded.data?.state === "waiting");
  return (
    <Setting title="Upgrade" actions={canFinish && <Button label="Finish" kind="small" onClick={finishUpgrade} />}>
      <Show loaded={loaded} isPart>
        {({ nodes, state, left }) => {
          const releases = [...new Set(nodes.map((node) => node.release))];
          const count = (release: string | null): string =>
            `${counted(nodes.filter((node) => node.release === release).length, "node")} ${release ? `on ${release}` : "not heard"}`;
          return (
            <>
              {releases.map(count).join(", ")}
              {state !== "finished" && (
                <small>
                  <Message text={sentence(left)} />
                </small>
              )}
            </>
          );
        }}
      </Show>
    </Setting>
  );
}

const survived = ({ survives_disks, survives_nodes }: Schemas["CodeRecord"]): string =>
  `${counted(survives_disks, "disk")} or ${counted(survives_nodes, "node")}`;

function ChangeCode({ now }: { now: string }): JSX.Element {
  const [setting, setSetting] = useState(now);
  const change = (query: { dry_run?: "" }) => call(api.PUT("/v1/admin/code", { params: { query }, body: { setting } }));
  const plan = useLoad(() => change({ dry_run: "" }), [setting]);
  const settings = [...new Set(["auto", "replicas", "2+1", "2+2", "4+2", "6+3", "8+3", now])];
  return (
    <Dialog
      title="Erasure code"
      verb={plan.data && setting !== now ? "Convert" : undefined}
      run={() => change({})}
      command={cairn("admin", "code", "set", setting)}
      onInput={(values) => setSetting(values.text("setting"))}
    >
      <Select
        label="Code"
        name="setting"
        value={now}
        options={settings.map((it) => [it, it === "auto" ? "Follow the disks and nodes" : sentence(it)])}
      />
      <Show loaded={plan} isPart>
        {({ before, after }) => (
          <Facts
            facts={[
              ["Written as", after.code ?? "replicas"],
              ["Chunks survive", `${survived(after)} (now: ${survived(before)})`],
              ["Space", `about ${bytes(after.converted_bytes)} (now: ${bytes(before.stored_bytes)})`],
              [
                "Conversion",
                after.eta_seconds !== null && `at least ${duration(after.eta_seconds)}, while everything keeps running`,
              ],
              ["It would wait", after.waits_for && <Message text={after.waits_for} />],
            ]}
          />
        )}
      </Show>
    </Dialog>
  );
}

export function Maintenance({ cluster: { backup, coding, kept } }: { cluster: Cluster }): JSX.Element {
  const isAdmin = identity.value?.cluster_admin;
  const setting = coding?.setting ?? "replicas";
  return (
    <Section title="Maintenance">
      <div class="card">
        <Backup state={backup} />
        <Upgrade />
        <Setting
          title="Erasure code"
          actions={isAdmin && <Button label="Change" kind="small" onClick={() => open(<ChangeCode now={setting} />)} />}
        >
          {coding?.code ?? "None: whole replicas"}
          {setting === "auto" && ", and it follows the disks and nodes"}
        </Setting>
        {isAdmin && <Imports />}
        {kept.length > 0 && (
          <Setting title="Kept besides files">
            {[...new Map(kept.map((it) => [it.why, it])).values()].map((it) => (
              <div class="kept">
                <Message text={it.bytes === null ? sentence(it.why) : `${bytes(it.bytes)}: ${it.why}`} />
                <small>
                  <Message text={`Until ${/^\d{4}-\S+Z$/.test(it.until) ? time(it.until) : it.until}`} />
                </small>
              </div>
            ))}
          </Setting>
        )}
      </div>
    </Section>
  );
}
