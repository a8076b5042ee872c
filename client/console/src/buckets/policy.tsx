// The policy of a bucket.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call, of } from "../api";
import { cairn } from "../format";
import { useLoad } from "../load";
import { Dialog, open, tell } from "../ui/dialog";
import { Button } from "../ui/icon";
import { Badge, Setting } from "../ui/parts";
import { PolicyEditor, type Templates } from "../ui/policy-editor";
import { Show } from "../ui/states";

const PATH = "/v1/buckets/{bucket}/policy";

function templates(bucket: string): Templates {
  const arn = `arn:aws:s3:::${bucket}`;
  return {
    "Public reads": { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${arn}/*` },
    "Only over TLS": {
      Effect: "Deny",
      Principal: "*",
      Action: ["s3:GetObject", "s3:PutObject"],
      Resource: `${arn}/*`,
      Condition: { Bool: { "aws:SecureTransport": "false" } },
    },
    "Access logs": {
      Effect: "Allow",
      Principal: { Service: "logging.s3.amazonaws.com" },
      Action: "s3:PutObject",
      Resource: `${arn}/*`,
    },
  };
}

function Editor({ bucket, policy }: { bucket: string; policy: string }): JSX.Element {
  const [text, setText] = useState(policy);
  const isEmpty = text.trim() === "";
  const check = (typed: string): Promise<unknown> =>
    call(api.PUT(PATH, { params: { path: { bucket }, query: { dry_run: "" } }, body: { policy: typed } }));
  const run = async (): Promise<void> => {
    await (isEmpty
      ? call(api.DELETE(PATH, of(bucket)))
      : call(api.PUT(PATH, { ...of(bucket), body: { policy: text } })));
    tell(isEmpty ? "The bucket has no policy now." : "Saved.");
  };
  return (
    <Dialog
      title={`Policy of ${bucket}`}
      verb={isEmpty && policy ? "Remove policy" : "Save"}
      run={run}
      command={
        isEmpty && policy
          ? cairn("bucket", "policy", bucket, "--remove")
          : cairn("bucket", "policy", bucket, "--set", "policy.json")
      }
    >
      <PolicyEditor text={text} onChange={setText} templates={templates(bucket)} check={check} />
    </Dialog>
  );
}

export function PolicySetting({ bucket }: { bucket: string }): JSX.Element {
  const loaded = useLoad(() => call(api.GET(PATH, of(bucket))), [bucket]);
  const edit = (): void => open(<Editor bucket={bucket} policy={loaded.data?.policy ?? ""} />);
  return (
    <Setting title="Policy" actions={loaded.data && <Button label="Edit" kind="small" onClick={edit} />}>
      <Show loaded={loaded} isPart>
        {(it) => (it.public ? <Badge tone="warn">It lets everybody in</Badge> : it.policy ? "Set" : "None")}
      </Show>
    </Setting>
  );
}
