/** Each option of the `bounds` block follows a reload, and the log and `/linkz` name it when it takes effect. */
import { deepEqual, match, ok } from "node:assert/strict";
import { connect as connectTcp } from "node:net";
import { test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { BOUNDS } from "../../../src/config/tables/limits.ts";
import { snakeCase } from "../../../src/config/tables/rows.ts";
import type { AdvancedLimits } from "../../../src/core/contract/limits.ts";
import type { Server, StartOptions } from "../../../src/server/index.ts";
import { dialPlain, logged, makeCertificate, start, until } from "./peers.ts";

interface Case {
  readonly low: number;
  readonly options?: () => StartOptions;
  readonly skip?: string | false;
  /** Does what the usual bound allows, and the low one does not. */
  provoke(t: TestContext, server: Server): unknown;
}

/** Longer than any test waits. */
const LONG = 300_000;
const PATIENT = {
  httpHeaderTimeout: LONG,
  httpIdleTimeout: LONG,
  monitorWriteDeadline: LONG,
  proxyHeaderTimeout: LONG,
};

const CONNECT = 'CONNECT {"verbose":false,"headers":true}\r\n';
const GET = "GET /healthz HTTP/1.1\r\nHost: x\r\n";

const monitorPort = (server: Server): number => Number(new URL(server.monitoringUrl).port);
const toClientPort = (text: string) => (t: TestContext, server: Server) =>
  dialPlain(t, server.inner.clientPort).send(text);
const toMonitor = (text: string) => (t: TestContext, server: Server) =>
  dialPlain(t, monitorPort(server)).send(text);

/** Again and again, until the test ends. */
function keep(t: TestContext, every: number, work: () => void): void {
  const timer = setInterval(work, every);
  t.after(() => clearInterval(timer));
}

const TRACED = "NATS/1.0\r\nNats-Trace-Dest: d\r\nA: 1\r\nB: 2\r\n\r\n";

const passing = (from: string) => ({
  exports: [{ service: "u" }],
  imports: from === "" ? [] : [{ service: { account: from, subject: "u" } }],
});

/** So many requests through an import are answered, and then a leaf node answers the first one twice more. */
const answeredAgain = (requests: number): Case => ({
  low: 1,
  options: () => ({
    accounts: { A: passing("B"), B: { ...passing(""), users: [{ user: "b", password: "b" }] } },
    leafnodes: { host: "127.0.0.1", port: -1, authorization: { timeout: LONG } },
  }),
  async provoke(t, server) {
    const replies: string[] = [];
    const answer = ({ reply = "" }: { reply?: string | undefined }): void => {
      replies.push(reply);
      server.publish(reply, "", { account: "B" });
    };
    server.subscribe("u", answer, { account: "B" });
    for (let i = 0; i < requests; i++)
      await server.request("u", "", { account: "A", timeout: LONG });
    const again = `LMSG ${replies[0]} 0\r\n\r\n`.repeat(2);
    dialPlain(t, server.inner.leafPort).send(`CONNECT {"user":"b","pass":"b"}\r\n${again}`);
  },
});

const STREAM = { name: "S", subjects: ["s.*"], allow_msg_schedules: true };

/** `provoke` gets a function that makes requests to the JetStream API. */
const inJetStream = (
  provoke: (api: (subject: string, body: object) => Promise<unknown>, server: Server) => unknown,
): Case => ({
  low: 1,
  options: () => ({ jetstream: true }),
  provoke: (_t, server) =>
    provoke(
      async (subject, body) =>
        (
          await server.request(`$JS.API.${subject}`, JSON.stringify(body), { timeout: LONG })
        ).json(),
      server,
    ),
});

const CASES: Readonly<Record<keyof AdvancedLimits, Case>> = {
  httpHeaders: { low: 100, provoke: toMonitor(`${GET}A: ${"a".repeat(200)}\r\n\r\n`) },
  httpOpenRequests: { low: 5000, provoke: toMonitor(`${GET}A: ${"a".repeat(6000)}`) },
  httpRequestsAhead: { low: 2, provoke: toMonitor(`${GET}\r\n`.repeat(8)) },
  httpHeaderTimeout: { low: 50, provoke: toMonitor(GET) },
  httpIdleTimeout: {
    low: 200,
    provoke: (t, server) => keep(t, 100, () => toMonitor("\r\n")(t, server)),
  },
  monitorWriteDeadline: {
    low: 50,
    async provoke(t, server) {
      const client = dialPlain(t, server.inner.clientPort);
      const subs = Array.from({ length: 3000 }, (_, i) => `SUB ${i}${"s".repeat(3000)} ${i}\r\n`);
      client.send(`${CONNECT}${subs.join("")}PING\r\n`);
      await client.until(/PONG/);
      const reader = connectTcp(monitorPort(server), "127.0.0.1").on("error", () => {});
      t.after(() => reader.destroy());
      reader.write("GET /connz?subs=1 HTTP/1.1\r\nHost: x\r\n\r\n".repeat(4));
    },
  },
  proxyHeaderTimeout: {
    low: 50,
    options: () => ({ proxyProtocol: true }),
    provoke: toClientPort("PROXY TCP4 "),
  },
  tlsRecords: {
    low: 1,
    // A hub sends two session tickets.
    async provoke(t, server) {
      const leafnodes = { host: "127.0.0.1", port: -1, tls: makeCertificate() };
      const { server: hub } = await start(t, { leafnodes });
      server.remotes.add({ url: hub.leafUrl, tls: { insecure: true, timeout: LONG } });
    },
  },
  importDepth: {
    low: 2,
    options: () => ({
      accounts: {
        A: { ...passing("B"), users: [{ user: "a", password: "a" }] },
        B: passing("C"),
        C: passing("D"),
        D: passing(""),
      },
      noAuthUser: "a",
    }),
    provoke: toClientPort(`${CONNECT}PUB u 0\r\n\r\n`),
  },
  renamedSubject: {
    low: 2,
    options: () => ({ mappings: { "*": "$1.$1.$1.$1" } }),
    provoke: toClientPort(`${CONNECT}PUB abc 0\r\n\r\n`),
  },
  endedRequests: answeredAgain(2),
  lateAnswers: answeredAgain(1),
  loggedRefusals: {
    low: 1,
    async provoke(t, server) {
      const { server: hub } = await start(t, { leafnodes: { host: "127.0.0.1", port: -1 } });
      hub.subscribe("s.*", () => {});
      server.remotes.add({ url: hub.leafUrl, denyExports: ["s.1", "s.2", "s.3"] });
      await server.ready({ interest: "s.0", timeout: LONG });
      for (const subject of ["s.1", "s.2", "s.3"]) server.publish(subject, "");
    },
  },
  jsonLevels: { low: 2, provoke: toClientPort('CONNECT {"x":[[]]}\r\n') },
  queueNameLength: { low: 2, provoke: toClientPort(`${CONNECT}SUB a abc 1\r\n`) },
  tracedHeaders: {
    low: 2,
    provoke: toClientPort(`${CONNECT}HPUB a ${TRACED.length} ${TRACED.length}\r\n${TRACED}\r\n`),
  },
  requestValues: inJetStream((api) => api("STREAM.CREATE.S", STREAM)),
  streamInputs: inJetStream((api) => api("STREAM.CREATE.S", { ...STREAM, subjects: ["a", "b"] })),
  waitingPulls: inJetStream(async (api, server) => {
    await api("STREAM.CREATE.S", STREAM);
    await api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { durable_name: "C" } });
    server.subscribe("r.*", () => {});
    for (const reply of ["r.1", "r.2"])
      server.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", "", { reply });
  }),
  schedulePattern: inJetStream(async (api, server) => {
    await api("STREAM.CREATE.S", STREAM);
    server.publish("s.a", "", { headers: { "Nats-Schedule": "@daily" } });
  }),
  backupEntry: inJetStream(async (api, server) => {
    await api("STREAM.CREATE.S", STREAM);
    const restore = (await api("STREAM.RESTORE.T", { config: { name: "T" } })) as {
      deliver_subject: string;
    };
    server.subscribe("chunks", ({ data }) =>
      server.publish(restore.deliver_subject, data, { reply: "r" }),
    );
    await api("STREAM.SNAPSHOT.S", { deliver_subject: "chunks" });
  }),
  endingSubscriptions: {
    low: 1,
    async provoke(t, server) {
      for (const client of [1, 2].map(() => dialPlain(t, server.inner.clientPort))) {
        client.send(`${CONNECT}SUB a 1\r\nPING\r\n`);
        await client.until(/PONG/);
      }
      // As when both have ended, and their closing takes long.
      const { links, observer } = server.inner.engine;
      for (const link of links.values()) if (link.hasConnect) observer.closing?.(link);
    },
  },
};

test("the table has every option of the block", () => {
  deepEqual(Object.keys(CASES), [...BOUNDS.members.keys()]);
});

for (const [member, one] of Object.entries(CASES)) {
  const name = snakeCase(member);
  test(`${name} follows a reload`, { skip: one.skip ?? false }, async (t) => {
    const options = { httpPort: -1, authorization: { timeout: LONG }, ...one.options?.() };
    const { server, log } = await start(t, { ...options, bounds: PATIENT });
    await server.reload({ ...options, bounds: { ...PATIENT, [member]: one.low } });
    await logged(log, new RegExp(`Reloaded: bounds ${name} = ${one.low}(ms)?$`));
    await one.provoke(t, server);
    await logged(log, new RegExp(`Account ".+" reached ${name}: `));
    ok([...server.inner.engine.limits.reached].some(({ bound }) => bound === name));
  });
}

test("the WebSocket listener follows http_headers, up as well", async (t) => {
  const websocket = { host: "127.0.0.1", port: -1, noTls: true };
  const { server } = await start(t, { websocket });
  const ask = (): Promise<string> => {
    const peer = dialPlain(t, server.inner.websocketPort);
    peer.send(`${GET}A: ${"a".repeat(66_000)}\r\n\r\n`);
    return peer.until(/^HTTP\/1.1 \d+/);
  };
  match(await ask(), / 431 /);
  await server.reload({ websocket, bounds: { httpHeaders: 100_000 } });
  match(await ask(), / 400 /);
});

test("a peer that disconnects before its TLS handshake is released at once", async (t) => {
  const { server } = await start(t, { httpsPort: -1, tls: makeCertificate(), bounds: PATIENT });
  const socket = connectTcp(monitorPort(server), "127.0.0.1").resume().end();
  await until("the end", () => socket.destroyed);
});

for (const isSecure of [false, true]) {
  test(`a half-closed client receives a long response${isSecure ? ", under TLS" : ""}`, async (t) => {
    const options = isSecure ? { httpsPort: -1, tls: makeCertificate() } : { httpPort: -1 };
    const { server } = await start(t, { ...options, bounds: PATIENT });
    for (let i = 0; i < 20_000; i++) server.subscribe(`s${i}`, () => {});
    await server.flush();
    const to = { host: "127.0.0.1", port: monitorPort(server), rejectUnauthorized: false };
    const socket = isSecure ? connectTls(to) : connectTcp(to);
    let answer = "";
    socket.on("data", (chunk: Buffer) => (answer += chunk.toString()));
    socket.end("GET /connz?subs=1 HTTP/1.1\r\nHost: x\r\n\r\n");
    await until("the end", () => socket.destroyed);
    ok(answer.includes('"s19999"'), answer.slice(0, 100));
  });
}
