// The access keys of a user: for those who manage it, and for itself.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, asError, call, identity } from "../api";
import { cairn, time, visible } from "../format";
import { ownerFlags } from "../identities/commands";
import { about, account, PAGE_ROWS } from "../identities/entities";
import { Dialog, open } from "../ui/dialog";
import { Check, Field, Select, type Values } from "../ui/fields";
import { Button, IconButton } from "../ui/icon";
import { type Page, Paged } from "../ui/paged";
import { Section } from "../ui/parts";
import { NewKey } from "./clients";
import { expiry, expiryOf, type Key, KeyButtons, KeyName, type KeyRequests, LIFETIMES } from "./key-parts";

const KEYS = "/v1/users/{name}/keys";

function requestsOf(name: string, { access_key }: Key): KeyRequests {
  const params = { path: { name, access_key }, query: { account: account() } };
  return {
    enable: (enabled) => call(api.PATCH(`${KEYS}/{access_key}`, { params, body: { enabled } })),
    remove: () => call(api.DELETE(`${KEYS}/{access_key}`, { params })),
    flags: ownerFlags(name),
  };
}

/** `old`: the key that it is to replace. */
function createKey(user: string, old?: Key): void {
  const run = async (values: Values): Promise<void> => {
    // First, so that no failure comes between a new secret and showing it.
    if (old && values.has("disable")) await requestsOf(user, old).enable(false);
    const body = { key_name: values.text("name") || user, expires: expiryOf(values) };
    open(<NewKey made={await call(api.POST(KEYS, { ...about(user), body }))} />);
  };
  const command = (values: Values): string => {
    const days = values.text("days") || null;
    return cairn("admin", "key", "create", values.text("name") || user, ...ownerFlags(user), days && "--days", days);
  };
  open(
    <Dialog
      title={old ? `Rotate the key ${visible(old.name)}` : `Create a key of ${user}`}
      verb="Create key"
      run={run}
      command={command}
    >
      <p>
        {old
          ? "You get a new key. Give it to the programs that use the old one, then disable that, and delete it if nothing breaks."
          : "It has the rights that its user has at the time of each request."}
      </p>
      <div class="row">
        <Field label="Name" name="name" value={old?.name} placeholder="What it is for" />
        <Select label="Expires" name="days" options={[...LIFETIMES]} value={old?.expires ? 90 : ""} />
      </div>
      {old?.enabled && old.access_key !== identity.value?.access_key && (
        <Check label="Disable the old key now" name="disable" />
      )}
    </Dialog>,
  );
}

export function UserKeys({ title, user }: { title: string; user: string }): JSX.Element {
  const [isRefused, setRefused] = useState(false);
  const load = (cursor?: string): Promise<Page<Key>> =>
    call(api.GET(KEYS, about(user, { limit: PAGE_ROWS, cursor }))).then(
      (page) => [page.keys, page.cursor],
      (thrown: unknown) => {
        setRefused(asError(thrown).status === 403);
        throw thrown;
      },
    );
  if (isRefused) {
    return (
      <Section title={title}>
        <p class="card padded muted">
          You may not see the keys of {user}. The policy <code>ManageOwnKeys</code> lets users manage their own.
        </p>
      </Section>
    );
  }
  return (
    <Section
      title={title}
      actions={<Button icon="plus" label="New key" kind="small" onClick={() => createKey(user)} />}
    >
      <Paged load={load} titles={["Key", "~Created", "~Expires", "_Actions"]} none="There are no keys.">
        {(key) => (
          <>
            <KeyName of={key} />
            <td class="wide muted">{time(key.created)}</td>
            <td class="wide muted">{expiry(key)}</td>
            <td class="end">
              {/* The text of a limiting policy is not listed, and a successor without it would be allowed more. */}
              {!key.limited && (
                <IconButton icon="rotate" label={`Rotate ${key.name}`} onClick={() => createKey(user, key)} />
              )}
              <KeyButtons of={key} requests={requestsOf(user, key)} />
            </td>
          </>
        )}
      </Paged>
    </Section>
  );
}
