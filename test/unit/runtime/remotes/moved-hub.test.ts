/** A device finds a moved hub after a restart, at the last advertised address that worked. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { logged, start, until } from "../../server/peers.ts";
import { reservePorts } from "../../../support/ports.ts";
import { PATIENT } from "../../../support/until.ts";
import { issue, saved } from "../../transports/x509.ts";

const VERSION_1 =
  '{"version":1,"remotes":[{"account":"$G","urls":"nats://127.0.0.1:1 nats://127.0.0.1:2","by_program":false,"host":"127.0.0.1","port":3,"tls_name":""}]}\n';
const URLS = ["nats://127.0.0.1:1", "nats://127.0.0.1:2"];

const linked = (device: Server) => device.ready({ links: true, ...PATIENT });
const portsOf = (device: Server) =>
  device.remotes.list()[0]?.urls.map((url) => Number(url.split(":")[1]));

/** Moves a hub while a device runs, and then stops the device. */
async function moveHub(t: TestContext, wake: (oldPort: number) => Promise<Server>, more = {}) {
  const [oldPort = 0, newPort = 0] = await reservePorts(2);
  const hubAt = async (port: number, rest: object) =>
    (await start(t, { leafnodes: { port, advertise: `127.0.0.1:${newPort}`, ...rest } })).server;
  const [old, hub] = [await hubAt(oldPort, more), await hubAt(newPort, more)];
  const device = await wake(oldPort);
  await linked(device);
  await old.stop();
  await until("the move", () => {
    const [remote] = device.remotes.list();
    return remote?.state === "up" && remote.url.endsWith(`:${newPort}`);
  });
  await device.stop();
  return { hub, hubAt, oldPort, newPort };
}

const STORES: Record<string, (dir: string) => [StartOptions, object]> = {
  "a store_dir": (storeDir) => [{ storeDir }, {}],
  "a JetStream store": (storeDir) => [{ jetstream: { storeDir } }, {}],
  "only a spool": (dir) => [{}, { spool: { subjects: "t", dir } }],
  "only a command queue": (dir) => [{}, { fleet: { name: "pump", dir } }],
};

for (const [name, optionsFor] of Object.entries(STORES)) {
  test(`a device with ${name} finds a moved hub, and prefers the configured one`, async (t) => {
    const [top, remote] = optionsFor(directory());
    const wake = async (port: number) => {
      const remotes = [{ url: `nats://127.0.0.1:${port}`, ...remote }];
      const { server, log } = await start(t, { ...top, leafnodes: { reconnect: 20, remotes } });
      match(await logged(log, /Trying to connect/), new RegExp(`:${port}"`));
      return server;
    };
    const { oldPort, newPort } = await moveHub(t, wake);
    for (let restarts = 0; restarts < 2; restarts++) {
      const device = await wake(oldPort);
      await linked(device);
      equal(device.remotes.list()[0]?.url, `nats://127.0.0.1:${newPort}`);
      await device.stop();
    }
  });
}

test("the kept address of a program's remote needs a certificate for the configured name", async (t) => {
  const [storeDir, issuer] = [directory(), issue({ subject: "/CN=ca" })];
  const tlsFor = (name: string) => ({
    tls: {
      ...saved(issue({ subject: `/CN=${name}`, altNames: [`DNS:${name}`], issuer })),
      ...PATIENT,
    },
  });
  const wake = async (port: number) => {
    const { server } = await start(t, { storeDir, leafnodes: { reconnect: 20 } });
    server.remotes.add({
      url: `nats://localhost:${port}`,
      tls: { caFile: saved(issuer).certFile },
    });
    return server;
  };
  const { hub, hubAt, oldPort, newPort } = await moveHub(t, wake, tlsFor("localhost"));
  const restarted = await wake(oldPort);
  await linked(restarted);
  await Promise.all([restarted.stop(), hub.stop()]);
  await hubAt(newPort, tlsFor("stranger"));
  for await (const event of (await wake(oldPort)).events({ failures: true })) {
    ok(event.type !== "link.up");
    if (event.type === "link.failed" && event.error.code === "certificate_name") break;
  }
});

function storeWith(text: string): string {
  const storeDir = directory();
  writeFileSync(join(storeDir, "advertised.json"), text);
  return storeDir;
}

const offline = (storeDir: string, remote: object): StartOptions => ({
  storeDir,
  leafnodes: { remotes: [{ urls: URLS, noRandomize: true, disabled: true, ...remote }] },
});

test("a kept address that had TLS gets no login without it", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const { port } = new URL(hub.leafUrl);
  const storeDir = storeWith(VERSION_1.replace('3,"tls_name":""', `${port},"tls_name":"hub"`));
  const { server, log } = await start(t, offline(storeDir, { disabled: false }));
  await logged(log, /TLS leafnode handshake error/);
  deepEqual([server.remotes.list()[0]?.flaps, await hub.fleet.list()], [0, []]);
});

for (const how of ["restart", "reload"]) {
  test(`a ${how} keeps the address for a new login, and forgets it for new URLs`, async (t) => {
    const storeDir = storeWith(VERSION_1);
    let { server } = await start(t, offline(storeDir, {}));
    for (const [remote, ports] of [
      [{ user: "pump", password: "new" }, [1, 2, 3]],
      [{ user: "pump", password: "new", ignoreDiscoveredServers: true }, [1, 2]],
      [{ urls: URLS.toReversed() }, [2, 1, 3]],
      [{ urls: URLS.slice(1) }, [2]],
      [{}, [1, 2]],
    ] as const) {
      if (how === "reload") await server.reload(offline(storeDir, remote));
      else ({ server } = await server.stop().then(() => start(t, offline(storeDir, remote))));
      deepEqual(portsOf(server), ports, JSON.stringify(remote));
    }
  });
}

test("a new WebSocket path forgets the address, and a new query keeps it", async (t) => {
  for (const [stored, path, count] of [
    ["", "/south", 1],
    ["", "/", 2],
    ["/north", "/south", 1],
    ["/north", "/north?key=new", 2],
  ] as const) {
    const storeDir = storeWith(VERSION_1.replace(URLS.join(" "), `ws://127.0.0.1:1${stored}`));
    const { server } = await start(t, offline(storeDir, { urls: [`ws://127.0.0.1:1${path}`] }));
    equal(portsOf(server)?.length, count, `from "${stored}" to "${path}"`);
  }
});

test("a damaged file is replaced, and a later version or a failed write costs no link", async (t) => {
  const later = '{"version":2,"remotes":{}}';
  const [damaged, newer, unwritable] = [storeWith('{"vers'), storeWith(later), directory()];
  mkdirSync(join(unwritable, "advertised.json.part"));
  for (const storeDir of [damaged, newer, unwritable]) {
    await moveHub(t, async (port) => {
      const remotes = [{ url: `nats://pump:s3cret@127.0.0.1:${port}` }];
      return (await start(t, { storeDir, leafnodes: { reconnect: 20, remotes } })).server;
    });
  }
  const textIn = (dir: string) => readFileSync(join(dir, "advertised.json"), "utf8");
  equal(JSON.parse(textIn(damaged)).remotes.length, 1);
  deepEqual([textIn(damaged).includes("s3cret"), textIn(newer)], [false, later]);
});

for (const [what, leafnodes, isKept] of [
  ["advertises it", { advertise: "127.0.0.1:3" }, true],
  ["advertises another", { advertise: "127.0.0.1:4" }, false],
  ["advertises none", { noAdvertise: true }, false],
] as const) {
  test(`an address is ${isKept ? "kept" : "forgotten"} if the configured hub ${what}`, async (t) => {
    const { server } = await start(t, { leafnodes: { port: -1, ...leafnodes } });
    deepEqual(await keepsAddress(t, `nats://127.0.0.1:${new URL(server.leafUrl).port}`), [
      isKept,
      isKept,
    ]);
  });
}

test("an address is kept if a cluster advertises it for WebSocket", async (t) => {
  const [port = 0, route = 0] = await reservePorts(2);
  const websocket = { port, noTls: true, advertise: "127.0.0.1:3" };
  const { server } = await start(t, {
    websocket,
    leafnodes: { port: -1 },
    cluster: { name: "c", port: route },
  });
  await start(t, { cluster: { name: "c", port: -1, routes: [`nats://127.0.0.1:${route}`] } });
  const nc = await server.connect();
  t.after(() => nc.close());
  await until("the route", () => nc.info?.connect_urls?.length === 2);
  deepEqual(await keepsAddress(t, `ws://127.0.0.1:${port}`), [true, true]);
});

/** Whether a device still has its stored address with a link to `url`, and after a restart. */
async function keepsAddress(t: TestContext, url: string): Promise<unknown[]> {
  const [storeDir, found] = [storeWith(VERSION_1.replace(URLS.join(" "), url)), [] as unknown[]];
  for (const disabled of [false, true]) {
    const { server } = await start(t, offline(storeDir, { urls: [url], disabled }));
    if (!disabled) await linked(server);
    found.push(portsOf(server)?.includes(3));
    await server.stop();
  }
  return found;
}

/** A running device that has learned the port 3 in clear text. */
async function withDiscovered(t: TestContext) {
  const [port = 0] = await reservePorts(1);
  const { server: hub } = await start(t, { leafnodes: { port, advertise: "127.0.0.1:3" } });
  const optionsWith = (more: object): StartOptions => ({
    leafnodes: { reconnect: 20, remotes: [{ url: `nats://127.0.0.1:${port}`, ...more }] },
  });
  const { server: device } = await start(t, optionsWith({}));
  await linked(device);
  deepEqual(portsOf(device), [3, port]);
  return { hub, device, port, optionsWith };
}

test("a running device forgets the former hub's addresses at a hub that advertises none", async (t) => {
  const { hub, device, port } = await withDiscovered(t);
  await hub.stop();
  await start(t, { leafnodes: { port, noAdvertise: true } });
  await until("the new hub", () => portsOf(device)?.length === 1);
});

test("a reload that adds a tls block drops the addresses from clear text", async (t) => {
  const { device, port, optionsWith } = await withDiscovered(t);
  await device.reload(optionsWith({ tls: { timeout: 2000 } }));
  deepEqual(portsOf(device), [port]);
});

test("a remote with a tls block uses no stored address from clear text", async (t) => {
  for (const [members, ports] of [
    ['"tls_name":""', [1, 2]],
    ['"tls_name":"hub","from_clear_text":true', [1, 2]],
    ['"tls_name":"hub"', [1, 2, 3]],
  ] as const) {
    const storeDir = storeWith(VERSION_1.replace('"tls_name":""', members));
    const { server } = await start(t, offline(storeDir, { tls: { timeout: 2000 } }));
    deepEqual(portsOf(server), ports, members);
    await server.reload(offline(storeDir, {}));
    deepEqual(portsOf(server), [1, 2, 3], "without the block");
  }
});

test("an address from clear text requires TLS once the hub advertises it inside TLS", async (t) => {
  const issuer = issue({ subject: "/CN=ca" });
  const certificate = saved(issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer }));
  const { server: hub } = await start(t, {
    leafnodes: { port: -1, advertise: "127.0.0.1:3", tls: { ...certificate, ...PATIENT } },
  });
  const url = `nats://127.0.0.1:${new URL(hub.leafUrl).port}`;
  const storeDir = storeWith(VERSION_1.replace(URLS.join(" "), url));
  const remote = { urls: [url], tls: { caFile: saved(issuer).certFile, ...PATIENT } };
  const { server: device } = await start(t, offline(storeDir, { ...remote, disabled: false }));
  await linked(device);
  await device.stop();
  const { server: restarted } = await start(t, offline(storeDir, remote));
  equal(portsOf(restarted)?.at(-1), 3);
  match(readFileSync(join(storeDir, "advertised.json"), "utf8"), /"tls_name":"127.0.0.1"/);
});

for (const scheme of ["ws", "nats"]) {
  test(`a running ${scheme}:// remote forgets its addresses at a hub that advertises only the other kind`, async (t) => {
    const [ws = 0, tcp = 0, route = 0] = await reservePorts(3);
    // Only a cluster advertises WebSocket addresses.
    await start(t, { cluster: { name: "c", port: route } });
    const cluster = { name: "c", port: -1, routes: [`nats://127.0.0.1:${route}`] };
    const hubFor = async (isWebSocket: boolean) => {
      const advertise = "127.0.0.1:3";
      const { server } = await start(t, {
        websocket: { port: ws, noTls: true, advertise },
        leafnodes: { port: tcp, ...(isWebSocket ? { noAdvertise: true } : { advertise }) },
        ...(isWebSocket && { cluster }),
      });
      const nc = await server.connect();
      await until("the route", () => !isWebSocket || nc.info?.connect_urls?.length === 2);
      await nc.close();
      return server;
    };
    const former = await hubFor(scheme === "ws");
    const remotes = [{ url: `${scheme}://127.0.0.1:${scheme === "ws" ? ws : tcp}` }];
    const { server: device } = await start(t, { leafnodes: { reconnect: 20, remotes } });
    await until("the advertised address", () => portsOf(device)?.includes(3) === true);
    await former.stop();
    await hubFor(scheme !== "ws");
    await until("the new hub", () => portsOf(device)?.length === 1);
  });
}
