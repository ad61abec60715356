/**
 * What peers send may be logged, but never as a line of its own, as an escape sequence, or with a secret in it. Each
 * case sends one thing to one listener; new members of CONNECT and INFO are covered by themselves.
 */
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { type JsonStruct, string } from "../../../src/core/bytes/json-struct.ts";
import {
  CLIENT_CONNECT,
  INFO,
  LEAF_CONNECT,
  ROUTE_CONNECT,
} from "../../../src/core/protocol/connect.ts";
import type { Server, StartOptions } from "../../../src/server/index.ts";
import { dialPlain, start, until } from "./peers.ts";
import { slowTest } from "../../support/slow.ts";

const SECRET = "hunter2";
/** As JSON, where a text may hold anything, and as bytes of a line, where it may not hold LF. */
const FORGED = "x\r\n[1] [INF] forged\u001b[31m\u0085\u2028\u202e";
const RAW = "x\u001b[31m\u0007\u009b1m\rforged";
/** Where a password may stand in any text; and what no URL should hold. */
const URLS = [`nats://u:${SECRET}@h:1`, `x nats://${SECRET}@h, nats://u:a/@,b${SECRET}@h/`];
const SECRETS = new Set(["pass", "auth_token", "jwt", "sig", "proxy_sig"]);

const OPTIONS: StartOptions = {
  host: "127.0.0.1",
  port: -1,
  trace: true,
  http: "127.0.0.1:-1",
  leafnodes: { listen: "127.0.0.1:-1" },
  websocket: { listen: "127.0.0.1:-1", noTls: true },
  authorization: { users: [{ user: "u", password: "p" }] },
  maxControlLine: 1024,
};

/** A text as a value of this type; where none fits, as it is. */
function valueWith(type: { readonly name: string }, text: string): unknown {
  if (type.name === "[]string") return [text];
  return type.name === "server.SubjectPermission" ? { allow: [text], deny: [text] } : text;
}

/** A member with this text in it, as its type wants it and not. */
function holding(
  name: string,
  type: { readonly name: string },
  text: string,
): Record<string, unknown>[] {
  return [{ [name]: valueWith(type, text) }, { [name]: { allow: [text], deny: text, x: [text] } }];
}

/** A password in every member, whatever it is for. */
function secretsIn(verb: string, { members }: JsonStruct, good: Record<string, unknown>): string[] {
  const all = { ...members, unknown: string };
  return Object.entries(all).flatMap(([name, type]) =>
    URLS.flatMap((url) => holding(name, type, url)).map(
      (member) => `${verb} ${JSON.stringify({ ...good, ...member })}`,
    ),
  );
}

/** What else a peer may say with a password in it. */
const LOOSE = [
  ...URLS.map((url) => `-ERR 'cannot reach ${url}'`),
  `-ERR '{"user":"u","pass":"${SECRET}","sig": "${SECRET}"}'`,
  `GET /?token=${SECRET} HTTP/1.1`,
  `PASS ${SECRET}`,
  `${SECRET} is no verb`,
  `\u0010\u001b\u0000\u0004MQTT\u0004\u00c2\u0000<\u0000\u0001a\u0000\u0001u\u0000\u0007${SECRET}`,
];

/** Every member with a forged text in it, and every secret in forms that are not what they should be. */
function connects({ members: types }: JsonStruct): string[] {
  const good = { user: "u", pass: "p", verbose: false };
  const members = Object.entries(types).flatMap(([name, type]) => {
    const text = SECRETS.has(name) ? SECRET : FORGED;
    const value = valueWith(type, text);
    return [{ ...good, [name]: value }, { [name]: value }, { ...good, [name]: { deep: [text] } }];
  });
  const secrets = [...SECRETS].flatMap((name) => [
    `{"user":"u","${name}":"${SECRET}`,
    `{"user":"u","${name}":"${SECRET}"`,
    `{"user":"u","${name}":"${SECRET}"}}`,
    `{"user":"u","${name}":${SECRET}}`,
    `{"user":"u","${name.toUpperCase()}":"${SECRET}"}`,
    `{"user":"u","x":{"${name}":"${SECRET}"}}`,
    `{"user":"${SECRET}","auth_token":"${SECRET}"}`,
    `{"user":"u" "${name}":"${SECRET}"}`,
    `["${SECRET}"]`,
    `"${SECRET}"`,
  ]);
  return [...members.map((one) => JSON.stringify(one)), ...secrets].map(
    (json) => `CONNECT ${json}`,
  );
}

const MISTAKEN = [`CONECT {"pass":"${SECRET}"}`, `{"pass":"${SECRET}"}`, `CONNECTED "${SECRET}"`];
const CLIENT_VERBS = ["PUB", "HPUB", "SUB", "UNSUB", "PING", "PONG", "INFO", "+OK", "-ERR", "WHAT"];
const LEAF_VERBS = ["LS+", "LS-", "LMSG", "HMSG", "PING", "PONG", "INFO", "+OK", "-ERR", "WHAT"];

/** Each verb with forged arguments, where a peer has logged in and where it has not. */
function verbs(names: readonly string[], login: string): string[] {
  const shapes = ["", RAW, `a ${RAW}`, `a ${RAW} 1`, `a b ${RAW} 1`, `${RAW} 1 1`, `{"${RAW}`];
  const lines = names.flatMap((verb) => shapes.map((args) => `${verb} ${args}`));
  return [...lines, ...lines.map((line) => `${login}\r\n${line}`)];
}

function checkLog(log: readonly string[]): void {
  for (const line of log) {
    assert.doesNotMatch(line, /[\p{Cc}\u2028\u202e]/u, JSON.stringify(line));
    assert.ok(!line.includes(SECRET), line);
  }
}

/** Sends each text over a connection of its own, and waits until the server is done with all. */
async function sendAll(t: TestContext, port: number, texts: readonly string[]): Promise<void> {
  for (let at = 0; at < texts.length; at += 50) {
    const peers = texts.slice(at, at + 50).map((text) => {
      const peer = dialPlain(t, port);
      // What no server understands ends a connection that is still open.
      peer.send(`${text}\r\n\r\n.\r\n`);
      return peer;
    });
    await until("every connection is closed", () => peers.every((peer) => peer.closed));
  }
}

/** A server that says one of these lines to each connection, and ends it. */
async function saying(
  t: TestContext,
  lines: readonly string[],
): Promise<{ readonly at: string; isDone(): boolean }> {
  let next = 0;
  const server = createServer((socket: Socket) => {
    socket.on("error", () => socket.destroy());
    socket.end(`${lines[next++] ?? ""}\r\n\r\n.\r\n`, "latin1");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  return { at: `127.0.0.1:${port}`, isDone: () => next >= lines.length };
}

async function sendTo(
  t: TestContext,
  port: (server: Server) => number,
  texts: readonly string[],
  options: StartOptions = OPTIONS,
): Promise<string[]> {
  const { server, log } = await start(t, options);
  await sendAll(t, port(server), texts);
  assert.ok(log.length > texts.length / 2);
  checkLog(log);
  return log;
}

slowTest("a client's CONNECT fields and operations are logged safely", async (t) => {
  const login = 'CONNECT {"user":"u","pass":"p"}';
  const texts = [
    ...connects(CLIENT_CONNECT),
    ...secretsIn("CONNECT", CLIENT_CONNECT, { user: "u", pass: "p" }),
    ...MISTAKEN,
    ...LOOSE.flatMap((text) => [text, `${login}\r\n${text}`]),
    `${login}\r\nPUB a 1\r\n${SECRET}`,
    ...verbs(CLIENT_VERBS, login),
  ];
  const log = await sendTo(t, (server) => server.inner.clientPort, texts);
  assert.ok(log.some((line) => line.includes('"pass":"[REDACTED]"')));
});

slowTest("a leaf node's CONNECT fields and operations are logged safely", async (t) => {
  const login = 'CONNECT {"user":"u","pass":"p","version":"2.15.3","server_id":"NX","name":"x"}';
  const texts = [
    ...connects(LEAF_CONNECT),
    ...secretsIn("INFO", INFO, {}),
    ...MISTAKEN,
    ...LOOSE.flatMap((text) => [text, `${login}\r\n${text}`]),
    ...verbs(LEAF_VERBS, login),
  ];
  await sendTo(t, (server) => server.inner.leafPort, texts);
  const open = { ...OPTIONS, authorization: undefined };
  const known = secretsIn("CONNECT", LEAF_CONNECT, { version: "2.15.3", server_id: "NX" });
  await sendTo(t, (server) => server.inner.leafPort, [...connects(LEAF_CONNECT), ...known], open);
});

slowTest(
  "the CONNECT and INFO fields of inbound and outbound routes are logged safely",
  async (t) => {
    const names = { server_id: "NX", server_name: "x", name: "NX", cluster: "c", headers: true };
    const good = { ...names, host: "127.0.0.1", port: 1 };
    const infos = secretsIn("INFO", INFO, good);
    const login = `CONNECT ${JSON.stringify(names)}`;
    const texts = [
      ...secretsIn("CONNECT", ROUTE_CONNECT, names).map((one) => `${one}\r\n${infos[0] ?? ""}`),
      ...infos.map((info) => `${login}\r\n${info}`),
      ...LOOSE.flatMap((text) => [text, `${login}\r\n${infos[0] ?? ""}\r\n${text}`]),
    ];
    // It dials again each second: one INFO has it all.
    const all = Object.entries(INFO.members).map(
      ([name, type]) => holding(name, type, URLS[0] ?? "")[0],
    );
    const told = `INFO ${JSON.stringify(Object.assign({}, ...all, good, { ip: URLS[1] }))}`;
    const routes = await saying(t, [`${told}\r\n${LOOSE[0] ?? ""}`, ...LOOSE.slice(1, 3)]);
    const cluster = {
      name: "c",
      listen: "127.0.0.1:-1",
      routes: [`nats://u:${SECRET}@${routes.at}`],
    };
    const { server, log } = await start(t, { ...OPTIONS, authorization: undefined, cluster });
    await sendAll(t, Number(new URL(server.inner.ports().cluster[0] ?? "").port), texts);
    await until("every line was said", () => routes.isDone());
    assert.ok(log.some((line) => line.includes("INFO {")));
    checkLog(log);
  },
);

test("WebSocket upgrades, monitoring requests and PROXY lines are logged safely", async (t) => {
  const upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13";
  const key = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==";
  const requests = [
    `GET /${RAW} HTTP/1.1\r\nHost: x\r\n${upgrade}\r\n${key}`,
    `GET / HTTP/1.1\r\nHost: ${RAW}\r\n${upgrade}\r\n${key}`,
    `GET / HTTP/1.1\r\nHost: x\r\nOrigin: ${RAW}\r\n${upgrade}\r\n${key}`,
    `GET / HTTP/1.1\r\nHost: x\r\n${upgrade}\r\nSec-WebSocket-Key: ${RAW}`,
    `GET /?pass=%1b%0d%0a${SECRET} HTTP/1.1\r\nHost: x\r\n${upgrade.replace("13", RAW)}`,
    `${RAW} / HTTP/1.1`,
  ];
  const { server, log } = await start(t, OPTIONS);
  await sendAll(t, server.inner.websocketPort, requests);
  const monitoring = new URL(server.inner.ports().monitoring[0] ?? "");
  const queries = [
    "varz",
    "connz",
    "subsz",
    "leafz",
    "accountz",
    "healthz",
    "explainz",
    RAW,
  ].flatMap((path) =>
    ["sort", "subs", "acc", "cid", "subject", "test"].map(
      (name) =>
        `GET /${path}?${name}=%1b%5b31m%0d%0a HTTP/1.1\r\nHost: ${path}\r\nConnection: close`,
    ),
  );
  await sendAll(t, Number(monitoring.port), queries);
  checkLog(log);
  const proxied = ["PROXY TCP4", "PROXY TCP4 1.1.1.1 2.2.2.2 1 2 ", "PROXY ", ""];
  const lines = proxied.map((start_) => `${start_}${RAW}`);
  await sendTo(t, (one) => one.inner.clientPort, lines, { ...OPTIONS, proxyProtocol: true });
});

const SERVICES = ["VARZ", "CONNZ", "SUBSZ", "STATSZ", "HEALTHZ", "RELOAD", "KICK"];

test("requests to the system account are logged safely", async (t) => {
  const { server, log } = await start(t, {
    ...OPTIONS,
    authorization: undefined,
    accounts: { $SYS: { users: [{ user: "s", password: "p" }] } },
  });
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"user":"s","pass":"p","verbose":false}\r\nSUB box 1\r\n');
  const bodies = [
    RAW,
    `{"${RAW}`,
    `{"name":${RAW}}`,
    JSON.stringify({ sort: FORGED, cid: FORGED }),
  ];
  // In a subject CR would be a blank.
  const unknown = RAW.replaceAll("\r", "");
  for (const service of [...SERVICES, unknown]) {
    for (const body of bodies) {
      const subject = `$SYS.REQ.SERVER.${server.serverId}.${service}`;
      peer.send(`PUB ${subject} box ${body.length}\r\n${body}\r\n`);
    }
  }
  peer.send("PING\r\n");
  await peer.until(/PONG/);
  checkLog(log);
});

slowTest("a hub's INFO fields are logged safely", async (t) => {
  const infos = Object.entries(INFO.members).flatMap(([name, type]) => {
    const value = valueWith(type, FORGED);
    const info = { server_id: "NX", server_name: "x", version: "2.15.3", headers: true, proto: 1 };
    return [{ ...info, [name]: value }, { [name]: value }];
  });
  const lines = [
    ...secretsIn("INFO", INFO, { server_id: "NX", client_id: 1, info_on_connect: true }),
    ...LOOSE,
    ...infos.map((info) => `INFO ${JSON.stringify({ ...info, client_id: 1, max_payload: 1000 })}`),
    ...verbs(LEAF_VERBS, 'INFO {"server_id":"NX","client_id":1,"max_payload":1000}'),
  ];
  const hub = await saying(t, lines);
  const remotes = Array.from({ length: 40 }, (_, i) => ({
    url: `nats://u${i}:${SECRET}@${hub.at}`,
    // Without it, the pause doubles with each refused attempt.
    reconnectMax: 1,
  }));
  const { log } = await start(t, { ...OPTIONS, leafnodes: { remotes, reconnect: 1 } });
  await until("every INFO was sent", () => hub.isDone());
  checkLog(log);
});
