// Loading for components: each is loading, has data, or has failed, and loads again after every change.

import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { type ApiError, asError } from "./api";

/** Counts the changes that were made from this page. */
export const revision = signal(0);

export function refresh(): void {
  revision.value++;
}

/** Both are set when a later request has failed: the data is then stale. */
export interface Loaded<T> {
  data?: T | undefined;
  error?: ApiError | undefined;
}

/** Loads when `inputs` change, and with `pollMs` again and again while the page is seen. */
export function useLoad<T>(load: () => Promise<T>, inputs: unknown[], pollMs = 0): Loaded<T> {
  const subject = JSON.stringify(inputs);
  const [state, setState] = useState<Loaded<T> & { subject?: string }>({});
  useEffect(() => {
    let isWanted = true;
    let timer: number | undefined;
    const run = async (isFirst: boolean): Promise<void> => {
      if (isFirst || !document.hidden) {
        const loaded: Loaded<T> = await load().then(
          (data) => ({ data }),
          (thrown: unknown) => ({ error: asError(thrown) }),
        );
        if (!isWanted) return;
        setState((old) => ({
          subject,
          data: old.subject === subject && loaded.error?.isPassing ? old.data : undefined,
          ...loaded,
        }));
      }
      if (pollMs) timer = setTimeout(() => void run(false), pollMs);
    };
    void run(true);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [subject, revision.value]);
  return state.subject === subject ? state : {};
}
