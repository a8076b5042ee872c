// Real clusters and a real browser.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const SCRIPT = fileURLToPath(new URL("../../../scripts/cluster", import.meta.url));

export const isShort = Boolean(process.env.CAIRN_SHORT);

export const run = async (program, args, options) =>
  (await promisify(execFile)(program, args, { maxBuffer: 1 << 28, ...options })).stdout;

/** Waits until `check` neither throws nor gives something false. */
export async function until(check, seconds = 60) {
  for (const end = Date.now() + seconds * 1000; ; await pause(100)) {
    try {
      return (await check()) || assert.fail(`never true: ${check}`);
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

class Stage {
  directory = mkdtempSync(join(tmpdir(), "console-"));
  /** What must never happen on any page. */
  faults = [];
  /** Where a browser may go besides the console. */
  foreignOrigins = [];
  /** Run at the end, the last first. */
  cleanups = [];

  cluster = (verb, ...args) => run(SCRIPT, [verb, join(this.directory, "cluster"), ...args]);
  cli = (...args) => this.cluster("cli", ...args);

  async start(options) {
    this.cleanups.push(async () => {
      // An orderly stop can take ten seconds.
      for (const [, name] of (await this.cluster("ps")).matchAll(/^(\S+) \d/gm)) await this.cluster("kill", name);
      await this.cluster("down");
    });
    const said = await this.cluster("up", ...options);
    for (const [, name, value] of said.matchAll(/\b(api|endpoint|access|secret)=(\S+)/g)) this[name] = value;
    this.admin = { access_key: this.access, secret_key: this.secret };
    this.browser = await chromium.launch({ executablePath: "/usr/bin/chromium", downloadsPath: this.directory });
    this.cleanups.push(() => this.browser.close());
  }

  /** The `pid` of a process of the cluster, and its `api`. */
  async process(name) {
    const [, pid, api] = new RegExp(`^${name} (\\d+) .*api=(\\S+)`, "m").exec(await this.cluster("ps"));
    return { pid, api };
  }

  /** A request of the administrator, which must succeed. */
  async request(method, path, body, headers = {}) {
    const response = await fetch(this.api + path, {
      method,
      body: body?.constructor === Object ? JSON.stringify(body) : body,
      headers: { Authorization: `Basic ${btoa(`${this.access}:${this.secret}`)}`, ...headers },
    });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
    return response.headers.get("Content-Type") === "application/json" && text ? JSON.parse(text) : text;
  }

  bucket = (name) => this.request("PUT", `/v1/buckets/${name}`);
  file = (method, bucket, key, ...rest) =>
    this.request(method, `/v1/objects/${bucket}?key=${encodeURIComponent(key)}`, ...rest);
  put = (bucket, key, content, type) =>
    this.file("PUT", bucket, key, Buffer.from(content), type && { "Content-Type": type });
  get = (bucket, key) => this.file("GET", bucket, key);
  keys = async (bucket) => (await this.request("GET", `/v1/objects/${bucket}?list`)).files.map(({ key }) => key);
  key = (name, ...grants) => this.request("POST", "/v1/admin/keys", { name, grants });

  /** A new browser at the console. `key: null` stays signed out. */
  async open({ key = this.admin, at = "", base = this.api, ...options } = {}) {
    const context = await this.browser.newContext({ locale: "en-GB", timezoneId: "UTC", ...options });
    context.setDefaultTimeout(60_000);
    const page = await context.newPage();
    page.on("pageerror", (error) => this.faults.push(error.stack));
    page.on("dialog", (dialog) => {
      if (dialog.type() !== "beforeunload") this.faults.push(`a dialog: ${dialog.message()}`);
      return dialog.accept();
    });
    page.on("console", (line) => line.text().includes("Content Security") && this.faults.push(line.text()));
    page.on("request", (request) => {
      if (![base, ...this.foreignOrigins].some((it) => request.url().startsWith(`${it}/`)))
        this.faults.push(`a request to ${request.url()}`);
    });
    page.on("response", (response) => {
      if (response.headers()["www-authenticate"]?.includes("Basic")) this.faults.push("a password dialog");
    });
    await page.goto(`${base}/${at && `console/#${at}`}`);
    if (key) await signIn(page, key);
    return page;
  }

  async end() {
    for (const cleanup of this.cleanups.reverse()) await cleanup();
    rmSync(this.directory, { recursive: true });
  }
}

/** The body of a test that has a cluster of its own, with these options of `scripts/cluster up`. */
export const onCluster = (options, body) => async (t) => {
  const stage = new Stage();
  // That fails whatever still waits for a page.
  const watchdog = setTimeout(() => stage.browser?.close(), (isShort ? 10 : 40) * 60_000);
  try {
    await stage.start(options.split(" "));
    await body(stage, t);
    assert.deepEqual(stage.faults, []);
  } catch (error) {
    for (const page of stage.browser?.contexts().flatMap((context) => context.pages()) ?? [])
      console.error(page.url(), (await page.innerText("body").catch(String)).slice(0, 3000));
    throw error;
  } finally {
    clearTimeout(watchdog);
    await stage.end();
  }
};

export const onOneNode = (body) => onCluster("--nodes 1", body);

export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const link = (scope, name) => scope.getByRole("link", { name, exact: true });
export const dialog = (page) => page.getByRole("dialog");
export const details = (page) => page.getByRole("region", { name: "File", exact: true });
export const row = (page, name) => page.getByRole("table", { name: "Files" }).getByTitle(name, { exact: true });
export const see = (scope, text) => scope.getByText(text).first().waitFor();
export const visit = (page, route) => page.evaluate((hash) => (location.hash = hash), route);
export const copyable = (page, name) => page.getByRole("group", { name, exact: true }).locator("pre").textContent();

export async function signIn(page, { access_key, secret_key }) {
  await page.getByLabel("Access key").fill(access_key);
  await page.getByLabel("Secret").fill(secret_key);
  await button(page, "Sign in").click();
  await button(page, "Sign out").waitFor();
}

/** Presses a button of the dialog, and waits until that has closed. */
export async function confirm(page, verb) {
  await button(dialog(page), verb).click();
  await dialog(page).waitFor({ state: "detached" });
}

/** `files`: paths, or contents by name. */
export async function upload(page, files, opener = button(page, "Upload")) {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), opener.click()]);
  const given = ([name, content]) => ({ name, mimeType: "text/plain", buffer: Buffer.from(content) });
  await chooser.setFiles(Array.isArray(files) ? files : Object.entries(files).map(given));
}

export async function download(page, opener) {
  return (await Promise.all([page.waitForEvent("download"), opener.click()]))[0];
}

/** Makes a link with the dialog that `opener` opens. */
export async function share(page, opener) {
  await opener.click();
  await button(dialog(page), "Create link").click();
  const address = await copyable(page, "Link");
  await confirm(page, "Close");
  return address;
}

export const fetchText = async (address) => (await fetch(address)).text();
