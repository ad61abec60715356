/** A server with every kind of listener, and a real login at each of them. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import type { ConnectionType } from "../../../../src/core/index.ts";
import type { AttachOptions, Server, StartOptions } from "../../../../src/server/index.ts";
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

const field = (text: string): string =>
  String.fromCodePoint(text.length >> 8, text.length & 255) + text;

/** MQTT 3.1.1, with a clean session and no client identifier. A token or a JWT is the password. */
export function mqttConnect(credentials: object = {}): string {
  const { user = "any", pass, auth_token: token, jwt } = credentials as Record<string, string>;
  const secret = pass ?? token ?? jwt;
  const [flags, login] =
    secret === undefined ? ["\u0002", ""] : ["\u00C2", field(user) + field(secret)];
  const body = `${field("MQTT")}\u0004${flags}\0\0${field("")}${login}`;
  const size = body.length < 128 ? [body.length] : [128 | (body.length & 127), body.length >> 7];
  return String.fromCodePoint(0x10, ...size) + body;
}

export interface Site {
  readonly server: Server;
  readonly log: string[];
  readonly dial: Record<Way, () => Peer>;
  /** `account` is "refused" if the login fails. A function gets the server's nonce. */
  logIn(
    way: Way,
    credentials?: object | ((nonce: string) => object),
  ): Promise<{ peer: Peer; account: string }>;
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
    if (typeof credentials === "function") await peer.until(/INFO .*\r\n/);
    const sent =
      typeof credentials === "function" ? credentials(String(peer.info["nonce"])) : credentials;
    const fields = JSON.stringify({ name: `n${++count}`, verbose: false, ...sent });
    peer.send(WAYS[way][0].startsWith("MQTT") ? mqttConnect(credentials) : `CONNECT ${fields}\r\n`);
    await until(`the login of ${way}`, () => account !== "" || peer.closed);
    return { peer, account: account || "refused" };
  };
  return { server, log, dial, logIn };
}

/** Whether a NATS client or a leaf node still gets an answer. */
export async function isConnected(peer: Peer): Promise<boolean> {
  peer.received = "";
  if (!peer.closed) peer.send("PING\r\n");
  await until("a PONG or the end", () => peer.closed || peer.received.includes("PONG\r"));
  return !peer.closed;
}
