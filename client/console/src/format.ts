// Numbers, times, names and commands as people read them.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function bytes(count: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), UNITS.length - 1);
  const value = count / 1024 ** power;
  return `${value.toFixed(power === 0 || value >= 100 ? 0 : 1)} ${UNITS[power]}`;
}

export const number = (count: number): string => count.toLocaleString("en-US");

export const counted = (count: number, noun: string): string => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

export function duration(seconds: number): string {
  const units = [
    [86400, "day"],
    [3600, "hour"],
    [60, "minute"],
  ] as const;
  const [length, unit] = units.find(([length]) => seconds >= 2 * length || seconds === length) ?? [1, "second"];
  return counted(Math.round(seconds / length), unit);
}

/** As the command line takes it. */
export const age = (seconds: number): string =>
  seconds % 3600 ? `${seconds}s` : seconds % 86400 ? `${seconds / 3600}h` : `${seconds / 86400}d`;

const MINUTES = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const SECONDS = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
const CLOCK = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });

export const time = (when: string): string => MINUTES.format(new Date(when));
export const exactTime = (when: string): string => SECONDS.format(new Date(when));
export const clock = (ms: number): string => CLOCK.format(ms);

export const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** A name with its line breaks and changes of direction shown as signs, so that it cannot pass for another. */
export function visible(name: string): string {
  return name.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, (letter) => {
    const code = letter.charCodeAt(0);
    return code < 32 ? String.fromCharCode(0x2400 + code) : `<U+${code.toString(16).toUpperCase()}>`;
  });
}

/** One word of a POSIX shell, whatever the text. A terminal would obey control characters that are pasted as they are. */
export function word(text: string): string {
  if (/^[\w@%+=:,./-]+$/.test(text)) return text;
  if (!/\p{Cc}/u.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  const escape = (letter: string): string =>
    [...new TextEncoder().encode(letter)].map((byte) => `\\x${byte.toString(16).padStart(2, "0")}`).join("");
  return `$'${text.replace(/[\p{Cc}'\\]/gu, escape)}'`;
}

/** A call of the command line. What is not a string is left out. */
export function cairn(...words: (string | false | null | undefined)[]): string {
  const given = words.filter((it) => typeof it === "string");
  const hasWildcard = given.some((it) => it.startsWith("cairn://") && /[*?[]/.test(it));
  return ["cairn", ...given, ...(hasWildcard ? ["--literal"] : [])].map(word).join(" ");
}

export const address = (bucket: string, key = ""): string => `cairn://${bucket}/${key}`;
