// Signing in and out. The secret is sent once; from then on the browser has a cookie that no script can read.

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import {
  api,
  ApiError,
  asError,
  base,
  call,
  hasSignInEnded,
  identity,
  readsAuditLog,
  SIGNED_IN,
  withQuery,
} from "../api";
import { cancelUploads, uploads } from "../files/uploads";
import { useLoad } from "../load";
import { go, placeHref } from "../route";
import { Dialog, dialog, open } from "../ui/dialog";
import { Field, Select, Values } from "../ui/fields";
import { Icon, Logo } from "../ui/icon";
import { Loading, Notice } from "../ui/states";

const params = { header: SIGNED_IN };

/** That of `cairn console`. It leaves the address at once, so that no bookmark has it. */
function takeTicket(): string | undefined {
  const ticket = /^#ticket=(\w+)$/.exec(location.hash)?.[1];
  if (ticket) go("#", true);
  return ticket;
}

// The link was pasted into a tab that has the console open.
addEventListener("hashchange", () => location.hash.startsWith("#ticket=") && location.reload());

/** What a sign-in through a provider came back with. Anybody can write such an address, so it is shown as a quotation. */
function takeFailure(): ApiError | undefined {
  const text = new URLSearchParams(location.hash.slice(1)).get("sign-in-error");
  if (text === null) return undefined;
  go("#", true);
  return new ApiError(401, `The sign-in failed: “${text.replace(/^The sign-in failed: /, "").slice(0, 1000)}”`);
}

/** Only the masters know what policies allow. In doubt it is offered. */
const isAuditLogOpen = (): Promise<boolean> =>
  call(api.GET("/v1/audit-log", { params: { query: { limit: "1" } } })).then(
    () => true,
    (thrown: unknown) => asError(thrown).status !== 403,
  );

async function identify(): Promise<void> {
  const caller = await call(api.GET("/v1/identity"));
  const hasPolicies = Boolean(caller.user ?? caller.role);
  readsAuditLog.value = hasPolicies ? await isAuditLogOpen() : caller.manages_identities;
  const [only, ...others] = caller.places;
  if (hasPolicies && only?.bucket && !others.length && !caller.manages_identities && /^#?\/?$/.test(location.hash)) {
    go(placeHref({ bucket: only.bucket, folder: only.prefix }), true);
  }
  identity.value = caller;
  hasSignInEnded.value = false;
}

export function signOut(): void {
  const run = async (): Promise<void> => {
    await call(api.DELETE("/v1/sign-in", { params }));
    cancelUploads();
    dialog.value = null;
    identity.value = null;
  };
  const ask = (text: string): void =>
    open(
      <Dialog title="Sign out" verb="Sign out" run={run}>
        <p>{text}</p>
      </Dialog>,
    );
  if (uploads.value.isRunning) ask("Files are still being uploaded. Signing out stops that.");
  else run().catch((thrown: unknown) => ask(`You are still signed in. ${asError(thrown).message}`));
}

/** Why this gateway cannot serve; empty if it can. */
async function readiness(): Promise<string> {
  const response = await fetch(`${base}/readyz`);
  const text = await response.text();
  return response.ok ? "" : response.status === 503 && !text.startsWith("<") ? text : `status ${response.status}`;
}

export function SignIn(): JSX.Element {
  const [failure] = useState(takeFailure);
  const [error, setError] = useState<ApiError>();
  const [isBusy, setBusy] = useState(false);
  const notReady = useLoad(readiness, [], 3000).data;
  const offered = useLoad(() => call(api.GET("/v1/sign-in/providers")), [Boolean(notReady)]);
  const providers = offered.data?.providers ?? [];
  const directories = providers.filter(({ kind }) => kind === "ldap");
  const [chosen, choose] = useState<string>();
  /** The id of a directory; empty: an access key is asked for. */
  const provider = chosen ?? directories[0]?.id ?? "";
  useEffect(() => {
    if (identity.value !== undefined && error?.isPassing !== true) return;
    const ticket = takeTicket();
    const start = async (): Promise<void> => {
      if (ticket) await call(api.POST("/v1/sign-in", { params, body: { ticket } }));
      await identify();
    };
    start().catch((thrown: unknown) => {
      identity.value = null;
      setError(ticket || asError(thrown).status !== 401 ? asError(thrown) : undefined);
    });
    // Once more when the cluster is back: the cookie may still be good.
  }, [Boolean(notReady)]);
  const submit = async (values: Values): Promise<void> => {
    setBusy(true);
    // A key file has both, a line each, and a field makes one line of them.
    const [access_key = "", pasted] = values.text("access").trim().split(/\s+/);
    const secret_key = values.text("secret").trim() || pasted || "";
    const body = provider
      ? { provider, username: values.text("username").trim(), password: values.text("password") }
      : { access_key, secret_key };
    try {
      await call(api.POST("/v1/sign-in", { params, body }));
      await identify();
    } catch (thrown) {
      setError(asError(thrown));
    }
    setBusy(false);
  };
  const shown = error ?? failure;
  return (
    <main class="sign-in">
      <form
        class="card"
        onSubmit={(event) => {
          event.preventDefault();
          if (!isBusy) void submit(new Values(event.currentTarget));
        }}
      >
        <Logo />
        <h1>Sign in to Cairn</h1>
        {notReady && (
          <p class="notice warn" role="alert">
            <Icon name="alert" />
            <span>This gateway cannot serve now: {notReady}</span>
          </p>
        )}
        {identity.value === undefined || !(offered.data ?? offered.error ?? notReady) ? (
          <Loading />
        ) : (
          <>
            {hasSignInEnded.value && (
              <p class="notice">
                Your sign-in has ended, or its key or user was removed or disabled.{" "}
                {uploads.value.isRunning ? "Uploads go on when you sign in again." : "The last request was refused."}
              </p>
            )}
            {providers
              .filter(({ kind }) => kind === "openid")
              .map(({ id, name, description }) => (
                <a
                  class="button provider"
                  href={withQuery(`${base}/v1/sign-in/start`, {
                    provider: id,
                    return: /^#(\/.*)/.exec(location.hash)?.[1],
                  })}
                >
                  Sign in with {description || name}
                </a>
              ))}
            {directories.length > 0 && (
              <Select
                label="Sign in with"
                name="provider"
                options={[
                  ...directories.map(({ id, name, description }) => [id, description || name] as const),
                  ["", "An access key"],
                ]}
                value={provider}
                onChoose={choose}
              />
            )}
            {provider ? (
              <>
                <Field key="username" label="User name" name="username" autocomplete="username" required />
                <Field
                  key="password"
                  label="Password"
                  name="password"
                  type="password"
                  autocomplete="current-password"
                  required
                />
              </>
            ) : (
              <>
                <Field label="Access key" name="access" autocomplete="username" required />
                <Field label="Secret" name="secret" type="password" autocomplete="current-password" />
              </>
            )}
            {shown && <Notice error={shown} />}
            <button class="button primary" aria-disabled={isBusy}>
              {isBusy ? "Signing in…" : "Sign in"}
            </button>
            {!isSecureContext && (
              <p class="notice warn">This page has no TLS: others on the network can read your secret.</p>
            )}
            {!providers.length && (
              <p class="muted">
                The first key is in <code>admin.key</code> in the server’s data directory. From a terminal,{" "}
                <code>cairn console</code> opens this page signed in.
              </p>
            )}
          </>
        )}
      </form>
    </main>
  );
}
