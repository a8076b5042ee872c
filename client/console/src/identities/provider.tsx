// The settings of a provider. One table gives their form, and what its page shows.

import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { base, type Schemas } from "../api";
import { visible } from "../format";
import { Check, Field, Select, type Values } from "../ui/fields";
import { Copyable } from "../ui/parts";
import { ruleText } from "./commands";
import type { Changes, Entity } from "./entities";
import { EntityLink } from "./relations";

type Protocol = "openid" | "ldap";
type Stored = Record<string, string | string[] | boolean | null | undefined>;

interface Setting {
  label: string;
  hint?: string;
  /** Default: a line that may be empty. */
  shape?: "required" | "words" | "lines" | "flag";
}

const SETTINGS: {
  openid: Partial<Record<keyof Schemas["OpenId"], Setting>>;
  ldap: Record<keyof Schemas["Ldap"], Setting>;
} = {
  openid: {
    issuer: { label: "Issuer", shape: "required", hint: "The iss of its tokens: https://…" },
    client_id: { label: "Client id", hint: "Without one, nobody signs in." },
    public_url: { label: "Public address", hint: "Of the HTTP API, as browsers know it." },
    scopes: { label: "Scopes", shape: "words", hint: "To ask for beside openid." },
    name_claim: { label: "Name claim", hint: "Default: preferred_username, or email." },
    audiences: { label: "Audiences", shape: "words", hint: "Of tokens that can assume a role." },
    discovery: { label: "Discovery address", hint: "If gateways do not reach it below the issuer." },
    keys: { label: "Signing keys", shape: "lines", hint: "A JSON Web Key Set, in place of those that it publishes." },
  },
  ldap: {
    url: { label: "Address", shape: "required", hint: "ldaps://HOST or ldap://HOST" },
    bind_dn: { label: "Bind DN", shape: "required", hint: "As whom the directory is searched." },
    user_base: { label: "User base", shape: "required" },
    group_base: { label: "Group base", shape: "required" },
    name_attribute: { label: "Name attribute", shape: "required", hint: "Active Directory has sAMAccountName." },
    user_filter: { label: "User filter", hint: "Default: every entry." },
    start_tls: { label: "Use StartTLS", shape: "flag" },
  },
};

const DEFAULTS: Stored = { public_url: isSecureContext ? base : "", scopes: "profile email", name_attribute: "uid" };

const protocolOf = (entity?: Entity): Protocol => (entity?.settings?.ldap ? "ldap" : "openid");
const storedOf = (entity?: Entity): Stored => entity?.settings?.[protocolOf(entity)] ?? {};
const asText = (value: Stored[string]): string => [value ?? []].flat().join(" ");
const callback = (publicUrl: string): string => `${publicUrl.replace(/\/+$/, "")}/v1/sign-in/callback`;

/** `[CLAIM:]VALUE=GROUP`. A DN is told from a claim by its equals sign. */
const RULE = /^(?:((?:\\:|[^:=\\])+):)?(.+)=([^=]+)$/;

function readRule(line: string): Schemas["GroupRule"] {
  const [, claim = "groups", value = "", group = ""] = RULE.exec(line) ?? [];
  return { claim: claim.replaceAll("\\:", ":"), value, group };
}

/** Throws if a line of the form's rules is none. */
export function checkRules(values: Values): void {
  const wrong = values.lines("rules").find((line) => !RULE.test(line));
  if (wrong) throw new Error(`“${wrong}” is no rule: write CLAIM:VALUE=GROUP.`);
}

export function providerChanges(values: Values, old: Entity | undefined): Changes {
  const protocol = old ? protocolOf(old) : values.text("protocol") === "ldap" ? "ldap" : "openid";
  const read = (name: string, { shape }: Setting): Stored[string] => {
    const text = values.text(name).trim();
    if (shape === "flag") return values.has(name);
    return shape === "words" ? text.split(/\s+/).filter(Boolean) : text || undefined;
  };
  const typed = Object.entries(SETTINGS[protocol]).map(([name, setting]) => [name, read(name, setting)] as const);
  return {
    settings: {
      [protocol]: { ...storedOf(old), ...Object.fromEntries(typed) },
      ca: values.text("ca").trim() || undefined,
      rules: values.lines("rules").map(readRule),
    },
    secret: values.text("secret") || undefined,
  };
}

export function ProviderFields({ old }: { old: Entity | undefined }): JSX.Element {
  const [protocol, setProtocol] = useState(protocolOf(old));
  const stored = old ? storedOf(old) : DEFAULTS;
  const rules = old?.settings?.rules?.map(ruleText);
  const field = ([name, { label, hint, shape }]: [string, Setting]): JSX.Element =>
    shape === "flag" ? (
      <Check label={label} name={name} checked={stored[name] === true} />
    ) : (
      <Field
        {...{ label, name, hint }}
        value={asText(stored[name])}
        required={shape === "required"}
        rows={shape === "lines" ? 2 : undefined}
      />
    );
  return (
    <>
      {!old && (
        <Select
          label="Protocol"
          name="protocol"
          options={[
            ["openid", "OpenID Connect"],
            ["ldap", "LDAP or Active Directory"],
          ]}
          onChoose={(chosen) => setProtocol(chosen as Protocol)}
        />
      )}
      <div class="row" key={protocol}>
        {Object.entries(SETTINGS[protocol]).map(field)}
      </div>
      <Field
        label={protocol === "ldap" ? "Password of the bind DN" : "Client secret"}
        name="secret"
        type="password"
        autocomplete="new-password"
        placeholder={old?.has_secret ? "Unchanged" : ""}
      />
      <Field
        label="Rules"
        name="rules"
        rows={3}
        value={rules?.join("\n")}
        placeholder={`groups:${protocol === "ldap" ? "cn=staff,dc=example,dc=com" : "employees"}=staff`}
        hint="A line each, as CLAIM:VALUE=GROUP. The value * is any. Whom no rule matches cannot sign in."
      />
      <Field
        label="Certificate authority"
        name="ca"
        rows={2}
        value={old?.settings?.ca}
        hint="In PEM, in place of the system’s."
      />
    </>
  );
}

export function providerFacts(entity: Entity): [string, ComponentChildren][] {
  if (!entity.settings) return [];
  const { openid, ca, rules = [] } = entity.settings;
  const stored = storedOf(entity);
  const fact = ([name, { label, shape }]: [string, Setting]): [string, ComponentChildren] => [
    label,
    stored[name] && (shape === "lines" ? "Set" : shape === "flag" ? "Yes" : visible(asText(stored[name]))),
  ];
  const rule = ({ group, claim, value }: Schemas["GroupRule"]): JSX.Element => (
    <div>
      <code>{visible(`${claim}: ${value}`)}</code> gives the group <EntityLink kind="group" name={group} />
    </div>
  );
  return [
    ...Object.entries(SETTINGS[protocolOf(entity)]).map(fact),
    [
      "Redirect URI",
      openid?.client_id && <Copyable label="Allow it at the issuer" text={callback(openid.public_url ?? "")} />,
    ],
    ["Secret", entity.has_secret && "Set"],
    ["Certificate authority", ca && "Set"],
    ["Rules", rules.length ? rules.map(rule) : "None, so nobody can sign in"],
  ];
}
