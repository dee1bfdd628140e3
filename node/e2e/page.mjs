// What a browser does around the module session.js of docs/integrate/native-apps.md. `node/e2e/clients` copies this file beside it, and
// tells to which address the person came back.
import { createInterface } from "node:readline";

// A browser lets a page send and read only what the server allows to pages of others.
const send = fetch, origin = "https://app.example";
const simple = ["accept", "content-type", "content-length", "user-agent"];
globalThis.fetch = async (url, options) => {
  const asked = await send(url, { method: "OPTIONS", headers: { origin } });
  const allowed = (asked.headers.get("access-control-allow-headers") ?? "").split(", ");
  const headers = Object.fromEntries(new Headers(options.headers));
  const refused = Object.keys(headers).filter((name) => ![...simple, ...allowed].includes(name));
  if (!asked.ok || refused.length) throw new Error(`pages may not send ${refused} to ${url}: ${asked.status}`);
  const response = await send(url, { ...options, headers: { ...headers, origin } });
  if (response.headers.get("access-control-allow-origin") !== "*") throw new Error(`pages may not read ${url}`);
  return response;
};

globalThis.open = (url) => console.log(`Open ${url}`);
createInterface({ input: process.stdin }).on("line", (url) => new BroadcastChannel("signed-in").postMessage(url));

const session = await import("./session.js");
await session.signIn();
console.log(`Hello ${(await session.whoIsIt()).preferred_username}`);
await session.refresh();
if ((await session.whoIsIt()).preferred_username) console.log("Refreshed");
await session.signOut();
// The news needs some milliseconds to the next node.
for (let tries = 0; tries < 50 && await session.whoIsIt().catch(() => null); tries++) {
  await new Promise((next) => setTimeout(next, 20));
}
await session.whoIsIt().then(() => console.log("Still there"), () => console.log("Signed out"));
process.exit();
