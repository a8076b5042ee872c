// Signing in and out. The secret is sent once; from then on the browser has a cookie that no script can read.

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { api, type ApiError, asError, base, call, hasSignInEnded, identity, SIGNED_IN } from "../api";
import { cancelUploads, uploads } from "../files/uploads";
import { useLoad } from "../load";
import { go, href } from "../route";
import { Dialog, dialog, open } from "../ui/dialog";
import { Field, Values } from "../ui/fields";
import { Icon, Logo } from "../ui/icon";
import { Loading, Notice } from "../ui/states";

const params = { header: SIGNED_IN };

/** That of `cairn console`. It leaves the address at once, so that no bookmark has it. */
function takeTicket(): string | undefined {
  const ticket = /^#ticket=(\w+)$/.exec(location.hash)?.[1];
  if (ticket) go(href("buckets"), true);
  return ticket;
}

// The link was pasted into a tab that has the console open.
addEventListener("hashchange", () => location.hash.startsWith("#ticket=") && location.reload());

async function identify(): Promise<void> {
  identity.value = await call(api.GET("/v1/identity"));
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
  const [error, setError] = useState<ApiError>();
  const [isBusy, setBusy] = useState(false);
  const notReady = useLoad(readiness, [], 3000).data;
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
    try {
      await call(api.POST("/v1/sign-in", { params, body: { access_key, secret_key } }));
      await identify();
    } catch (thrown) {
      setError(asError(thrown));
    }
    setBusy(false);
  };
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
        {identity.value === undefined ? (
          <Loading />
        ) : (
          <>
            {hasSignInEnded.value && (
              <p class="notice">
                Your sign-in has ended, or its key was removed.{" "}
                {uploads.value.isRunning ? "Uploads go on when you sign in again." : "The last request was refused."}
              </p>
            )}
            <Field label="Access key" name="access" autocomplete="username" required />
            <Field label="Secret" name="secret" type="password" autocomplete="current-password" />
            {error && <Notice error={error} />}
            <button class="button primary" aria-disabled={isBusy}>
              {isBusy ? "Signing in…" : "Sign in"}
            </button>
            {!isSecureContext && (
              <p class="notice warn">This page has no TLS: others on the network can read your secret.</p>
            )}
            <p class="muted">
              The first key is in <code>admin.key</code> in the server’s data directory. From a terminal,{" "}
              <code>cairn console</code> opens this page signed in.
            </p>
          </>
        )}
      </form>
    </main>
  );
}
