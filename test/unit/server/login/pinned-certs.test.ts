/** Removes a key from `pinned_certs`, for every kind of link that is accepted or dialled. */
import { equal } from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { issue, saved } from "../../transports/x509.ts";
import { dialPlain, dialWebSocket, logged, type Peer, start, until } from "../peers.ts";
import { isConnected, mqttConnect, startSite } from "./admission-site.ts";

const CERTIFICATE = issue({
  subject: "/CN=localhost",
  altNames: ["DNS:localhost", "IP:127.0.0.1"],
});
const FILES = saved(CERTIFICATE);
const TLS = { ...FILES, caFile: FILES.certFile, timeout: 60_000 };
const CLIENT_TLS = { cert: CERTIFICATE.cert, key: CERTIFICATE.key, ca: CERTIFICATE.cert };
const KEY = createHash("sha256")
  .update(CERTIFICATE.keys.publicKey.export({ type: "spki", format: "der" }))
  .digest("hex");
const OTHER = "ab".repeat(32);
const HERE = { host: "127.0.0.1", port: -1 };
const CLUSTER = { ...HERE, name: "C", poolSize: -1 };

type Tls = typeof TLS & { verify: boolean; pinnedCerts: string[] };
const pinning = (...pinnedCerts: string[]): Tls => ({ ...TLS, verify: true, pinnedCerts });
const portOf = (url: string): number => Number(new URL(url).port);

interface Kind {
  /** The options of the server that pins. A dialling server gets the port of its peer. */
  options(tls: Tls, port: number): StartOptions;
  /** The port of the server that accepts. */
  port(server: Server): number;
  /** The server at the other end. It dials `port`, or accepts if that is 0. */
  peer?(port: number): StartOptions;
  /** A client at the other end. */
  dial?(t: TestContext, port: number): void;
  readonly isDialled?: true;
}

function dialTls(t: TestContext, port: number, text: string): void {
  const socket = connectTls({ ...CLIENT_TLS, host: "127.0.0.1", port });
  t.after(() => socket.destroy());
  socket
    .on("error", () => {})
    .resume()
    .write(text, "latin1");
}

const CONNECT = 'CONNECT {"verbose":false}\r\n';
const websocket = (tls: Tls | typeof TLS): StartOptions => ({
  websocket: { ...HERE, tls },
  leafnodes: HERE,
  mqtt: HERE,
});
const remote = (scheme: string, port: number, tls: object = TLS) => ({
  remotes: [{ url: `${scheme}://127.0.0.1:${port}`, tls }],
  reconnect: 50,
});
const cluster = (tls: object, port: number): StartOptions => ({
  cluster: { ...CLUSTER, tls, routes: port === 0 ? [] : [`nats://127.0.0.1:${port}`] },
});
const gateway = (tls: object, port: number, own?: object): StartOptions => ({
  gateway: {
    ...HERE,
    tls,
    ...(port === 0
      ? { name: "west" }
      : { name: "east", gateways: [{ name: "west", url: `nats://127.0.0.1:${port}`, tls: own }] }),
  },
});
const leafPort = (server: Server): number => portOf(server.leafUrl);
const webPort = (server: Server): number => portOf(server.websocketUrl);
const LEAF_HUB = {
  isDialled: true,
  port: leafPort,
  peer: () => ({ leafnodes: { ...HERE, tls: TLS } }),
} as const;
const ROUTE = {
  port: (server: Server) => portOf(server.routeUrl),
  peer: (port: number) => cluster(TLS, port),
};
const GATEWAY = {
  port: (server: Server) => portOf(server.gatewayUrl),
  peer: (port: number) => gateway(TLS, port),
};

const KINDS: Record<string, Kind> = {
  "a client": {
    options: (tls) => ({ tls: { ...tls, handshakeFirst: true } }),
    port: ({ inner }) => inner.clientPort,
    dial: (t, port) => dialTls(t, port, CONNECT),
  },
  "an MQTT client": {
    options: (tls) => ({ mqtt: { ...HERE, tls } }),
    port: ({ inner }) => inner.listeners.port("mqtt"),
    dial: (t, port) => dialTls(t, port, mqttConnect()),
  },
  "a WebSocket client": {
    options: websocket,
    port: webPort,
    dial: (t, port) => dialWebSocket(t, `wss://127.0.0.1:${port}`, CLIENT_TLS).send(CONNECT),
  },
  "an MQTT client over WebSocket": {
    options: websocket,
    port: webPort,
    dial: (t, port) =>
      dialWebSocket(t, `wss://127.0.0.1:${port}/mqtt`, CLIENT_TLS, ["mqtt"]).send(mqttConnect()),
  },
  "an accepted leaf link": {
    options: (tls) => ({ leafnodes: { ...HERE, tls } }),
    port: leafPort,
    peer: (port) => ({ leafnodes: remote("tls", port) }),
  },
  "an accepted leaf link over WebSocket": {
    options: websocket,
    port: webPort,
    peer: (port) => ({ leafnodes: remote("wss", port) }),
  },
  "a dialled leaf link": {
    ...LEAF_HUB,
    options: (tls, port) => ({ leafnodes: { ...HERE, tls, ...remote("tls", port) } }),
  },
  "a dialled leaf link with its own list": {
    ...LEAF_HUB,
    options: ({ pinnedCerts }, port) => ({
      leafnodes: remote("tls", port, { ...TLS, pinnedCerts }),
    }),
  },
  "a dialled leaf link over WebSocket": {
    isDialled: true,
    options: (tls, port) => ({ leafnodes: { ...HERE, tls, ...remote("wss", port) } }),
    port: webPort,
    peer: () => websocket(TLS),
  },
  "an accepted route": { ...ROUTE, options: cluster },
  "a dialled route": { ...ROUTE, options: cluster, isDialled: true },
  "an accepted gateway": { ...GATEWAY, options: gateway },
  "a dialled gateway": { ...GATEWAY, options: gateway, isDialled: true },
  "a dialled gateway with its own list": {
    ...GATEWAY,
    options: ({ pinnedCerts }, port) => gateway(TLS, port, { ...TLS, pinnedCerts }),
    isDialled: true,
  },
};

/** Forwards connections to a port. While `isHeld`, it keeps back what the other end of the pinning server sends. */
async function relay(t: TestContext, isDialled: boolean) {
  const held: Socket[] = [];
  const state = { target: 0, port: 0, isHeld: false, held };
  const proxy = createServer((near) => {
    const far = connectTcp(state.target, "127.0.0.1");
    const [stranger, own] = isDialled ? [far, near] : [near, far];
    for (const socket of [near, far]) {
      socket.on("error", () => {}).on("close", () => (socket === near ? far : near).destroy());
      t.after(() => socket.destroy());
    }
    own.pipe(stranger);
    let isFirst = !isDialled;
    stranger.on("data", (chunk) => {
      // An accepting server gets the ClientHello, so that its handshake has begun.
      if (state.isHeld && !isFirst) {
        held.push(stranger.pause());
        stranger.unshift(chunk);
      } else own.write(chunk);
      isFirst = false;
    });
  }).listen(0, "127.0.0.1");
  t.after(() => proxy.close());
  await once(proxy, "listening");
  state.port = (proxy.address() as AddressInfo).port;
  return state;
}

/** Starts both ends. `links` lists those of the kind that have passed their TLS handshake. */
async function connected(t: TestContext, kind: Kind, isHeld: boolean) {
  const isDialled = kind.isDialled === true;
  const line = Object.assign(await relay(t, isDialled), { isHeld });
  if (isDialled) line.target = kind.port((await start(t, kind.peer?.(0))).server);
  const options = (...keys: string[]) => kind.options(pinning(...keys), isDialled ? line.port : 0);
  const { server, log } = await start(t, options(KEY));
  if (!isDialled) {
    line.target = kind.port(server);
    if (kind.dial) kind.dial(t, line.port);
    else await start(t, kind.peer?.(line.port));
  }
  const links = () =>
    [...server.inner.engine.links.values()].filter(
      (link) =>
        link.tls !== null &&
        link.state === "active" &&
        (link.gateway === null || (link.gateway.spec !== null) === isDialled),
    );
  return { server, log, line, options, links };
}

for (const [name, kind] of Object.entries(KINDS)) {
  test(`removing its key from pinned_certs closes ${name}`, async (t) => {
    const { server, log, options, links } = await connected(t, kind, false);
    await until("the link", () => links().some((link) => link.isRegistered || link.user !== null));
    const [link] = links();
    await server.reload(options(KEY, OTHER));
    equal(link?.state, "active");
    await server.reload(options(OTHER));
    equal(links().length, 0);
    await logged(log, /Disconnect \d clients due to pinned certs reload/);
  });

  test(`removing its key during the TLS handshake refuses ${name}`, async (t) => {
    const { server, line, options, links } = await connected(t, kind, true);
    await until("the handshake", () => line.held.length > 0);
    await server.reload(options(OTHER));
    line.isHeld = false;
    for (const socket of line.held) socket.resume();
    await until("the connection to close", () => line.held.every((socket) => socket.destroyed));
    equal(links().length, 0);
  });
}

test("a remote that a program has added dials with the reloaded list", async (t) => {
  const { server: hub } = await start(t, LEAF_HUB.peer());
  const leafnodes = (key: string) => ({ ...HERE, tls: pinning(key), reconnect: 50 });
  const { server, log } = await start(t, { leafnodes: leafnodes(OTHER) });
  server.remotes.add({ url: `tls://127.0.0.1:${leafPort(hub)}`, tls: TLS });
  await logged(log, /not pinned/);
  await server.reload({ leafnodes: leafnodes(KEY) });
  await until("the link", () =>
    [...server.inner.engine.links.values()].some((link) => link.isRegistered),
  );
});

test("a listener's new list leaves the links of other listeners open", async (t) => {
  const options = (key: string) => ({ leafnodes: { tls: pinning(key) } });
  const site = await startSite(t, options(KEY));
  const peers: Peer[] = [];
  for (const way of ["client", "ws", "wsLeaf", "attached", "attachedLeaf"] as const)
    peers.push((await site.logIn(way)).peer);
  await site.server.update({ leafnodes: { ...HERE, ...options(OTHER).leafnodes } });
  for (const peer of peers) equal(await isConnected(peer), true);
});

test("a new list closes a client that has skipped TLS, and an unchanged list does not", async (t) => {
  const options = (key: string) => ({ tls: pinning(key), allowNonTls: true });
  const { server } = await start(t, options(KEY));
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send(CONNECT);
  equal(await isConnected(peer), true);
  await server.reload(options(KEY));
  equal(await isConnected(peer), true);
  await server.reload(options(OTHER));
  equal(await isConnected(peer), false);
});
