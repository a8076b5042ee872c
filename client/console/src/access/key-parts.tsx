// What the list of all keys and that of a user's have in common.

import type { JSX } from "preact";
import { identity, type Schemas } from "../api";
import { cairn, time, visible } from "../format";
import { Dialog, open, tell } from "../ui/dialog";
import type { Values } from "../ui/fields";
import { IconButton } from "../ui/icon";
import { Badge } from "../ui/parts";

export type Key = Schemas["Key"];

export interface KeyRequests {
  enable: (enabled: boolean) => Promise<unknown>;
  remove: () => Promise<unknown>;
  /** What the command line needs besides the id of the key. */
  flags: string[];
}

export const LIFETIMES = [
  ["", "Never"],
  [1, "After 1 day"],
  [30, "After 30 days"],
  [90, "After 90 days"],
  [365, "After 1 year"],
] as const;

/** The end of a key whose form has one of `LIFETIMES` as `days`. */
export function expiryOf(values: Values): string | null {
  const days = values.number("days");
  return days ? new Date(Date.now() + days * 86_400_000).toISOString() : null;
}

export function expiry({ expires }: Key): JSX.Element | string {
  if (!expires) return "Never";
  return Date.parse(expires) < Date.now() ? <Badge tone="warn">expired</Badge> : time(expires);
}

export const KeyName = ({ of }: { of: Key }): JSX.Element => (
  <td>
    <strong>{visible(of.name)}</strong> {of.enabled === false && <Badge tone="warn">disabled</Badge>}{" "}
    {of.limited && <Badge>limited by a policy</Badge>}
    <small class="mono">{of.access_key}</small>
  </td>
);

const EFFECTS = {
  Disable: "Programs that use it stop working, and so do its shares and sign-ins, until it is enabled again.",
  Enable: "It works again as it did before.",
  Delete: "Programs that use it stop working, its shares and sign-ins end, and that cannot be undone. Its files stay.",
};

function ask(verb: keyof typeof EFFECTS, { access_key, name }: Key, { enable, remove, flags }: KeyRequests): void {
  const isFinal = verb === "Delete";
  const run = async (): Promise<void> => {
    await (isFinal ? remove() : enable(verb === "Enable"));
    tell(`The key ${visible(name)} was ${verb.toLowerCase()}d.`);
  };
  open(
    <Dialog
      title={`${verb} the key ${visible(name)}?`}
      verb={`${verb} key`}
      isDangerous={isFinal}
      run={run}
      command={cairn(
        "admin",
        "key",
        isFinal ? "rm" : "set",
        access_key,
        !isFinal && `--${verb.toLowerCase()}`,
        ...flags,
      )}
    >
      <p>{EFFECTS[verb]}</p>
      {access_key === identity.value?.access_key && <p class="notice warn">You are signed in with this key.</p>}
    </Dialog>,
  );
}

export function KeyButtons({ of, requests }: { of: Key; requests: KeyRequests }): JSX.Element {
  const isDisabled = of.enabled === false;
  const verb = isDisabled ? "Enable" : "Disable";
  return (
    <>
      <IconButton
        icon={isDisabled ? "check" : "lock"}
        label={`${verb} ${of.name}`}
        onClick={() => ask(verb, of, requests)}
      />
      <IconButton icon="trash" label={`Delete ${of.name}`} onClick={() => ask("Delete", of, requests)} />
    </>
  );
}
