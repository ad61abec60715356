/** The network can change the INFO that a hub sends before TLS, so its addresses must not receive a login. */
import { deepEqual } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test, type TestContext } from "node:test";
import { start } from "../../server/peers.ts";
import { PATIENT } from "../../support/until.ts";
import { issue, saved } from "../../transports/x509.ts";

const [ADVERTISED, FORGED] = ["127.0.0.1:1", "localhost:2"];

/** Resolves with the address of a proxy that merges `changes` into the first INFO. */
async function changingProxy(t: TestContext, hubUrl: string, changes: object): Promise<string> {
  const proxy = createServer((leaf) => {
    const hub = connect(Number(new URL(hubUrl).port), "127.0.0.1");
    pipeline(leaf, hub, () => {});
    hub.once("data", (line) => {
      const info = { ...JSON.parse(String(line).slice("INFO ".length)), ...changes };
      leaf.write(`INFO ${JSON.stringify(info)}\r\n`);
      pipeline(hub, leaf, () => {});
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

const CASES = [
  { name: "a refused login", password: "wrong", learned: [] },
  { name: "a hub that advertises nothing", hub: { noAdvertise: true }, learned: [] },
  {
    name: "an INFO that announces no second one",
    hub: { noAdvertise: true },
    changes: { info_on_connect: false },
    learned: [],
  },
  { name: "an accepted login", learned: [ADVERTISED] },
  {
    name: "a refused login with compression",
    password: "wrong",
    changes: { compression: "s2_auto" },
    learned: [ADVERTISED],
  },
];

for (const { name, password = "right", hub, changes, learned } of CASES) {
  test(`a remote learns addresses only inside TLS: ${name}`, async (t) => {
    const issuer = issue({ subject: "/CN=ca" });
    const certificate = issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer });
    const { server } = await start(t, {
      leafnodes: {
        port: -1,
        ...(hub ?? { advertise: ADVERTISED }),
        tls: { ...saved(certificate), ...PATIENT },
        authorization: { user: "pump", password: "right", ...PATIENT },
      },
    });
    const forged = { leafnode_urls: [FORGED], compression: "off", ...changes };
    const proxy = await changingProxy(t, server.leafUrl, forged);
    // The long pause prevents a second attempt.
    const { server: device } = await start(t, { leafnodes: { reconnect: "1h" } });
    const events = device.events({ failures: true });
    const tls = { caFile: saved(issuer).certFile, ...PATIENT };
    device.remotes.add({ url: `tls://pump:${password}@${proxy}`, tls, firstInfoTimeout: "1m" });
    for await (const event of events) {
      if (event.type !== "link.up" && event.type !== "link.failed") continue;
      const outcome = event.type === "link.up" ? "up" : event.error.code;
      const expected = password === "right" ? "up" : "authentication";
      deepEqual([outcome, device.remotes.list()[0]?.urls], [expected, [...learned, proxy]]);
      break;
    }
  });
}
