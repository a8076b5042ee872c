// The one dialog that is open, and the one message that says what was just done.

import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type ApiError, asError } from "../api";
import { refresh } from "../load";
import { Values } from "./fields";
import { Button, IconButton } from "./icon";
import { Copyable } from "./parts";
import { Notice } from "./states";

export const dialog = signal<JSX.Element | null>(null);

/** Opens a dialog in place of any other. */
export function open(content: JSX.Element): void {
  dialog.value = <div key={content}>{content}</div>;
}

interface DialogProps {
  title: string;
  /** The text of the button that does it. Without it there is nothing to do but close. */
  verb?: string | undefined;
  isDangerous?: boolean;
  /** Does it. The dialog then closes, unless the result is `false` or another was opened. */
  run?: (values: Values) => Promise<unknown>;
  /** The same at the command line. */
  command?: string | ((values: Values) => string);
  onInput?: (values: Values) => void;
  children?: ComponentChildren;
}

export function Dialog({ title, verb, isDangerous, run, command, onInput, children }: DialogProps): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  const form = useRef<HTMLFormElement>(null);
  const [values, setValues] = useState(() => new Values());
  const [error, setError] = useState<ApiError>();
  const [isBusy, setBusy] = useState(false);
  const read = (): Values => new Values(form.current ?? undefined);
  useLayoutEffect(() => {
    const shown = element.current;
    shown?.showModal();
    setValues(read());
    // That gives the focus back to where it was.
    return () => shown?.close();
  }, []);
  const submit = async (): Promise<void> => {
    if (isBusy || !verb) return;
    setBusy(true);
    setError(undefined);
    const own = dialog.value;
    try {
      if ((await run?.(read())) !== false && dialog.value === own) dialog.value = null;
    } catch (thrown) {
      setError(asError(thrown));
    }
    setBusy(false);
    refresh();
  };
  const close = (): unknown => (dialog.value = null);
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onCancel={close}>
      <form
        ref={form}
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
        onInput={() => {
          setValues(read());
          onInput?.(read());
        }}
      >
        <h2 id="dialog-title">{title}</h2>
        {children}
        {error && <Notice error={error} />}
        {command && (
          <Copyable label="At the command line" text={typeof command === "string" ? command : command(values)} />
        )}
        <div class="actions">
          <Button label={verb ? "Cancel" : "Close"} onClick={close} />
          {verb && (
            <button class={`button ${isDangerous ? "danger" : "primary"}`} aria-disabled={isBusy}>
              {isBusy ? "Working…" : verb}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

const toast = signal<{ text: string; undo?: (() => unknown) | undefined } | null>(null);

/** Says what was done. With `undo` the message stays for a minute. */
export function tell(text: string, undo?: () => unknown): void {
  toast.value = { text, undo };
}

export function Toast(): JSX.Element {
  const shown = toast.value;
  const close = (): unknown => (toast.value = null);
  useEffect(() => {
    const timer = shown ? setTimeout(close, shown.undo ? 60_000 : 5000) : undefined;
    return () => clearTimeout(timer);
  }, [shown]);
  useEffect(() => close, []);
  return (
    <div role="status">
      {shown && (
        <div class="toast">
          <span>{shown.text}</span>
          {shown.undo && <Button label="Undo" kind="small" onClick={() => [close(), shown.undo?.()]} />}
          <IconButton icon="close" label="Dismiss" onClick={close} />
        </div>
      )}
    </div>
  );
}
