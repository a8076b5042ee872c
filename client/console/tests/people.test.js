// Identities: managing them, and what their people see. The steps share one cluster, and build on each other.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import test from "node:test";
import { examine } from "./examine.js";
import { CLIENT, startIssuer } from "./issuer.js";
import * as support from "./support.js";

const { button, confirm, copyable, dialog, isShort, link, onOneNode, row, see, until, upload, visit } = support;

const MARKUP = '<img src=x onerror="alert(1)">';

/** Fills in the fields of the dialog, by their labels. */
async function type(page, fields) {
  for (const [label, text] of Object.entries(fields)) await dialog(page).getByLabel(label, { exact: true }).fill(text);
}

const fill = (page, opener, fields = {}) =>
  button(page, opener)
    .click()
    .then(() => type(page, fields));

async function submit(page, opener, fields, verb = opener) {
  await fill(page, opener, fields);
  await confirm(page, verb);
}

/** Presses the button that makes a key, and takes that from the dialog. */
async function takeKey(page) {
  await button(dialog(page), "Create key").click();
  const key = { access_key: await copyable(page, "Access key"), secret_key: await copyable(page, "Secret") };
  await confirm(page, "Close");
  return key;
}

test(
  "identities",
  onOneNode(async (stage, t) => {
    await stage.bucket("home");
    await stage.put("home", "anna/diary", "one");
    const [page, issuer] = await Promise.all([stage.open(), startIssuer(stage)]);
    const look = (name, at = page) => examine(stage, at, name, isShort);
    const entity = (path) => stage.request("GET", `/v1/${path}`);
    const statusOf = async ({ access_key, secret_key }) => {
      const headers = { Authorization: `Basic ${btoa(`${access_key}:${secret_key}`)}` };
      return (await fetch(`${stage.api}/v1/identity`, { headers })).status;
    };
    let key;

    await t.test("a policy is refused at its line, and given to a group", async () => {
      await link(page, "Identities").click();
      await link(page, "Policies").click();
      await see(page.getByRole("row", { name: "ManageOwnKeys" }), "built in");
      await fill(page, "Create policy", { Name: "homes", Description: MARKUP });
      await button(page, "A folder for each user").click();
      const editor = page.getByLabel("Policy", { exact: true });
      const text = await editor.inputValue();
      await editor.fill(text.replace("Allow", "Permit"));
      assert.equal(await page.locator(".faulty").textContent(), "5");
      await look("policy-fault");
      await editor.fill(text);
      await confirm(page, "Create policy");
      await see(page, "home/${aws:username}/*");
      await see(page, MARKUP);
      await link(page, "Groups").click();
      await submit(page, "Create group", { Name: "staff" });
      await submit(page, "Attach a policy", { Policy: "homes" }, "Attach");
      await link(page, "homes").click();
      await see(page.getByRole("row", { name: "staff" }), "group");
      await look("policy");
    });

    await t.test("a sign-in through an issuer ends in the user's own folder, and nowhere else", async () => {
      await link(page, "Providers").click();
      const settings = { Issuer: issuer.url, "Client id": CLIENT.id, "Client secret": CLIENT.secret };
      await fill(page, "Create provider", { Name: "corp", Description: MARKUP, ...settings, Rules: "dev=staff" });
      assert.doesNotMatch(await copyable(page, "At the command line"), new RegExp(CLIENT.secret));
      await look("new-provider");
      await confirm(page, "Create provider");
      await see(page, `${stage.api}/v1/sign-in/callback`);
      await look("provider");

      const ann = await stage.open({ key: null });
      issuer.person = { sub: "1", preferred_username: "ann", groups: ["guests"] };
      await link(ann, `Sign in with ${MARKUP}`).click();
      await see(ann, "The sign-in failed");
      assert.doesNotMatch(ann.url(), /error/);
      await look("sign-in-providers", ann);
      issuer.person.groups.push("dev");
      await link(ann, `Sign in with ${MARKUP}`).click();
      await see(ann, "This folder is empty");
      await upload(ann, { "a.txt": "two" });
      await row(ann, "a.txt").waitFor();
      assert.deepEqual(await stage.keys("home"), ["ann/a.txt", "anna/diary"]);
      assert.doesNotMatch(await ann.innerText("body"), /Identities|Cluster/);
      await link(ann, "Buckets").click();
      await link(ann, "home").click();
      await row(ann, "a.txt").waitFor();
      await link(ann, "Keys").click();
      await see(ann, "You may not see the keys of ann");
      for (const route of ["/files/home?folder=anna/", "/files/home", "/users", "/audit"]) {
        await visit(ann, route);
        await ann.reload();
        await see(ann, "You may not see this");
      }

      await submit(page, "Disable");
      await visit(page, "/users?name=ann");
      await see(page, /Its keys do not work: .*provider/);
      // For the second in which the gateway remembers the key, the masters' refusal is a 403.
      const ask = () => ann.request.get(`${stage.api}/v1/identity`, { headers: { "X-Signed-In": "1" } });
      await until(async () => (await ask()).status() === 401);
      await visit(ann, "/shares");
      await see(ann, "Sign in to Cairn");
      await ann.goto("about:blank");
      await ann.goto(`${stage.api}/console/#sign-in-error=${encodeURIComponent(MARKUP)}`);
      await see(ann, `The sign-in failed: “${MARKUP}”`);
      await ann.close();
    });

    await t.test("a user without rights is told so, and with a policy rotates its own key", async () => {
      await link(page, "Users").click();
      await submit(page, "Create user", { Name: "zoë" });
      await fill(page, "New key", { Name: MARKUP });
      const first = await takeKey(page);
      const zoe = await stage.open({ key: first });
      await see(zoe, "You have no access to files yet");
      assert.equal(await zoe.getByRole("alert").count(), 0);
      await look("no-rights", zoe);

      await submit(page, "Attach a policy", { Policy: "ManageOwnKeys" }, "Attach");
      await link(zoe, "Keys").click();
      await fill(zoe, `Rotate ${MARKUP}`, { Name: "second" });
      key = await takeKey(zoe);
      await look("own-keys", zoe);
      await zoe.close();
      await link(page, "Keys").click();
      await submit(page, `Disable ${MARKUP}`, {}, "Disable key");
      await see(page.getByRole("row", { name: first.access_key }), "disabled");
      assert.notEqual(await statusOf(first), 200);
      await until(async () => (await statusOf(first)) === 401);
      assert.equal(await statusOf(key), 200);
      await link(page.getByRole("row", { name: first.access_key }), "zoë").click();
    });

    await t.test("a request is explained, and the command of a dialog does what the dialog does", async () => {
      await fill(page, "Add to a group", { Group: "staff" });
      const words = (await copyable(page, "At the command line")).replaceAll("'", "").split(" ");
      await stage.cli(...words.slice(1));
      assert.deepEqual((await entity("users/zoë")).groups, ["staff"]);
      await confirm(page, "Add");
      await link(page, "staff").waitFor();
      await look("user");
      await link(page, "Explain a request").click();
      for (const [resource, answer] of [
        ["home/anna/diary", "Refused."],
        ["home/zoë/a", "Allowed."],
      ]) {
        await page.getByLabel("Resource").fill(resource);
        await button(page, "Explain").click();
        await see(page, answer);
      }
      await see(page.getByRole("row", { name: "homes" }), "Allow");
      await look("explain");
    });

    await t.test("a role gets a trust policy and an inline policy", async () => {
      await link(page, "Roles").click();
      await fill(page, "Create role", { Name: "backup" });
      await button(page, "A user").click();
      const editor = page.getByLabel("Policy", { exact: true });
      await editor.fill((await editor.inputValue()).replace("NAME", "zoë"));
      await confirm(page, "Create role");
      await fill(page, "Write an inline policy", { Name: "__proto__" });
      await button(page, "Read a bucket").click();
      await confirm(page, "Save");
      const role = await entity("roles/backup");
      assert.match(role.trust, /user\/zoë/);
      assert.deepEqual(Object.keys(role.inline_policies), ["__proto__"]);
    });

    await t.test("lists have pages, a user is stopped and deleted in one step each, and the log has it", async () => {
      const names = Array.from({ length: 100 }, (_, index) => `user-${index}`);
      await Promise.all(names.map((name) => stage.request("POST", "/v1/users", { name })));
      await link(page, "Users").click();
      await button(page, "Next page").click();
      await link(page, "zoë").waitFor();
      await look("users");
      await page.getByLabel("Open by name").fill("zoë");
      await page.keyboard.press("Enter");
      await submit(page, "Disable");
      await until(async () => (await statusOf(key)) === 401);
      await submit(page, "Delete", {}, "Delete user");
      await see(page, "The user zoë was deleted");
      assert.deepEqual(
        (await entity("groups/staff/members")).entities.map(({ name }) => name),
        ["ann"],
      );
      await link(page, "Audit log").click();
      await see(page, "user-99");
      await page.getByLabel("Search").fill("zoë");
      await page.keyboard.press("Enter");
      await page.getByText("user-99").waitFor({ state: "detached" });
      await see(page.getByRole("row").nth(1), "DeleteUser");
      await look("audit-log");
    });

    if (isShort) return;

    await t.test("another account has its own identities, which a user with a policy manages", async () => {
      const { tenant } = await stage.request("POST", "/v1/admin/accounts", { name: "research" });
      await visit(page, "/users");
      await page.reload();
      await page.getByLabel("Account").selectOption("research");
      await see(page, "There are no users yet");
      await submit(page, "Create user", { Name: "lead" });
      await submit(page, "Attach a policy", { Policy: "IAMFullAccess" }, "Attach");
      await submit(page, "Edit", { Description: "Leads" }, "Save");
      await fill(page, "New key");
      const lead = await stage.open({ key: await takeKey(page) });
      await look("account");
      await link(lead, "Identities").click();
      await see(lead.getByRole("row", { name: "lead" }), "Leads");
      assert.doesNotMatch(await lead.innerText("main"), /user-0|Audit log|Account/);
      await link(lead, "Groups").click();
      await submit(lead, "Create group", { Name: "lab" });
      await submit(lead, "Add a member", { User: "lead" }, "Add");
      assert.deepEqual((await entity(`users/lead?account=${tenant}`)).groups, ["lab"]);
      await submit(lead, "Remove lead", {}, "Remove");
      await see(lead, "It has no members");
      await lead.close();
    });

    await t.test(
      "a directory is offered with a name and a password, and keeps its secret when it is edited",
      async () => {
        let connections = 0;
        const directory = createServer((socket) => socket.destroy()).on("connection", () => connections++);
        await once(directory.listen(0, "127.0.0.1"), "listening");
        stage.cleanups.push(() => directory.close());
        await visit(page, "/providers");
        await fill(page, "Create provider", { Name: "office" });
        await page.getByLabel("Protocol").selectOption("ldap");
        await type(page, {
          Address: `ldap://127.0.0.1:${directory.address().port}`,
          "Bind DN": "cn=cairn,dc=example",
          "User base": "dc=example",
          "Group base": "dc=example",
          "Password of the bind DN": "bind",
          Rules: "staff",
        });
        await button(dialog(page), "Create provider").click();
        await see(page, "“staff” is no rule");
        await type(page, { Rules: "cn=a:b,dc=example=staff" });
        await confirm(page, "Create provider");
        await submit(page, "Edit", { Description: "The office" }, "Save");
        const { settings, has_secret } = await entity("providers/office");
        assert.deepEqual(
          [settings.rules, has_secret],
          [[{ claim: "groups", value: "cn=a:b,dc=example", group: "staff" }], true],
        );

        const bob = await stage.open({ key: null });
        await bob.getByLabel("User name").fill("bob");
        await bob.getByLabel("Password").fill("his own");
        await button(bob, "Sign in").click();
        await bob.getByRole("alert").waitFor();
        assert.ok(connections > 0);
        await look("sign-in-directory", bob);
        await bob.getByLabel("Sign in with").selectOption("An access key");
        await support.signIn(bob, stage.admin);
      },
    );
  }),
);
