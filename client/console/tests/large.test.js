// Large files, many files, and what goes wrong meanwhile. The short list has them smaller.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import test from "node:test";
import * as support from "./support.js";

const { button, download, isShort, link, onOneNode, row, run, see, until, upload } = support;

const MIB = 2 ** 20;
const [FILE_MIB, DROPPED, LISTED] = isShort ? [160, 300, 6000] : [5120, 50_000, 1_000_000];
const LONG = { timeout: 0 };

// A node's read cache would fill with a download, and hide what the transfer itself takes.
process.env.CAIRN_READ_CACHE_SIZE = "0";

/** A way to the API on which connections break, or stand still, after so many bytes. */
async function relay(stage) {
  const state = { bytes: 0, breakAt: Infinity, holdAt: Infinity, sockets: [] };
  state.cut = () => state.sockets.splice(0).forEach((socket) => socket.destroy());
  const server = createServer((near) => {
    const far = connect(new URL(stage.api).port, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      state.sockets.push(from);
      pipeline(from, to, () => to.destroy());
      from.on("data", ({ length }) => {
        state.bytes += length;
        if (state.bytes > state.holdAt) from.unpipe(to).pause();
        if (state.bytes < state.breakAt) return;
        state.breakAt = Infinity;
        state.cut();
      });
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  stage.cleanups.push(() => server.close() && state.cut());
  return Object.assign(state, { base: `http://127.0.0.1:${server.address().port}` });
}

/** By how many MiB the memory of the browser and of the node grows while `work` runs. */
async function growth(stage, work) {
  const session = await stage.browser.newBrowserCDPSession();
  const pids = (await session.send("SystemInfo.getProcessInfo")).processInfo.map(({ id }) => id);
  const node = await stage.process("node-1");
  const mib = (pid) => {
    const status = fs.existsSync(`/proc/${pid}`) ? fs.readFileSync(`/proc/${pid}/status`, "utf8") : "";
    return (/RssAnon:\s*(\d+)/.exec(status)?.[1] ?? 0) >> 10;
  };
  const measure = () => [pids.reduce((sum, pid) => sum + mib(pid), 0), mib(node.pid)];
  const before = measure();
  let most = [0, 0];
  const timer = setInterval(() => (most = measure().map((now, at) => Math.max(most[at], now - before[at]))), 200);
  await work().finally(() => clearInterval(timer));
  assert.ok(Math.max(...most) < 400, `memory grew by ${most} MiB`);
  return `the browser grew by ${most[0]} MiB, the node by ${most[1]} MiB`;
}

test(
  "a large file survives a lost connection, a restart and a new sign-in, and comes back with flat memory",
  onOneNode(async (stage, t) => {
    const path = join(stage.directory, "large");
    const file = fs.openSync(path, "w");
    for (let mib = 1; mib <= FILE_MIB; mib++) fs.writeSync(file, randomBytes(4096), 0, 4096, mib * MIB - 4096);
    fs.closeSync(file);
    await stage.bucket("docs");
    const way = await relay(stage);
    const page = await stage.open({ base: way.base, at: "/files/docs" });
    const holdAt = async (share, accident) => {
      way.holdAt = share * FILE_MIB * MIB;
      await until(() => way.bytes > way.holdAt, 900);
      await accident();
      way.holdAt = Infinity;
      way.cut();
    };
    way.breakAt = 0.25 * FILE_MIB * MIB;
    await upload(page, [path]);
    await holdAt(0.55, () => stage.cluster("kill", "node-1").then(() => stage.cluster("start", "node-1")));
    const sent = await growth(stage, async () => {
      await holdAt(0.85, () => page.context().clearCookies());
      await see(page, "Uploads go on when you sign in again");
      await support.signIn(page, stage.admin);
      await page.getByText("1 file stored").waitFor(LONG);
    });
    t.diagnostic(`up: ${sent}`);
    assert.ok(way.bytes < (FILE_MIB + 3 * 33) * MIB * 1.001, `${way.bytes} bytes were sent`);

    await button(page, "Close uploads").click();
    for (const [name, check] of [
      ["Download large", 'cmp "$0" "$1"'],
      ["Download this folder as ZIP", 'set -o pipefail; unzip -p "$0" | cmp - "$1"'],
    ]) {
      const saved = await download(page, link(page, name));
      t.diagnostic(`${name}: ${await growth(stage, () => saved.path())}`);
      await run("bash", ["-c", check, await saved.path(), path]);
      await saved.delete();
    }

    way.holdAt = way.bytes + MIB;
    const broken = await download(page, link(page, "Download this folder as ZIP"));
    await stage.cluster("kill", "node-1");
    way.holdAt = Infinity;
    way.cut();
    assert.ok(await broken.failure());
  }),
);

test(
  "a dropped folder leaves the page responsive, and failures can be retried",
  onOneNode(async (stage, t) => {
    const folder = join(stage.directory, "dropped");
    for (let index = 0; index < DROPPED; index++) {
      fs.mkdirSync(join(folder, `${index % 2}`), { recursive: true });
      fs.writeFileSync(join(folder, `${index % 2}/${index}`), `${index}`);
    }
    await stage.bucket("docs");
    await stage.request("PATCH", "/v1/buckets/docs", { quota_files: DROPPED - 20 });
    const page = await stage.open({ at: "/files/docs" });
    await see(page, "This bucket is empty");
    await page.evaluate(() => {
      window.longestMs = 0;
      const note = (tasks) =>
        (window.longestMs = Math.max(window.longestMs, ...tasks.getEntries().map((it) => it.duration)));
      new PerformanceObserver(note).observe({ type: "longtask" });
    });
    const session = await page.context().newCDPSession(page);
    const data = { items: [], files: [folder], dragOperationsMask: 1 };
    for (const type of ["dragEnter", "dragOver", "drop"])
      await session.send("Input.dispatchDragEvent", { type, x: 700, y: 400, data });
    await link(page, "Keys").click();
    await see(page, "Your key");
    await page.getByRole("status").getByText("files stored").waitFor(LONG);
    await see(page, "20 files not stored");
    await stage.request("PATCH", "/v1/buckets/docs", { quota_files: null });
    await button(page, "Try again").click();
    await see(page, new RegExp(`^${DROPPED.toLocaleString("en-US")} files stored$`));
    assert.equal((await stage.request("GET", "/v1/buckets/docs")).files, DROPPED);
    assert.equal(await stage.get("docs", "dropped/1/7"), "7");
    t.diagnostic(`the page was busy for at most ${await page.evaluate(() => window.longestMs)} ms at a time`);
  }),
);

test(
  "a huge folder opens with one page, scrolls, and its last file is reachable",
  onOneNode(async (stage, t) => {
    const name = (index) => `${index}`.padStart(7, "0");
    await stage.bucket("docs");
    await stage.put("docs", name(0), "");
    for (let first = 1; first < LISTED; first += 1000) {
      const copy = (_, index) => ({ copy: { from: name(0), to: name(first + index) } });
      const changes = Array.from({ length: Math.min(1000, LISTED - first) }, copy);
      await stage.request("POST", "/v1/buckets/docs/commit", { changes });
    }
    await stage.bucket("few");
    for (let index = 0; index < 10; index++) await stage.put("few", name(index), "");
    const page = await stage.open();
    for (const bucket of ["few", "docs"]) {
      const times = [];
      for (let round = 0; round < 5; round++) {
        const began = performance.now();
        await page.evaluate(async (hash) => {
          location.hash = hash;
          while (!document.querySelector(".rows .name")) await new Promise(requestAnimationFrame);
        }, `/files/${bucket}`);
        times.push(Math.round(performance.now() - began));
        await link(page, "Buckets").click();
        await button(page, "Create bucket").waitFor();
      }
      t.diagnostic(`${bucket} opens in ${times.sort((one, other) => one - other)[2]} ms`);
    }
    let listings = 0;
    page.on("request", (request) => (listings += request.url().includes("?list")));
    await link(page, "docs").click();
    await row(page, name(0)).waitFor();
    assert.equal(listings, 1);

    // Further than the window of rows that the page keeps, and back.
    const scroll = (pixels, isThere) =>
      until(async () => {
        await page.locator(".rows").evaluate((it, by) => it.scrollBy(0, by), pixels);
        const names = (await page.locator(".rows .name").allTextContents()).map(Number);
        assert.ok(names.length < 100 && names.every((it, index) => it === names[0] + index));
        return isThere(names);
      }, 180);
    await scroll(20_000, (names) => names.at(-1) >= 5999);
    await scroll(-20_000, (names) => names[0] === 0);
    await page.getByLabel("Go to name").fill(name(LISTED - 1));
    await row(page, name(LISTED - 1)).click();
    await see(page, "The file is empty");
  }),
);
