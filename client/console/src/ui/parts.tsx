// Small parts of many pages.

import type { ComponentChildren, JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { Values } from "./fields";
import { Icon, IconButton } from "./icon";

export type Tone = "good" | "busy" | "warn" | "bad" | "plain";

export const Badge = ({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }): JSX.Element => (
  <span class={`badge ${tone}`}>{children}</span>
);

/** `share`: from 0 to 1. A text beside it has the figure. */
export const Meter = ({ share, tone = "plain" }: { share: number; tone?: Tone }): JSX.Element => (
  <span class={`meter ${tone}`} aria-hidden="true">
    <i style={{ width: `${Math.min(share || 0, 1) * 100}%` }} />
  </span>
);

interface TitledProps {
  title: string;
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export const PageHead = ({ title, actions, children }: TitledProps): JSX.Element => (
  <div class="page-head">
    <div>
      <h1>{title}</h1>
      {children && <p class="muted">{children}</p>}
    </div>
    <div class="actions">{actions}</div>
  </div>
);

export const Section = ({ title, actions, children }: TitledProps): JSX.Element => (
  <section class="section">
    <div class="section-head">
      <h2>{title}</h2>
      <div class="actions">{actions}</div>
    </div>
    {children}
  </section>
);

/** A line of a card: what it is about, how that is, and what can be done. */
export const Setting = ({ title, actions, children }: TitledProps): JSX.Element => (
  <div class="setting" role="group" aria-label={title}>
    <h3>{title}</h3>
    <div>{children}</div>
    <div class="actions">{actions}</div>
  </div>
);

/** Names with their values. Those without a value are left out. */
export const Facts = ({ facts }: { facts: [string, ComponentChildren][] }): JSX.Element => (
  <dl class="facts">
    {facts.map(([name, value]) =>
      value ? (
        <div>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ) : null,
    )}
  </dl>
);

/** The head of a table. Titles with `>` are of numbers, those with `~` give way on small screens, and `_` hides one. */
export const Columns = ({ titles }: { titles: string[] }): JSX.Element => (
  <thead>
    <tr>
      {titles.map((title) => (
        <th scope="col" class={`${title.includes(">") ? "number" : ""} ${title.includes("~") ? "wide" : ""}`}>
          <span class={title.includes("_") ? "unseen" : ""}>{title.replace(/[>~_]/g, "")}</span>
        </th>
      ))}
    </tr>
  </thead>
);

interface SearchProps {
  label: string;
  value?: string | undefined;
  onSearch: (text: string) => unknown;
}

/** A field that is sent with Enter. */
export const Search = ({ label, value = "", onSearch }: SearchProps): JSX.Element => (
  <form
    class="search"
    onSubmit={(event) => {
      event.preventDefault();
      onSearch(new Values(event.currentTarget).text("text").trim());
    }}
  >
    <Icon name="search" />
    <input key={value} type="search" name="text" aria-label={label} placeholder={label} defaultValue={value} />
  </form>
);

/** Text to be copied. */
export function Copyable({ label, text }: { label: string; text: string }): JSX.Element {
  const [copied, setCopied] = useState<string>();
  const shown = useRef<HTMLPreElement>(null);
  const copy = async (): Promise<void> => {
    if (isSecureContext) {
      await navigator.clipboard.writeText(text);
    } else if (shown.current) {
      // Pages without TLS have no clipboard.
      getSelection()?.selectAllChildren(shown.current);
      if (!document.execCommand("copy")) return;
    }
    setCopied(text);
  };
  return (
    <div class="copyable" role="group" aria-label={label}>
      <span>{label}</span>
      <pre ref={shown}>{text}</pre>
      <IconButton
        icon={copied === text ? "check" : "copy"}
        label={copied === text ? "Copied" : "Copy"}
        onClick={copy}
      />
    </div>
  );
}

/** Below an address that is made from the page's own, and meant for others. */
export const LocalWarning = (): JSX.Element | null =>
  /^(localhost|127\.|\[::1\])/.test(location.hostname) ? (
    <p class="notice warn">
      This address works only on your own machine. For others, open the console by a name that they can reach.
    </p>
  ) : null;
