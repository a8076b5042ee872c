// Why a request would be allowed or refused. The masters say it.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call, type Schemas } from "../api";
import { sentence, visible } from "../format";
import { useLoad } from "../load";
import { route } from "../route";
import { Field, Select, Values } from "../ui/fields";
import { Icon } from "../ui/icon";
import { Badge, Columns } from "../ui/parts";
import { Message, Show } from "../ui/states";
import { account } from "./entities";
import { NameField } from "./relations";

const CALLERS = [
  ["user", "A user"],
  ["role", "A session of a role"],
  ["key", "An access key"],
  ["token", "An OpenID Connect token"],
  ["", "You"],
] as const;

function ask(values: Values): Promise<Schemas["Explanation"]> {
  const context: Record<string, string[]> = Object.create(null) as Record<string, string[]>;
  for (const line of values.lines("context")) {
    const [name = "", ...value] = line.split("=");
    (context[name.trim()] ??= []).push(value.join("=").trim());
  }
  const who = values.text("who");
  const body = {
    action: values.text("action").trim(),
    resource: values.text("resource"),
    context,
    ...(who && { [who]: values.text("name").trim() }),
  };
  return call(api.POST("/v1/explain", { params: { query: { account: account() } }, body }));
}

function Answer({ allowed, reason, caveat, statements }: Schemas["Explanation"]): JSX.Element {
  return (
    <>
      <p class={`notice ${allowed ? "good" : "bad"}`}>
        <Icon name={allowed ? "good" : "lock"} />
        <span>
          <strong>{allowed ? "Allowed" : "Refused"}.</strong> <Message text={sentence(reason)} />.
          {caveat && ` ${sentence(caveat)}.`}
        </span>
      </p>
      {statements.length > 0 && (
        <table class="card statements">
          <Columns titles={["Policy", "Statement", "Effect"]} />
          <tbody>
            {statements.map(({ policy, number, sid, effect, applies }) => (
              <tr>
                <td>{visible(policy)}</td>
                <td>
                  {number}
                  {sid && <small>{visible(sid)}</small>}
                </td>
                <td>
                  <Badge tone={!applies ? "plain" : effect === "Deny" ? "bad" : "good"}>{effect}</Badge>
                  {!applies && <small>Its conditions do not hold</small>}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

function Asked({ values }: { values: Values }): JSX.Element {
  return (
    <Show loaded={useLoad(() => ask(values), [])} isPart>
      {(explanation) => <Answer {...explanation} />}
    </Show>
  );
}

export function Explain(): JSX.Element {
  const { query } = route.value;
  const [who, setWho] = useState<string>(query.has("role") ? "role" : "user");
  const [asked, setAsked] = useState<Values>();
  return (
    <>
      <p class="muted">Why a request would be allowed or refused. It is not made.</p>
      <form
        class="card padded stack"
        onInput={() => setAsked(undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          setAsked(new Values(event.currentTarget));
        }}
      >
        <div class="row">
          <Select label="Made by" name="who" options={[...CALLERS]} value={who} onChoose={setWho} />
          {who === "user" || who === "role" ? (
            <NameField key={who} kind={who} value={query.get(who) ?? ""} />
          ) : (
            who && <Field key={who} label={who === "key" ? "Access key" : "Token"} name="name" required />
          )}
        </div>
        <div class="row">
          <Field label="Action" name="action" value="s3:GetObject" required />
          <Field label="Resource" name="resource" placeholder="BUCKET/KEY, or an ARN" required />
        </div>
        <Field
          label="Condition keys"
          name="context"
          rows={2}
          placeholder="s3:prefix=ann/"
          hint="Optional: a line each, as KEY=VALUE."
        />
        <div class="actions">
          <button class="button primary">Explain</button>
        </div>
      </form>
      <div class="stack" role="status">
        {asked && <Asked key={asked} values={asked} />}
      </div>
    </>
  );
}
