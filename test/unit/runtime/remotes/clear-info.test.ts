/** The network can change what a hub sends before TLS, so those bytes must add no address and no message. */
import { deepEqual, fail } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { start } from "../../server/peers.ts";
import { infoLine, infoProxy } from "../../../support/info-proxy.ts";
import { PATIENT } from "../../../support/until.ts";
import { issue, saved } from "../../transports/x509.ts";

const ADVERTISED = "127.0.0.1:1";
const FORGED = { client_id: 1, leafnode_urls: ["localhost:2"], compression: "off" };
const MESSAGE = "LMSG open 1\r\nx\r\n";

/** Makes one attempt. The proxy merges `changes` into the first INFO, and sends `before` and `after` around it. */
async function attempt(
  t: TestContext,
  { password = "right", advertises = true, wantsTls = true, changes = {}, before = "", after = "" },
) {
  const issuer = issue({ subject: "/CN=ca" });
  const certificate = issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer });
  const { server: hub } = await start(t, {
    leafnodes: {
      port: -1,
      ...(advertises ? { advertise: ADVERTISED } : { noAdvertise: true }),
      tls: { ...saved(certificate), ...PATIENT },
      authorization: { user: "pump", password: "right", ...PATIENT },
    },
  });
  const change = (info: object) => before + infoLine({ ...info, ...FORGED, ...changes }) + after;
  const proxy = await infoProxy(t, hub.leafUrl, change);
  const { server: device } = await start(t, { leafnodes: { reconnect: "1h" } });
  let messages = 0;
  device.subscribe("open", () => void messages++);
  const events = device.events({ failures: true });
  device.remotes.add({
    url: `nats://pump:${password}@${proxy}`,
    firstInfoTimeout: "1m",
    ...(wantsTls && { tls: { caFile: saved(issuer).certFile, ...PATIENT } }),
  });
  for await (const event of events) {
    if (event.type !== "link.up" && event.type !== "link.failed") continue;
    const outcome = event.type === "link.up" ? "up" : event.error.code;
    const learned = device.remotes.list()[0]?.urls.filter((url) => url !== proxy);
    await device.stop();
    return { outcome, learned, messages };
  }
  return fail("the attempt has no outcome");
}

for (const [name, options, outcome, learned] of [
  ["an accepted login", {}, "up", [ADVERTISED]],
  ["a refused login", { password: "wrong" }, "authentication", []],
  [
    "a refused login with compression",
    { password: "wrong", changes: { compression: "s2_auto" } },
    "authentication",
    [ADVERTISED],
  ],
  ["a hub that advertises nothing", { advertises: false }, "up", []],
  [
    "an INFO that announces no second one",
    { advertises: false, changes: { info_on_connect: false } },
    "up",
    [],
  ],
] as const) {
  test(`a remote learns addresses only inside TLS: ${name}`, async (t) => {
    deepEqual(await attempt(t, options), { outcome, learned, messages: 0 });
  });
}

const REGISTERS_AT_ONCE = { changes: { info_on_connect: false }, advertises: false };

for (const [name, options] of Object.entries({
  "a second INFO": { after: infoLine(FORGED) },
  "a second INFO, if only the hub asks for TLS": { after: infoLine(FORGED), wantsTls: false },
  "a second INFO after a long input": { after: "-ERR x\n".repeat(8000) + infoLine(FORGED) },
  "a message before the INFO": { before: MESSAGE },
  "a message after the INFO": { after: MESSAGE },
  "an unfinished message": { after: "LMSG open 900\r\nx" },
  "an unfinished PONG": { after: "PONG" },
})) {
  test(`a remote refuses clear text before TLS: ${name}`, async (t) => {
    const { outcome, ...effects } = await attempt(t, { ...REGISTERS_AT_ONCE, ...options });
    deepEqual([outcome === "up", effects], [false, { learned: [], messages: 0 }]);
  });
}
