// Behind proxies that Cairn knows nothing of: on another port, below a path.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { truncateSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import test from "node:test";
import { button, details, fetchText, onOneNode, see, share, until, upload } from "./support.js";

const nginx = (limit) => (port, api, directory) => [
  ["nginx", "-e", "stderr", "-c"],
  `daemon off; master_process off; pid ${directory}/pid; events {}
   http {
     access_log off;
     ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path ${directory};`).join(" ")}
     server { listen 127.0.0.1:${port}; location /store/ { proxy_pass ${api}/; client_max_body_size ${limit}; } }
   }`,
];

const caddy = (port, api) => [
  ["caddy", "run", "--adapter", "caddyfile", "--config"],
  `{\nadmin off\n}\nhttp://127.0.0.1:${port} {\nbind 127.0.0.1\nhandle_path /store/* {\nreverse_proxy ${api}\n}\n}\n`,
];

/** Gives the address of the API behind the proxy. */
async function start(stage, proxy) {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");
  const [[program, ...args], settings] = proxy(port, stage.api, stage.directory);
  const file = join(stage.directory, "proxy");
  writeFileSync(file, settings);
  const child = spawn(program, [...args, file], {
    stdio: "ignore",
    env: { PATH: process.env.PATH, HOME: stage.directory },
  });
  const ended = once(child, "exit");
  stage.cleanups.push(() => child.kill("SIGKILL") && ended);
  const base = `http://127.0.0.1:${port}/store`;
  await until(async () => (await fetch(`${base}/readyz`)).ok);
  await stage.bucket("docs");
  return base;
}

for (const [name, proxy] of Object.entries({ nginx: nginx(0), Caddy: caddy })) {
  test(
    `sign-in, deep links, reload, uploads and shares work behind ${name}`,
    onOneNode(async (stage) => {
      const base = await start(stage, proxy);
      await stage.put("docs", "f/a b", "one");
      await see(await stage.open({ base }), "docs");
      const page = await stage.open({ base, at: "/files/docs?folder=f/&file=f/a+b" });
      await page.reload();
      assert.equal(await fetchText(await share(page, button(details(page), "Share"))), "one");
      const large = join(stage.directory, "large");
      writeFileSync(large, "");
      truncateSync(large, 33 << 20);
      await upload(page, [large]);
      await see(page, "1 file stored");
      assert.equal((await stage.get("docs", "f/large")).length, 33 << 20);
    }),
  );
}

test(
  "the 413 of a proxy is explained",
  onOneNode(async (stage) => {
    const page = await stage.open({ base: await start(stage, nginx("1m")), at: "/files/docs" });
    await upload(page, { large: Buffer.alloc(2 << 20) });
    await see(page, "client_max_body_size");
    await see(page, "1 file not stored");
  }),
);
