// The policy of a bucket. The server checks it while it is typed; the page never evaluates one.

import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { api, type ApiError, asError, call, of } from "../api";
import { cairn } from "../format";
import { useLoad } from "../load";
import { Dialog, open, tell } from "../ui/dialog";
import { Button } from "../ui/icon";
import { Badge, Setting } from "../ui/parts";
import { Notice, Show } from "../ui/states";

const PATH = "/v1/buckets/{bucket}/policy";

function templates(bucket: string): Record<string, object> {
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
  const [fault, setFault] = useState<ApiError>();
  const numbers = useRef<HTMLDivElement>(null);
  const isEmpty = text.trim() === "";
  useEffect(() => {
    let isCurrent = true;
    const check = (): Promise<unknown> =>
      call(api.PUT(PATH, { params: { path: { bucket }, query: { dry_run: "" } }, body: { policy: text } }));
    const timer = setTimeout(() => {
      void (isEmpty ? Promise.resolve() : check())
        .then(() => undefined, asError)
        .then((error) => isCurrent && setFault(error));
    }, 400);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [text]);
  const run = async (): Promise<void> => {
    await (isEmpty
      ? call(api.DELETE(PATH, of(bucket)))
      : call(api.PUT(PATH, { ...of(bucket), body: { policy: text } })));
    tell(isEmpty ? "The bucket has no policy now." : "Saved.");
  };
  const faultyLine = Number(/^Line (\d+):/.exec(fault?.message ?? "")?.[1]);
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
      {isEmpty && (
        <div class="badges">
          Start with:
          {Object.entries(templates(bucket)).map(([name, statement]) => (
            <Button
              label={name}
              kind="small"
              onClick={() => setText(JSON.stringify({ Version: "2012-10-17", Statement: [statement] }, null, 2))}
            />
          ))}
        </div>
      )}
      <div class="editor">
        <div ref={numbers} aria-hidden="true">
          {text.split("\n").map((_, index) => (
            <span class={index + 1 === faultyLine ? "faulty" : ""}>{index + 1}</span>
          ))}
        </div>
        <textarea
          aria-label="Policy"
          aria-invalid={Boolean(fault)}
          wrap="off"
          spellcheck={false}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
          onScroll={(event) => numbers.current?.scrollTo(0, event.currentTarget.scrollTop)}
        />
      </div>
      {fault && <Notice error={fault} />}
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
