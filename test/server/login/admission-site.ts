/** A server with every kind of listener, and a real login at each of them. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import type { ConnectionType } from "../../../src/core/index.ts";
import type { AttachOptions, Server, StartOptions } from "../../../src/server/index.ts";
import { dialPlain, dialWebSocket, type Peer, start, until } from "../peers.ts";

export const WAYS = {
  client: ["STANDARD", false],
  leaf: ["LEAFNODE", false],
  mqtt: ["MQTT", false],
  ws: ["WEBSOCKET", false],
  wsLeaf: ["LEAFNODE_WS", false],
  wsMqtt: ["MQTT_WS", false],
  attached: ["WEBSOCKET", true],
  attachedLeaf: ["LEAFNODE_WS", true],
} as const satisfies Record<string, readonly [ConnectionType, isAttached: boolean]>;

export type Way = keyof typeof WAYS;

export const ALL_WAYS = Object.keys(WAYS) as Way[];

/** MQTT 3.1.1, with a clean session and no client identifier. */
const MQTT_CONNECT = "\u0010\u000C\0\u0004MQTT\u0004\u0002\0\0\0\0";

export interface Site {
  readonly server: Server;
  readonly log: string[];
  /** `account` is "refused" if the login fails. MQTT clients send no credentials. */
  logIn(way: Way, credentials?: object): Promise<{ peer: Peer; account: string }>;
}

export const withListeners = (options: StartOptions): StartOptions => ({
  ...options,
  leafnodes: { port: -1, ...options.leafnodes },
  websocket: { port: -1, noTls: true, ...options.websocket },
  mqtt: options.mqtt === null ? null : { port: -1, ...options.mqtt },
});

export async function startSite(
  t: TestContext,
  options: StartOptions,
  attach: AttachOptions = {},
): Promise<Site> {
  const { server, log } = await start(t, withListeners(options));
  const web = createServer().listen(0, "127.0.0.1");
  t.after(() => web.close());
  await once(web, "listening");
  server.attach(web, attach);
  const attached = `ws://127.0.0.1:${(web.address() as AddressInfo).port}/nats`;
  const { listeners, events } = server.inner;
  const dial: Record<Way, () => Peer> = {
    client: () => dialPlain(t, listeners.port("clients")),
    leaf: () => dialPlain(t, listeners.port("leaves")),
    mqtt: () => dialPlain(t, listeners.port("mqtt")),
    ws: () => dialWebSocket(t, server.websocketUrl),
    wsLeaf: () => dialWebSocket(t, `${server.websocketUrl}/leafnode`),
    wsMqtt: () => dialWebSocket(t, `${server.websocketUrl}/mqtt`, {}, ["mqtt"]),
    attached: () => dialWebSocket(t, attached),
    attachedLeaf: () => dialWebSocket(t, `${attached}/leafnode`),
  };
  let [count, account] = [0, ""];
  const connected = events.connected.bind(events);
  events.connected = (link) => {
    account = link.account.name;
    connected(link);
  };
  const logIn: Site["logIn"] = async (way, credentials = {}) => {
    account = "";
    const peer = dial[way]();
    const fields = JSON.stringify({ name: `n${++count}`, verbose: false, ...credentials });
    peer.send(WAYS[way][0].startsWith("MQTT") ? MQTT_CONNECT : `CONNECT ${fields}\r\n`);
    await until(`the login of ${way}`, () => account !== "" || peer.closed);
    return { peer, account: account || "refused" };
  };
  return { server, log, logIn };
}

/** Whether a NATS client or a leaf node still gets an answer. */
export async function isConnected(peer: Peer): Promise<boolean> {
  peer.received = "";
  if (!peer.closed) peer.send("PING\r\n");
  await until("a PONG or the end", () => peer.closed || peer.received.includes("PONG\r"));
  return !peer.closed;
}
