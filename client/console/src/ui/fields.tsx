// The fields of forms. The browser keeps their values, and Values reads them.

import type { JSX } from "preact";
import { useId } from "preact/hooks";

export class Values {
  private readonly data: FormData;

  constructor(form?: HTMLFormElement) {
    this.data = new FormData(form);
  }

  text(name: string): string {
    const value = this.data.get(name);
    return typeof value === "string" ? value : "";
  }

  /** `null`: it is empty. */
  number(name: string): number | null {
    return this.text(name) === "" ? null : Number(this.text(name));
  }

  has(name: string): boolean {
    return this.data.has(name);
  }

  all(name: string): string[] {
    return this.data.getAll(name).filter((value) => typeof value === "string");
  }

  lines(name: string): string[] {
    return this.text(name)
      .split(/\r?\n/)
      .map((line) => line.trim())
      .filter(Boolean);
  }

  /** Lines of NAME=VALUE. */
  pairs(name: string): Record<string, string> {
    return Object.fromEntries(
      this.lines(name).map((line) => [line.replace(/\s*=.*/, ""), line.replace(/^[^=]*=?\s*/, "")]),
    );
  }
}

export const pairLines = (pairs: Record<string, string>): string[] =>
  Object.entries(pairs).map((pair) => pair.join("="));

interface FieldProps {
  label: string;
  name: string;
  hint?: string;
  value?: string | number | null | undefined;
  placeholder?: string;
  required?: boolean;
  type?: "password" | "number" | "datetime-local";
  min?: number;
  step?: "any" | 1;
  pattern?: string;
  autocomplete?: "username" | "current-password" | "new-password";
  /** The id of a datalist. */
  list?: string;
  /** With it the field has several lines. */
  rows?: number;
}

export function Field({ label, hint, value, rows, autocomplete, ...rest }: FieldProps): JSX.Element {
  const id = useId();
  const shared = { id, defaultValue: String(value ?? ""), spellcheck: false, "aria-describedby": hint && `${id}-hint` };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows ? (
        <textarea rows={rows} name={rest.name} required={rest.required} placeholder={rest.placeholder} {...shared} />
      ) : (
        <input autocomplete={autocomplete ?? "off"} autocapitalize="off" {...(rest as object)} {...shared} />
      )}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

interface SelectProps {
  label: string;
  name: string;
  /** Each value with its text. */
  options: (readonly [string | number, string])[];
  value?: string | number | undefined;
  onChoose?: (value: string) => void;
}

export function Select({ label, name, options, value, onChoose }: SelectProps): JSX.Element {
  const id = useId();
  const choose = (option: HTMLOptionElement | null): void => {
    if (option) option.defaultSelected = option.value === String(value);
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} name={name} onInput={(event) => onChoose?.(event.currentTarget.value)}>
        {options.map(([option, text]) => (
          <option key={option} value={option} ref={choose}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

export function Check({
  label,
  name,
  value,
  checked,
}: {
  label: string;
  name: string;
  value?: string;
  checked?: boolean | undefined;
}): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" name={name} value={value ?? "on"} defaultChecked={checked ?? false} />
      {label}
    </label>
  );
}
