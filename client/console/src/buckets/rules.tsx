// The settings that are a bucket's rules: versions, locks, encryption, lifecycle, CORS, notifications and website.

import type { JSX } from "preact";
import { api, call, of, type Schemas } from "../api";
import { bytes, cairn, counted, sentence, time, visible, word } from "../format";
import { useLoad } from "../load";
import type { operations } from "../schema";
import { Dialog, open, tell } from "../ui/dialog";
import { Check, Field, pairLines, Select, type Values } from "../ui/fields";
import { Button, IconButton } from "../ui/icon";
import { Setting } from "../ui/parts";
import { Show } from "../ui/states";

type Rules = Schemas["BucketRules"];
type Change = operations["PatchBucketRules"]["requestBody"]["content"]["application/json"];
type Lists = keyof typeof ACTIONS_TO_SEE;

const ACTIONS_TO_SEE = {
  lifecycle: "s3:GetLifecycleConfiguration",
  cors: "s3:GetBucketCORS",
  notifications: "s3:GetBucketNotification",
};

interface RulesProps {
  bucket: string;
  rules: Rules;
}

/** Opens a form. `change` gets the rules as they are when it is sent: a list is replaced whole, and a colleague may have added to it. */
function form(
  { bucket, rules }: RulesProps,
  title: string,
  fields: JSX.Element,
  change: (values: Values, now: Rules) => Change,
): void {
  const run = async (values: Values): Promise<void> => {
    const now = await call(api.GET("/v1/buckets/{bucket}/rules", of(bucket)));
    await call(api.PATCH("/v1/buckets/{bucket}/rules", { ...of(bucket), body: change(values, now) }));
    tell("Saved.");
  };
  const brief = (name: string, value: unknown): unknown => (value === null && !(name in rules) ? undefined : value);
  const command = (values: Values): string =>
    `printf %s ${word(JSON.stringify(change(values, rules), brief))} | ${cairn("bucket", "rules", bucket, "--set", "-")}`;
  open(
    <Dialog title={title} verb="Save" run={run} command={command}>
      {fields}
    </Dialog>,
  );
}

const editButton = (...given: Parameters<typeof form>): JSX.Element => (
  <Button label="Edit" kind="small" onClick={() => form(...given)} />
);

interface ListProps<Name extends Lists> extends RulesProps {
  title: string;
  name: Name;
  describe: (rule: Rules[Name][number]) => string;
  fields: JSX.Element;
  make: (values: Values) => NonNullable<Change[Name]>[number];
}

function RuleList<Name extends Lists>({ title, name, describe, fields, make, ...props }: ListProps<Name>): JSX.Element {
  const add = (): void =>
    form(props, `${title}: add a rule`, fields, (values, now) => ({ [name]: [...now[name], make(values)] }));
  const remove = (rule: Rules[Name][number]): void =>
    form(props, `${title}: remove this rule?`, <p>{visible(describe(rule))}</p>, (_, now) => ({
      [name]: now[name].filter((it) => JSON.stringify(it) !== JSON.stringify(rule)),
    }));
  // Rules that the caller may not see look like none, and adding one would replace them.
  const checks = [{ action: ACTIONS_TO_SEE[name], bucket: props.bucket }];
  const seen = useLoad(() => call(api.POST("/v1/access", { body: { checks } })), [props.bucket]);
  if (!seen.data?.allowed[0]) {
    return (
      <Setting title={title}>
        <Show loaded={seen} isPart>
          {() => <p class="muted">You may not see this.</p>}
        </Show>
      </Setting>
    );
  }
  return (
    <Setting title={title} actions={<Button label="Add rule" kind="small" onClick={add} />}>
      {props.rules[name].length === 0 && "No rules"}
      {props.rules[name].map((rule) => (
        <div class="rule">
          <span>{visible(describe(rule))}</span>
          <IconButton icon="trash" label="Remove the rule" onClick={() => remove(rule)} />
        </div>
      ))}
    </Setting>
  );
}

function describeLifecycle(rule: Schemas["LifecycleRule"]): string {
  const scope = [
    rule.prefix ? `keys that begin with ${rule.prefix}` : "all files",
    ...pairLines(rule.tags).map((tag) => `tagged ${tag}`),
    rule.larger_than !== null && `above ${bytes(rule.larger_than)}`,
    rule.smaller_than !== null && `below ${bytes(rule.smaller_than)}`,
  ];
  const effects = [
    rule.expire_days && `delete after ${counted(rule.expire_days, "day")}`,
    rule.expire_date && `delete from ${time(rule.expire_date)} on`,
    rule.expire_delete_markers && "remove lone delete markers",
    rule.noncurrent_days &&
      `remove old versions after ${counted(rule.noncurrent_days, "day")}${rule.noncurrent_keep ? ` but for ${rule.noncurrent_keep}` : ""}`,
    rule.abort_uploads_days && `abort uploads after ${counted(rule.abort_uploads_days, "day")}`,
  ];
  return sentence(
    `${scope.filter(Boolean).join(", ")}: ${effects.filter(Boolean).join(", ")}${rule.disabled ? " (disabled)" : ""}`,
  );
}

export function LifecycleSetting(props: RulesProps): JSX.Element {
  const fields = (
    <>
      <Field label="Name" name="id" required />
      <Field label="For keys that begin with" name="prefix" placeholder="All files" />
      <Field
        label="Delete files after so many days"
        name="expire"
        type="number"
        min={1}
        placeholder="Never"
        hint="Also those that are that old already."
      />
      <div class="row">
        <Field label="Remove old versions after days" name="noncurrent" type="number" min={1} placeholder="Never" />
        <Field label="Abort uploads after days" name="abort" type="number" min={1} placeholder="Never" />
      </div>
    </>
  );
  const make = (values: Values) => ({
    id: values.text("id"),
    prefix: values.text("prefix"),
    expire_days: values.number("expire"),
    noncurrent_days: values.number("noncurrent"),
    abort_uploads_days: values.number("abort"),
  });
  return (
    <RuleList {...props} title="Lifecycle" name="lifecycle" describe={describeLifecycle} fields={fields} make={make} />
  );
}

const BLOCKS = {
  block_policy: "Refuse new public folders and policies",
  restrict: "Ignore existing ones",
  block_acls: "Refuse new public ACLs",
  ignore_acls: "Ignore existing public ACLs",
};

export function BlockSetting(props: RulesProps): JSX.Element {
  const names = Object.keys(BLOCKS) as (keyof typeof BLOCKS)[];
  const block = props.rules.public_access_block;
  const fields = (
    <>
      {names.map((name) => (
        <Check label={BLOCKS[name]} name={name} checked={block?.[name]} />
      ))}
    </>
  );
  const change = (values: Values): Change => ({
    public_access_block: names.some((name) => values.has(name))
      ? Object.fromEntries(names.map((name) => [name, values.has(name)]))
      : null,
  });
  const count = names.filter((name) => block?.[name]).length;
  return (
    <Setting title="Block public access" actions={editButton(props, "Block public access", fields, change)}>
      {count === 0 ? "Off" : count === names.length ? "On" : "In part"}
    </Setting>
  );
}

export function ProtectionSettings(props: RulesProps): JSX.Element {
  const { versioning, object_lock: lock, encrypt, encryption_key } = props.rules;
  const versions = (
    <>
      <Check label="Keep every version of a file" name="on" checked={versioning === "on"} />
      <p class="muted">
        Versions stay until they are deleted or a lifecycle rule removes them. Once on, versioning can only be
        suspended.
      </p>
    </>
  );
  const encryption = (
    <>
      <Check label="Encrypt what is stored from now on" name="on" checked={encrypt} />
      <Field
        label="Named key"
        name="key"
        value={encryption_key}
        placeholder="The cluster’s own key"
        hint="Every gateway must have it in its file of --kms-keys, or uploads fail."
      />
    </>
  );
  const locking = (
    <>
      <p class="notice warn">
        Object Lock needs versioning, and can never be turned off. In compliance mode nobody can delete a version before
        its time.
      </p>
      <div class="row">
        <Select
          label="New versions are locked"
          name="mode"
          value={lock?.mode ?? ""}
          options={[
            ["", "Only if their writer asks"],
            ["governance", "In governance mode"],
            ["compliance", "In compliance mode"],
          ]}
        />
        <Field
          label="For days"
          name="days"
          type="number"
          min={1}
          value={lock?.days ?? (lock?.years && lock.years * 365)}
        />
      </div>
    </>
  );
  const lockOf = (values: Values): Change => ({
    object_lock: values.text("mode") ? { mode: values.text("mode") as "governance", days: values.number("days") } : {},
  });
  return (
    <>
      <Setting
        title="Versioning"
        actions={editButton(props, "Versioning", versions, (values, now) => ({
          versioning: values.has("on") ? "on" : now.versioning === "off" ? "off" : "suspended",
        }))}
      >
        {sentence(versioning)}
      </Setting>
      <Setting title="Object Lock" actions={editButton(props, "Turn on Object Lock", locking, lockOf)}>
        {lock?.mode
          ? `New versions are locked in ${lock.mode} mode for ${lock.days ? counted(lock.days, "day") : counted(lock.years ?? 0, "year")}`
          : lock
            ? "On"
            : "Off"}
      </Setting>
      <Setting
        title="Encryption"
        actions={editButton(props, "Encryption", encryption, (values) => ({
          encrypt: values.has("on"),
          encryption_key: (values.has("on") && values.text("key")) || null,
        }))}
      >
        {encrypt
          ? `New files are encrypted under ${encryption_key ? `the key ${encryption_key}` : "the cluster’s key"}`
          : "Off"}
      </Setting>
    </>
  );
}

export function WebSettings(props: RulesProps): JSX.Element {
  const { website } = props.rules;
  const site = (
    <>
      <Check label="Serve the bucket as a website" name="on" checked={website !== null} />
      <div class="row">
        <Field label="Index document" name="index" value={website?.index ?? "index.html"} />
        <Field label="Error document" name="error" value={website?.error} placeholder="Optional" />
      </div>
      <Field
        label="Or redirect everything to this host"
        name="host"
        value={website?.redirect_host}
        placeholder="Optional"
      />
      <p class="muted">Visitors get only files that are public. Give websites another domain than this console.</p>
    </>
  );
  const siteOf = (values: Values, now: Rules): Change => {
    const files = {
      index: values.text("index"),
      error: values.text("error") || null,
      redirects: now.website?.redirects ?? [],
    };
    const elsewhere = { redirect_host: values.text("host"), redirect_https: now.website?.redirect_https ?? null };
    return { website: !values.has("on") ? null : values.text("host") ? elsewhere : files };
  };
  const cors = (
    <>
      <Field
        label="Origins"
        name="origins"
        rows={2}
        required
        placeholder="https://app.example.com"
        hint="One a line."
      />
      <Select
        label="Their pages may"
        name="methods"
        options={[
          ["GET HEAD", "Read"],
          ["GET HEAD PUT POST", "Read and upload"],
          ["GET HEAD PUT POST DELETE", "Read, upload and delete"],
        ]}
      />
    </>
  );
  const events = (
    <>
      <div class="row">
        <Field label="Name" name="id" required />
        <Field label="Webhook" name="webhook" required hint="One of cairn admin webhook ls." />
      </div>
      <Check label="When a file is stored" name="events" value="s3:ObjectCreated:*" checked />
      <Check label="When a file is deleted" name="events" value="s3:ObjectRemoved:*" />
      <div class="row">
        <Field label="Keys that begin with" name="prefix" placeholder="Any" />
        <Field label="Keys that end with" name="suffix" placeholder="Any" />
      </div>
    </>
  );
  return (
    <>
      <Setting title="Website" actions={editButton(props, "Website", site, siteOf)}>
        {website
          ? visible(website.redirect_host ? `Redirects to ${website.redirect_host}` : `On, with ${website.index}`)
          : "Off"}
      </Setting>
      <RuleList
        {...props}
        title="CORS"
        name="cors"
        fields={cors}
        describe={(rule) => `${rule.origins.join(", ")}: ${rule.methods.join(", ")}`}
        make={(values) => ({
          origins: values.lines("origins").map((it) => it.replace(/\/$/, "")),
          methods: values.text("methods").split(" "),
          headers: ["*"],
          expose: ["ETag"],
        })}
      />
      <RuleList
        {...props}
        title="Notifications"
        name="notifications"
        fields={events}
        describe={(rule) => `${rule.events.join(", ")} of ${rule.prefix}*${rule.suffix} to ${rule.webhook}`}
        make={(values) => ({
          id: values.text("id"),
          webhook: values.text("webhook"),
          events: values.all("events"),
          prefix: values.text("prefix"),
          suffix: values.text("suffix"),
        })}
      />
    </>
  );
}
