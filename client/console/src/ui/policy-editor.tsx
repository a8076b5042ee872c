// The text of a policy. The server checks it while it is typed; the page never evaluates one.

import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, asError } from "../api";
import { Button } from "./icon";
import { Notice } from "./states";

/** The statements to start with, by their names. */
export type Templates = Record<string, object | object[]>;

interface PolicyEditorProps {
  text: string;
  onChange: (text: string) => void;
  templates: Templates;
  /** Fails if the server would refuse the text. */
  check: (text: string) => Promise<unknown>;
}

/** The line that an error names, or NaN. */
export const lineOf = (error: ApiError | undefined): number => Number(/\bline (\d+):/i.exec(error?.message ?? "")?.[1]);

/** In a form it is the field `policy`. */
export function PolicyEditor({ text, onChange, templates, check }: PolicyEditorProps): JSX.Element {
  const [fault, setFault] = useState<ApiError>();
  const numbers = useRef<HTMLDivElement>(null);
  const isEmpty = text.trim() === "";
  useEffect(() => {
    let isCurrent = true;
    const timer = setTimeout(() => {
      void (isEmpty ? Promise.resolve() : check(text))
        .then(() => undefined, asError)
        .then((error) => isCurrent && setFault(error));
    }, 400);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [text]);
  const start = (statements: object | object[]): void =>
    onChange(JSON.stringify({ Version: "2012-10-17", Statement: [statements].flat() }, null, 2));
  const faultyLine = lineOf(fault);
  return (
    <>
      {isEmpty && (
        <div class="badges">
          Start with:
          {Object.entries(templates).map(([name, statements]) => (
            <Button label={name} kind="small" onClick={() => start(statements)} />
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
          name="policy"
          aria-label="Policy"
          aria-invalid={Boolean(fault)}
          wrap="off"
          spellcheck={false}
          value={text}
          onInput={(event) => onChange(event.currentTarget.value)}
          onScroll={(event) => numbers.current?.scrollTo(0, event.currentTarget.scrollTop)}
        />
      </div>
      {fault && <Notice error={fault} />}
    </>
  );
}
