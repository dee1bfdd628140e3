// The other server of `node/e2e/compare-oidc-provider`: oidc-provider with one app, and with its data in memory. `node/e2e/compare-oidc-provider` copies this file
// beside the package, and hands over the port, the certificate and the app.
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import Provider from "oidc-provider";

const { port, cert, key, app } = JSON.parse(process.argv[2]);
const entries = new Map(), sessions = new Map();

/** Keeps everything, and looks nothing through. The package's own adapter gets slower with each token of a person. */
class Adapter {
  constructor(model) { this.model = model; }
  async find(id) { return entries.get(this.model + id); }
  async findByUid(uid) { return this.find(sessions.get(uid)); }
  async consume(id) { entries.get(this.model + id).consumed = Math.floor(Date.now() / 1000); }
  async destroy(id) { entries.delete(this.model + id); }
  async upsert(id, entry) {
    entries.set(this.model + id, entry);
    if (this.model === "Session") sessions.set(entry.uid, id);
  }
}

const signing = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ format: "jwk" });
const provider = new Provider(`https://127.0.0.1:${port}`, {
  adapter: Adapter,
  clients: [{ ...app, grant_types: ["authorization_code", "refresh_token"], id_token_signed_response_alg: "ES256" }],
  cookies: { keys: [randomBytes(32).toString("hex")] },
  // The app can refresh its tokens while the person is signed in, as it can with Symbolon.
  issueRefreshToken: () => true,
  jwks: { keys: [{ ...signing, alg: "ES256", use: "sig" }] },
});
createServer({ cert: readFileSync(cert), key: readFileSync(key) }, provider.callback()).listen(port, "127.0.0.1");
