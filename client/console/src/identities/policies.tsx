// The texts of managed, inline and trust policies: showing them, and writing them.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { asError, identity } from "../api";
import { Dialog, open } from "../ui/dialog";
import { Field, type Values } from "../ui/fields";
import { lineOf, PolicyEditor, type Templates } from "../ui/policy-editor";
import { commandOf } from "./commands";
import { account, change, type Changes, type Named } from "./entities";

const S3 = "arn:aws:s3:::";

const TEMPLATES: Templates = {
  "A folder for each user": [
    {
      Effect: "Allow",
      Action: ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
      Resource: `${S3}home/\${aws:username}/*`,
    },
    {
      Effect: "Allow",
      Action: "s3:ListBucket",
      Resource: `${S3}home`,
      Condition: { StringLike: { "s3:prefix": "${aws:username}/*" } },
    },
  ],
  "Read a bucket": {
    Effect: "Allow",
    Action: ["s3:GetObject", "s3:ListBucket"],
    Resource: [`${S3}BUCKET`, `${S3}BUCKET/*`],
  },
};

function trustTemplates(): Templates {
  const iam = `arn:aws:iam::${String(account() ?? identity.value?.tenant).padStart(12, "0")}`;
  return {
    "A user": { Effect: "Allow", Principal: { AWS: `${iam}:user/NAME` }, Action: "sts:AssumeRole" },
    "A token": {
      Effect: "Allow",
      Principal: { Federated: `${iam}:oidc-provider/ISSUER` },
      Action: "sts:AssumeRoleWithWebIdentity",
      Condition: { StringEquals: { "ISSUER:sub": "system:serviceaccount:NAMESPACE:NAME" } },
    },
  };
}

/** One that is stored as a single line is laid out. Any other keeps its lines, which errors refer to. */
function laidOut(text: string): string {
  try {
    return text.trim().includes("\n") ? text : JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return text;
  }
}

export const PolicyText = ({ text }: { text: string }): JSX.Element => (
  <pre class="card padded policy">{laidOut(text)}</pre>
);

interface PolicyFieldProps {
  text: string | undefined;
  isTrust?: boolean;
  /** A dry run of the request that the text is for. */
  tryOut: (text: string) => Promise<unknown>;
}

export function PolicyField({ text: stored = "", isTrust, tryOut }: PolicyFieldProps): JSX.Element {
  const [text, setText] = useState(() => laidOut(stored));
  // Other refusals may be about a name that is not typed yet. Saving shows them.
  const check = (typed: string): Promise<unknown> =>
    tryOut(typed).catch((thrown: unknown) => {
      if (lineOf(asError(thrown))) throw thrown;
    });
  return (
    <PolicyEditor text={text} onChange={setText} templates={isTrust ? trustTemplates() : TEMPLATES} check={check} />
  );
}

/** The text of a form's policy; `undefined`: it was left as it is. */
export const changedText = (values: Values, stored?: string | null): string | undefined =>
  stored && values.text("policy") === laidOut(stored) ? undefined : values.text("policy");

/** Without a name it is a new one. */
export function editInline(holder: Named, name?: string, text?: string): void {
  const setting = (named: string, typed: string): Changes => ({ inline_policies: { [named]: typed } });
  const changes = (values: Values): Changes => setting(name ?? (values.text("name") || "NAME"), values.text("policy"));
  open(
    <Dialog
      title={name ? `Inline policy ${name}` : `Write an inline policy for ${holder.name}`}
      verb="Save"
      run={(values) => change(holder, changes(values))}
      command={(values) => commandOf("set", holder, changes(values))}
    >
      {!name && <Field label="Name" name="name" hint="An inline policy of the same name is replaced." required />}
      <PolicyField text={text} tryOut={(typed) => change(holder, setting(name ?? "new", typed), { dry_run: "" })} />
    </Dialog>,
  );
}
