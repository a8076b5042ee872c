// Who gets in, what they can do, and when that ends.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import test from "node:test";
import * as support from "./support.js";

const { button, confirm, fetchText, link, onCluster, onOneNode, row, see, share, until, upload, visit } = support;

const cookieOf = async (page) => (await page.context().cookies()).map((it) => `${it.name}=${it.value}`).join("; ");
const statusWith = async (api, Cookie) =>
  (await fetch(`${api}/v1/identity`, { headers: { Cookie, "X-Signed-In": "1" } })).status;

test(
  "the cookie is worthless after sign-out, and after the removal of its key",
  onOneNode(async (stage) => {
    const key = await stage.key("ann", "*=all");
    const page = await stage.open({ key });
    const first = await cookieOf(page);
    assert.equal(await statusWith(stage.api, first), 200);
    const readable = await page.evaluate(() => [document.cookie, localStorage.length, sessionStorage.length]);
    assert.deepEqual(readable, ["", 0, 0]);
    await button(page, "Sign out").click();
    await support.signIn(page, key);
    assert.equal(await statusWith(stage.api, first), 401);

    const second = await cookieOf(page);
    await stage.cli("admin", "key", "rm", key.access_key);
    await until(async () => (await statusWith(stage.api, second)) === 401);
    await visit(page, "/shares");
    await see(page, "Sign in to Cairn");
  }),
);

test(
  "a sign-in begun at one gateway ends at another, once; without a majority the page says why",
  onCluster("--nodes 3", async (stage) => {
    const [, ticket] = /#(ticket=\w+)/.exec(await stage.cli("console", "--no-browser"));
    const other = (await stage.process("node-2")).api;
    const page = await stage.open({ key: null, base: other, at: ticket });
    await see(page, "Welcome to Cairn");
    assert.doesNotMatch(page.url(), /ticket/);
    assert.equal(await statusWith(stage.api, await cookieOf(page)), 200);
    for (const at of [ticket, ticket.replace(/.$/, (last) => (last === "0" ? "1" : "0"))]) {
      const late = await stage.open({ key: null, at });
      await late.getByRole("alert").waitFor();
      assert.equal(await cookieOf(late), "");
      await late.close();
    }

    for (const name of ["node-1", "node-3"]) await stage.cluster("kill", name);
    const newcomer = await stage.open({ key: null, base: other });
    await see(newcomer, "This gateway cannot serve now");
    await see(newcomer, (await fetchText(`${other}/readyz`)).trim().slice(0, 15));
    await stage.cluster("kill", "node-2");
    await visit(page, "/cluster");
    await see(page, "The server does not answer");
    await stage.cluster("up");
    await see(page, "3 of 3");
    await support.signIn(newcomer, stage.admin);
  }),
);

test(
  "a page on another port of the same host changes nothing and reads nothing",
  onOneNode(async (stage) => {
    await stage.bucket("docs");
    await stage.put("docs", "a.txt", "one");
    const server = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<body>"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    stage.cleanups.push(() => server.close().closeAllConnections());
    // What comes without the cookie's header is asked for a password, and nobody is there to decline.
    const signedIn = await stage.open({ httpCredentials: { username: "unknown", password: "wrong" } });
    const page = await signedIn.context().newPage();
    await page.goto(`http://127.0.0.1:${server.address().port}/`);
    const answered = await page.evaluate(async (api) => {
      const form = new FormData();
      form.set("file", new File(["two"], "b.txt"));
      const headers = { "X-Signed-In": "1" };
      const requests = [
        ["objects/docs/b.txt?signed-in", { method: "POST", mode: "no-cors", body: form }],
        ["buckets/docs/remove?signed-in", { method: "POST", mode: "no-cors", body: '{"prefix": ""}' }],
        ["objects/docs/a.txt", { method: "DELETE", headers }],
        ["objects/docs/a.txt", { headers }],
        ["objects/docs/a.txt?signed-in", {}],
      ];
      const outcomes = requests.map(([path, init]) => fetch(`${api}/v1/${path}`, { credentials: "include", ...init }));
      return (await Promise.allSettled(outcomes)).filter((it) => it.value?.ok).length;
    }, stage.api);
    assert.deepEqual([answered, await stage.keys("docs")], [0, ["a.txt"]]);
    assert.equal((await page.goto(`${stage.endpoint}/docs/a.txt`)).status(), 403);
  }),
);

test(
  "a key for one folder finds it and uploads there, and a refusal never looks empty",
  onOneNode(async (stage) => {
    for (const name of ["home", "secret"]) await stage.bucket(name);
    await stage.put("home", "bob/diary", "one");
    const page = await stage.open({ key: await stage.key("ann", "home/ann/=read,write,list,delete") });
    await link(page, "home").waitFor();
    assert.doesNotMatch(await page.innerText("body"), /secret|Cluster|Create bucket/);
    await link(page, "home").click();
    await upload(page, { "a.txt": "two" });
    await row(page, "a.txt").waitFor();
    assert.deepEqual(await stage.keys("home"), ["ann/a.txt", "bob/diary"]);
    await link(page, "Settings").click();
    await see(page, "may not change the settings");
    assert.equal(await page.getByRole("main").getByRole("button").count(), 0);
    for (const route of ["/files/home?folder=bob/", "/files/home", "/files/secret", "/history/secret", "/cluster"]) {
      await visit(page, route);
      await page.reload();
      await see(page, "You may not see this");
      assert.doesNotMatch(await page.innerText("main"), /empty|diary/);
    }
  }),
);

test(
  "a share survives sign-out and restart, and ends with revocation or with the rights of its owner",
  onOneNode(async (stage) => {
    await stage.bucket("docs");
    for (const name of ["a", "b"]) await stage.put("docs", name, name);
    const key = await stage.key("ann", "docs=read,list");
    const page = await stage.open({ key, at: "/files/docs" });
    const links = [await share(page, button(page, "Share a")), await share(page, button(page, "Share b"))];
    await button(page, "Sign out").click();
    await see(page, "Sign in to Cairn");
    await stage.cluster("kill", "node-1");
    await stage.cluster("start", "node-1");
    assert.deepEqual(await Promise.all(links.map(fetchText)), ["a", "b"]);

    await support.signIn(page, key);
    await link(page, "Shares").click();
    await button(page.getByRole("row", { name: "docs/a" }), "Revoke").click();
    await confirm(page, "Revoke");
    assert.deepEqual([(await fetch(links[0])).status, await fetchText(links[1])], [404, "b"]);
    const denial = { Effect: "Deny", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::docs/*" };
    const policy = JSON.stringify({ Version: "2012-10-17", Statement: [denial] });
    await stage.request("PUT", "/v1/buckets/docs/policy", { policy });
    await until(async () => (await fetch(links[1])).status === 404);
  }),
);
