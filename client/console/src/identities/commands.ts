// The changes of identities as calls of `cairn admin`.

import type { Schemas } from "../api";
import { age, cairn } from "../format";
import { account, type Changes, type Named } from "./entities";

const FILE = "policy.json";

/** The flags that are not named as their fields are. */
const RENAMED: Record<string, string> = {
  attach: "policy",
  join: "group",
  audiences: "audience",
  scopes: "scope",
  url: "ldap",
};

/** A flag for each value of each field. `true` is the flag alone. */
function flags(fields: object): string[] {
  return Object.entries(fields).flatMap(([field, values]: [string, unknown]) => {
    const flag = `--${RENAMED[field] ?? field.replaceAll("_", "-")}`;
    return [values]
      .flat()
      .flatMap((value) => (value === true ? [flag] : typeof value === "string" ? [flag, value] : []));
  });
}

/** A rule of a provider, as `--rule` takes it. */
export const ruleText = ({ claim, value, group }: Schemas["GroupRule"]): string =>
  `${claim.replaceAll(":", "\\:")}:${value}=${group}`;

/** `isEdit`: an empty value removes a setting that the provider may have. */
function settingFlags({ openid, ldap, ca, rules = [] }: NonNullable<Changes["settings"]>, isEdit: boolean): string[] {
  const settings = Object.entries({ ...openid, ...ldap }).map(([name, value]) => [name, value ?? (isEdit ? "" : null)]);
  return flags({
    ...(Object.fromEntries(settings) as object),
    thumbprints: null,
    keys: null,
    keys_file: openid?.keys && "keys.json",
    provider_ca: ca && "ca.pem",
    rule: rules.map(ruleText),
    no_rule: isEdit && !rules.length,
  });
}

/** Texts and secrets stand as the names of files. */
export function commandOf(verb: "create" | "set" | "rm", { kind, name }: Named, changes: Changes = {}): string {
  const { enabled, inline_policies, max_session_seconds, trust, text, settings, secret, ...plain } = changes;
  const inline = Object.entries(inline_policies ?? {});
  const given = flags({
    ...plain,
    enable: enabled,
    disable: enabled === false,
    inline: inline.map(([policy, set]) => set !== null && `${policy}=${FILE}`),
    remove_inline: inline.map(([policy, set]) => set === null && policy),
    max_session: max_session_seconds && age(max_session_seconds),
    trust: typeof trust === "string" && FILE,
    secret_file: secret && "secret.txt",
    force: verb === "rm",
    account: account(),
  });
  const more = settings ? settingFlags(settings, verb === "set") : [];
  return cairn("admin", kind, verb, name, typeof text === "string" && FILE, ...more, ...given);
}

/** The flags that say whose key is meant. */
export const ownerFlags = (user: string): string[] => flags({ user, account: account() });
