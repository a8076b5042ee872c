// Every page, in both themes and at two sizes.

import assert from "node:assert/strict";
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { examine, SIZES } from "./examine.js";
import { fillWithSamples } from "./sample.js";
import { button, confirm, dialog, onCluster, onOneNode, see, signIn, until, visit } from "./support.js";

test(
  "no page has a finding of axe-core, in a sick cluster either, whose disk can be replaced",
  onCluster("--nodes 3 --disks 2 --zones 3", async (stage) => {
    const page = await stage.open({ key: null });
    const look = async (name, text) => {
      await see(page, text);
      await examine(stage, page, name);
      if (await dialog(page).count()) await page.keyboard.press("Escape");
    };
    await look("sign-in", "admin.key");
    await signIn(page, stage.admin);
    await look("empty", "Welcome to Cairn");
    await fillWithSamples(stage);
    for (const [name, route, text, opener] of [
      ["files", "/files/design", "Trailer.mov"],
      ["file", "/files/design?file=Notes.md", "team=brand"],
      ["past", "/files/design?at=before-launch", "4 changes since"],
      ["restore", "/files/design?at=before-launch", "to bring back", () => button(page, "Restore this folder")],
      ["history", "/history/design", "before-launch"],
      ["settings", "/settings/design", "Delete bucket"],
      ["policy", "/settings/design", "Start with", () => button(page.getByRole("group", { name: "Policy" }), "Edit")],
      ["missing", "/files/nothing", "There is no bucket nothing"],
      ["buckets", "/buckets", "public files"],
      ["shares", "/shares", "Annual report.pdf"],
      ["keys", "/keys", "nightly backup"],
      ["new-key", "/keys", "At the command line", () => button(page, "Create key")],
      ["cluster", "/cluster", "It survives"],
      ["node", "/cluster", "If this node were lost", () => page.getByRole("button", { name: /^node-2/ })],
    ]) {
      await visit(page, route);
      await opener?.().click();
      await look(name, text);
    }

    const disk = join(stage.directory, "cluster/node-2/disk-2");
    await stage.cluster("kill", "node-2");
    renameSync(disk, `${disk}-gone`);
    await stage.cluster("start", "node-2");
    await stage.cluster("kill", "node-3");
    await see(page, "2 of 3");
    await see(page, "files may be unreadable");
    await look("sick", "1 failed");
    await page.getByRole("button", { name: /^disk-2.*failed/ }).click();
    await see(dialog(page), "Disk disk-2 of node-2");
    await look("failed-disk", "It has failed");

    await see(page.getByRole("heading", { level: 2 }), "node-3 does not answer, and disk disk-2 of node-2 has failed");
    await stage.cluster("start", "node-3");
    mkdirSync(disk, { recursive: true });
    await page.getByRole("button", { name: /^disk-2.*failed/ }).click();
    await button(page, "Replace or reconnect it").click();
    await page.getByLabel("Directory").fill(disk);
    await page.getByLabel("Force it").check();
    await confirm(page, "Add disk");
    await see(page, /^6 disks$/);
  }),
);

test(
  "a file is stored, shared, deleted and brought back by keyboard",
  onOneNode(async (stage) => {
    const page = await stage.open({ key: null, viewport: SIZES.narrow });
    const { keyboard } = page;
    const reach = (name) =>
      until(async () => {
        for (let presses = 0; presses < 40; presses++) {
          const focused = await page.evaluate(() => {
            const it = document.activeElement;
            return it.matches("a, button, input") && (it.ariaLabel ?? (it.labels?.[0] ?? it).textContent).trim();
          });
          if (focused && (name.test?.(focused) ?? focused === name)) return true;
          await keyboard.press("Tab");
        }
      });
    const press = async (...names) => {
      for (const name of names) await reach(name).then(() => keyboard.press("Enter"));
    };
    await reach("Access key");
    await keyboard.type(`${stage.access}\t${stage.secret}\n`);
    await press("Create a bucket");
    await reach(/^Name/);
    await keyboard.type("first\n");
    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), press("Upload to first")]);
    await chooser.setFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("one") });
    await press("a.txt", "Share", "Create link", "Close", "Delete");
    await see(page, "can be undone");
    await press("Delete", "Undo", "Restore");
    await see(page, "1 file restored");
    assert.equal(await stage.get("first", "a.txt"), "one");
  }),
);
