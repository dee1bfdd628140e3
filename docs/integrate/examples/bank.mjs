// An app that follows the FAPI 2.0 Security Profile: it authenticates with a private key instead of a secret, pushes its
// authorization requests, and receives sender-constrained tokens.
// npm install openid-client
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline/promises";
import * as oidc from "openid-client";

const jwk = JSON.parse(readFileSync("key.json"));
const key = await crypto.subtle.importKey("jwk", jwk, { name: "ECDSA", namedCurve: "P-256" }, false, ["sign"]);
const issuer = new URL(process.env.ISSUER);
const symbolon = await oidc.discovery(issuer, process.env.CLIENT_ID, undefined, oidc.PrivateKeyJwt(key));
const DPoP = oidc.getDPoPHandle(symbolon, await oidc.randomDPoPKeyPair("ES256"));

const pkceCodeVerifier = oidc.randomPKCECodeVerifier();
const expectedNonce = oidc.randomNonce(), expectedState = oidc.randomState();
const query = {
  redirect_uri: process.env.BACK, scope: "openid profile", state: expectedState, nonce: expectedNonce,
  code_challenge: await oidc.calculatePKCECodeChallenge(pkceCodeVerifier), code_challenge_method: "S256",
};
const url = await oidc.buildAuthorizationUrlWithPAR(symbolon, query, { DPoP });

const terminal = createInterface({ input: process.stdin, output: process.stdout });
const back = new URL(await terminal.question(`Open ${url}\nand paste the URL that you were redirected to: `));
terminal.close();

const checks = { pkceCodeVerifier, expectedNonce, expectedState };
const tokens = await oidc.authorizationCodeGrant(symbolon, back, checks, undefined, { DPoP });
const person = await oidc.fetchUserInfo(symbolon, tokens.access_token, tokens.claims().sub, { DPoP });
console.log(`Hello ${person.preferred_username}`);

const fresh = await oidc.refreshTokenGrant(symbolon, tokens.refresh_token, undefined, { DPoP });
console.log("Refreshed");
await oidc.tokenRevocation(symbolon, fresh.refresh_token ?? tokens.refresh_token);
console.log("Signed out");
