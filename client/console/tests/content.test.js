// What users have stored, and what they have named it, stays data.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { gzipSync } from "node:zlib";
import * as support from "./support.js";

const { button, confirm, details, download, fetchText, link, onOneNode, row, see, share, visit } = support;

test(
  "stored pages and scripts run nothing, and markup stays text",
  onOneNode(async (stage) => {
    const markup = "<img src=x onerror=alert(1)>";
    const files = {
      "a.html": [markup, "text/html"],
      "a.svg": ['<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)"/>', "image/svg+xml"],
      "a.js": ["alert(1)", "text/javascript"],
      "a.pdf": [markup, "application/pdf"],
      [markup]: [markup, "text/plain"],
    };
    await stage.bucket("docs");
    for (const [key, [content, type]] of Object.entries(files)) await stage.put("docs", key, content, type);
    await stage.request("PUT", "/v1/buckets/docs/file-tags?key=a.js", { tags: { note: markup } });
    const page = await stage.open({ at: "/files/docs" });
    const tab = await page.context().newPage();
    tab.on("dialog", (dialog) => stage.faults.push(`${tab.url()} ran`) && dialog.dismiss());
    for (const [key, [content]] of Object.entries(files)) {
      await row(page, key).click();
      await see(details(page).getByRole("heading"), key);
      assert.equal(await page.getByRole("region", { name: "Content" }).textContent(), content);
      if (key === "a.js") await see(details(page), `note=${markup}`);
      const address = `${stage.api}/v1/objects/docs/${encodeURIComponent(key)}?signed-in`;
      await tab.goto(address).catch((error) => assert.match(error.message, /Download is starting|ERR_ABORTED/));
    }
    await visit(page, `/files/docs?at=${encodeURIComponent(markup)}`);
    await page.getByRole("alert").waitFor();
    assert.equal(await page.locator("img").count(), 0);

    // Even markup that got into the page could not load a stored script.
    assert.deepEqual(stage.faults, []);
    const outcome = await page.evaluate(
      (src) =>
        new Promise((resolve) => {
          const [onload, onerror] = [() => resolve("ran"), () => resolve("refused")];
          document.body.append(Object.assign(document.createElement("script"), { src, onload, onerror }));
        }),
      `${stage.api}/v1/objects/docs/a.js?signed-in`,
    );
    assert.equal(outcome, "refused");
    stage.faults = stage.faults.filter((fault) => !fault.includes("Content Security"));
  }),
);

test(
  "files of any name can be listed, downloaded, shared and deleted",
  onOneNode(async (stage) => {
    await stage.bucket("docs");
    const page = await stage.open();
    for (const key of ["..", "a/../b", "a//b", "100% + 5%2F#1?x=y&z", "two\nlines", "🪨 /ü"]) {
      await stage.put("docs", key, key);
      await visit(page, "/files/docs");
      await page.reload();
      for (const name of key.split("/")) {
        const shown = name.replace("\n", "\u240a");
        await (name ? row(page, shown) : link(page.getByRole("table"), "no name")).click();
      }
      const saved = await download(page, link(details(page), "Download"));
      assert.equal(readFileSync(await saved.path(), "utf8"), key);
      assert.equal(await fetchText(await share(page, button(details(page), "Share"))), key);
      await button(details(page), "Delete").click();
      await confirm(page, "Delete");
      assert.deepEqual(await stage.keys("docs"), []);
    }
  }),
);

test(
  "a download has the stored bytes and name, and a picture without a type has a preview",
  onOneNode(async (stage) => {
    const packed = gzipSync("one");
    await stage.bucket("docs");
    await stage.file("PUT", "docs", "packed", packed, { "Content-Type": "text/plain", "Content-Encoding": "gzip" });
    const page = await stage.open({ at: "/files/docs?file=packed" });
    await see(details(page), "No preview");
    const saved = await download(page, link(details(page), "Download"));
    assert.deepEqual([saved.suggestedFilename(), readFileSync(await saved.path())], ["packed", packed]);

    await stage.put("docs", "a.png", await page.screenshot(), "binary/octet-stream");
    await visit(page, "/files/docs?file=a.png");
    await support.until(() => page.getByAltText("Preview").evaluate((image) => image.naturalWidth));
  }),
);
