// node issuer.mjs PORT REDIRECT_URI SECRET: an issuer at which any name signs in with any password, and is in the group "staff".
import Provider from "oidc-provider";

const [port, redirect, secret] = process.argv.slice(2);
const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [{ client_id: "cairn", client_secret: secret, redirect_uris: [redirect] }],
  claims: { profile: ["preferred_username"], groups: ["groups"] },
  pkce: { required: () => true },
  findAccount: (_, name) => ({ accountId: name, claims: () => ({ sub: name, preferred_username: name, groups: ["staff"] }) }),
});
provider.listen(Number(port), "127.0.0.1");
