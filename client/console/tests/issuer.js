// An issuer of OpenID Connect tokens on this machine: the code flow with PKCE, for one client.

import { createHash, generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

export const CLIENT = { id: "cairn", secret: "the secret of the client" };

const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

/** Whoever comes to it is taken for `issuer.person`, an object of claims. */
export async function startIssuer(stage) {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const [issuer, codes] = [{}, new Map()];
  const token = (claims) => {
    const now = Math.floor(Date.now() / 1000);
    const payload = { iss: issuer.url, aud: CLIENT.id, iat: now, exp: now + 600, ...claims };
    const signed = `${encode({ alg: "RS256", kid: "1" })}.${encode(payload)}`;
    return `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
  };
  const documents = {
    "/.well-known/openid-configuration": () => ({
      issuer: issuer.url,
      authorization_endpoint: `${issuer.url}/authorize`,
      token_endpoint: `${issuer.url}/token`,
      jwks_uri: `${issuer.url}/keys`,
    }),
    "/keys": () => ({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256", use: "sig" }] }),
    "/token": (form) => {
      const { challenge, claims } = codes.get(form.get("code")) ?? {};
      const proof = createHash("sha256").update(String(form.get("code_verifier")));
      if (proof.digest("base64url") === challenge) return { token_type: "Bearer", id_token: token(claims) };
    },
  };
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, issuer.url);
    if (pathname === "/authorize") {
      const code = randomUUID();
      codes.set(code, {
        challenge: query.get("code_challenge"),
        claims: { ...issuer.person, nonce: query.get("nonce") },
      });
      const Location = `${query.get("redirect_uri")}?${new URLSearchParams({ code, state: query.get("state") })}`;
      return response.writeHead(302, { Location }).end();
    }
    const document = documents[pathname]?.(new URLSearchParams(await text(request)));
    response.writeHead(document ? 200 : 400, { "Content-Type": "application/json" });
    response.end(JSON.stringify(document ?? { error: "invalid_request" }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  stage.cleanups.push(() => server.close().closeAllConnections());
  issuer.url = `http://127.0.0.1:${server.address().port}`;
  stage.foreignOrigins.push(issuer.url);
  return issuer;
}
