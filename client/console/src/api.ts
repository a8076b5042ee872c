// The documented HTTP API, with the types of its OpenAPI document. Every failure is an ApiError.

import { signal } from "@preact/signals";
import createClient from "openapi-fetch";
import { word } from "./format";
import type { components, paths } from "./schema";

export type Schemas = components["schemas"];

/** Where the API is: beside the console, below whatever path a proxy serves both. No slash at its end. */
export const base = new URL("..", location.href).href.slice(0, -1);

/** Has the gateway look at the cookie. */
export const SIGNED_IN = { "X-Signed-In": "1" } as const;

const [READ_MAX_MS, CHANGE_MAX_MS] = [30_000, 120_000];

/** A frozen gateway keeps its connections open, so every request has a deadline. */
async function fetchInTime(request: Request): Promise<Response> {
  const reads = ["GET", "HEAD"].includes(request.method);
  const deadline = new AbortController();
  const abort = (): void => deadline.abort();
  const timer = setTimeout(abort, reads ? READ_MAX_MS : CHANGE_MAX_MS);
  request.signal.addEventListener("abort", abort);
  try {
    return await fetch(request, { signal: deadline.signal });
  } catch {
    throw reads ? noAnswer() : new ApiError(0, "The server does not answer, so it is not known what was done.");
  } finally {
    clearTimeout(timer);
  }
}

export const api = createClient<paths>({ baseUrl: base, headers: SIGNED_IN, fetch: fetchInTime });

/** Whether the last sign-in ended by itself, and not by signing out. */
export const hasSignInEnded = signal(false);

/** Who is signed in. `null`: nobody. `undefined`: that is not known yet. */
export const identity = signal<Schemas["Identity"] | null | undefined>(undefined);

/** Whether the audit log is offered. */
export const readsAuditLog = signal(false);

export class ApiError extends Error {
  constructor(
    /** 0: no answer came. */
    readonly status: number,
    detail: string,
    readonly requestId?: string,
  ) {
    super(detail.charAt(0).toUpperCase() + detail.slice(1));
  }

  /** Whether the same request may work a little later. */
  get isPassing(): boolean {
    return [0, 408, 429, 502, 503, 504].includes(this.status);
  }
}

export const noAnswer = (): ApiError => new ApiError(0, "The server does not answer. Check your connection.");

/** The error that a response stands for. One without a problem document is that of a proxy, or of HEAD. */
export function refusal(status: number, body: unknown): ApiError {
  if (status === 401) {
    hasSignInEnded.value ||= Boolean(identity.value);
    identity.value = null;
  }
  const problem = (typeof body === "object" ? body : null) as Partial<Schemas["Problem"]> | null;
  if (problem?.detail) return new ApiError(status, problem.detail, problem.request_id);
  const texts: Record<number, string> = {
    403: "You may not do this.",
    404: "It does not exist.",
    413: "A proxy in front of Cairn refuses a request of this size. Its administrator can lift the limit; in nginx: client_max_body_size 0.",
    502: "The proxy in front of Cairn reaches no gateway.",
  };
  return new ApiError(status, texts[status] ?? `The server answered with status ${status}.`);
}

export function asError(thrown: unknown): ApiError {
  return thrown instanceof ApiError
    ? thrown
    : new ApiError(-1, thrown instanceof Error ? thrown.message : String(thrown));
}

/** The document of a typed request. */
export async function call<T>(
  request: Promise<{ data?: T; error?: unknown; response: Response }>,
): Promise<NonNullable<T>> {
  const { data, error, response } = await request.catch((thrown: unknown) => {
    throw thrown instanceof ApiError ? thrown : noAnswer();
  });
  if (!response.ok) throw refusal(response.status, error);
  return data as NonNullable<T>;
}

/** A request whose body or answer is no document. `path` begins with `/v1`. */
export async function send(
  path: string,
  init: Omit<RequestInit, "headers"> & { headers?: Record<string, string> } = {},
): Promise<Response> {
  const response = await fetchInTime(new Request(base + path, { ...init, headers: { ...SIGNED_IN, ...init.headers } }));
  if (!response.ok) throw refusal(response.status, await response.json().catch(() => null));
  return response;
}

export type Query = Record<string, string | undefined>;

export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined);
  return given.length ? `${path}?${new URLSearchParams(given).toString()}` : path;
}

/** The key goes into the query, because browsers resolve `..` in a path. */
export const filePath = (bucket: string, key: string, query: Query = {}): string =>
  withQuery(`/v1/objects/${encodeURIComponent(bucket)}`, { key, ...query });

/** For links and media elements, which can send no header. `path` has a query. */
export const linkTo = (path: string): string => `${base}${path}&signed-in`;

/** For a link that saves a file. */
export const downloadLink = (bucket: string, key: string, query: Query): string =>
  linkTo(filePath(bucket, key, { ...query, "as-stored": "" }));

/** A request as a line for a shell, where the command line has no verb for it. */
export const curl = (method: string, path: string, body?: object): string =>
  `curl -u "$ACCESS:$SECRET" -X ${method} ${body ? `-d ${word(JSON.stringify(body))} ` : ""}${word(base + path)}`;

/** The options of a request about a bucket. */
export const of = (bucket: string) => ({ params: { path: { bucket } } });
