// A new key, shown once, with ready settings for common clients.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { base, type Schemas, send } from "../api";
import { word } from "../format";
import { useLoad } from "../load";
import { Dialog } from "../ui/dialog";
import { Select } from "../ui/fields";
import { Copyable, LocalWarning } from "../ui/parts";

interface Addresses {
  port: number;
  s3_port: number | null;
  s3_url: string | null;
  tls: boolean;
}

/** The address of S3. Behind a proxy it is known only if the gateway was told. */
async function s3Address(): Promise<string | null> {
  const { port, s3_port, s3_url, tls } = (await (await send("/v1/addresses")).json()) as Addresses;
  const isDirect =
    base === location.origin && Number(location.port || (location.protocol === "https:" ? 443 : 80)) === port;
  return s3_url ?? (isDirect && s3_port ? `${tls ? "https" : "http"}://${location.hostname}:${s3_port}` : null);
}

const CLIENTS: Record<string, (access: string, secret: string, s3: string) => string> = {
  "Environment (AWS CLI, SDKs)": (access, secret, s3) =>
    `export AWS_ACCESS_KEY_ID=${access}\nexport AWS_SECRET_ACCESS_KEY=${secret}\nexport AWS_ENDPOINT_URL=${word(s3)}\nexport AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1`,
  cairn: (access, secret) => `printf '%s\\n' ${access} ${secret} | cairn login ${word(base)}`,
  rclone: (access, secret, s3) =>
    `[cairn]\ntype = s3\nprovider = Other\naccess_key_id = ${access}\nsecret_access_key = ${secret}\nendpoint = ${s3}\nforce_path_style = true`,
  "Python (boto3)": (access, secret, s3) =>
    `import boto3\n\ns3 = boto3.client(\n    "s3",\n    endpoint_url=${JSON.stringify(s3)},\n    region_name="us-east-1",\n    aws_access_key_id="${access}",\n    aws_secret_access_key="${secret}",\n)`,
  mc: (access, secret, s3) => `mc alias set cairn ${word(s3)} ${access} ${secret}`,
  curl: (access, secret) => `curl -u ${access}:${secret} ${word(`${base}/v1/buckets`)}`,
};

export function NewKey({ made: { access_key, secret_key = "", name } }: { made: Schemas["NewKey"] }): JSX.Element {
  const [client, setClient] = useState(Object.keys(CLIENTS)[0] ?? "");
  const { data: s3, error } = useLoad(s3Address, []);
  return (
    <Dialog title={`The key ${name} is ready`} onInput={(values) => setClient(values.text("client"))}>
      <p>Copy the secret now: it is shown only this once.</p>
      <Copyable label="Access key" text={access_key} />
      <Copyable label="Secret" text={secret_key} />
      <Select label="Client" name="client" options={Object.keys(CLIENTS).map((it) => [it, it])} />
      <Copyable label="Settings" text={CLIENTS[client]?.(access_key, secret_key, s3 ?? "https://S3-ADDRESS") ?? ""} />
      <Copyable label="Console" text={`${base}/console/`} />
      <LocalWarning />
      {(s3 === null || error) && (
        <p class="notice warn">
          The public address of S3 is not known. Put it in place of S3-ADDRESS; gateways with --s3-url fill it in.
        </p>
      )}
    </Dialog>
  );
}
