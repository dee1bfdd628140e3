// Requests tokens with the built-in fetch. See failover_clients.py for the variables and the output.
import { setTimeout } from "node:timers/promises";

const { AUTHORIZATION, ISSUER, PAUSE_S, TIMEOUT_S } = process.env;

async function requestToken() {
  const response = await fetch(`${ISSUER}/token`, {
    method: "POST",
    headers: { Authorization: AUTHORIZATION },
    body: new URLSearchParams({ grant_type: "client_credentials" }),
    signal: AbortSignal.timeout(TIMEOUT_S * 1000),
  });
  await response.text();
  return response.status === 200 ? "ok" : response.status;
}

for (;;) {
  const start = Date.now() / 1000;
  const result = await requestToken().catch((error) => error.cause?.code ?? error.name);

  console.log(`request ${start} ${Date.now() / 1000} ${result}`);
  await setTimeout(PAUSE_S * 1000);
}
