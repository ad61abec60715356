/** A refused client certificate is named as the cause on every transport. */
import { deepEqual } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { RemoteOptionsInput } from "../../../../src/config/index.ts";
import { issue, saved } from "../../transports/x509.ts";
import { start, until } from "../peers.ts";

const identity = () => saved(issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"] }));
const OWN = identity();
const TRUSTING = { caFile: OWN.certFile, timeout: 120_000 };
const VERIFYING = { ...OWN, ...TRUSTING, verify: true };

async function errorOf(t: TestContext, remote: RemoteOptionsInput): Promise<string[]> {
  const { server } = await start(t, { leafnodes: { remotes: [remote] } });
  const error = await until("the error", () => server.remotes.list()[0]?.health?.error ?? null);
  await server.stop();
  return [error.code, error.text];
}

for (const transport of ["tls", "handshake_first", "wss"]) {
  test(`a leaf node reports that its hub wants another certificate (${transport})`, async (t) => {
    const handshakeFirst = transport === "handshake_first";
    const { server: hub } = await start(t, {
      leafnodes: { port: -1, tls: { ...VERIFYING, handshakeFirst } },
      websocket: { port: -1, tls: VERIFYING },
    });
    const url = transport === "wss" ? hub.websocketUrl : hub.leafUrl;
    const tls = { ...TRUSTING, handshakeFirst };
    deepEqual(await errorOf(t, { url, tls }), [
      "authentication",
      "the hub requires a client certificate",
    ]);
    // A Frond hub closes the connection without an alert here.
    const [, text] = await errorOf(t, { url, tls: { ...tls, ...identity() } });
    deepEqual(text, "the hub may have rejected this server's certificate");
  });
}

test("a leaf node reports the alert of an HTTPS proxy", async (t) => {
  const { server } = await start(t, { websocket: { port: -1, tls: VERIFYING } });
  const proxy = { url: server.websocketUrl.replace("wss", "https"), tls: TRUSTING };
  deepEqual(await errorOf(t, { url: "ws://127.0.0.1:1", proxy }), [
    "authentication",
    "the proxy requires a valid client certificate",
  ]);
});
