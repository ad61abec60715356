/** Nothing that one account claims or sends closes a route or gateway, which all accounts share. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import type { Key } from "../../auth/fixtures.ts";
import { Operator, user } from "../operators.ts";
import { type Peer, until } from "../peers.ts";

const PARENT = `NATS/1.0\r\ntraceparent: 00-${"5e".repeat(16)}-${"7a".repeat(8)}-01\r\n\r\n`;
const TRACED = `HPUB ask ${PARENT.length} ${PARENT.length}\r\n${PARENT}\r\n`;
const ASK = { subject: "ask", type: "service" };
const long = (length: number): string => "x".repeat(length);

interface Case {
  readonly exporter: Record<string, unknown>;
  readonly import: Record<string, unknown>;
  readonly send: string;
  readonly options?: StartOptions;
}

const traceTo = (dest: string): Case => ({
  exporter: { exports: [{ ...ASK, allow_trace: true }], trace: { dest, sampling: 100 } },
  import: ASK,
  send: TRACED,
});
const streamOf = (subject: string): Case => ({
  exporter: { exports: [{ subject: ">", type: "stream" }] },
  import: { subject, type: "stream" },
  send: "SUB > 1\r\nSUB > queue 2\r\n",
});

const CASES: Record<string, Case> = {
  "a gateway's reply as the trace destination": traceTo("_GR_.x"),
  "a subject of Raft as the trace destination": traceTo("$NRG.x"),
  "an import of 70 KB": streamOf(long(70_000)),
  "an import that matches nothing": streamOf("a.>.b"),
  "a long mapping with a small max_control_line": {
    exporter: { exports: [ASK], mappings: { ask: [{ subject: long(16_200), weight: 100 }] } },
    import: ASK,
    send: "PUB ask 0\r\n\r\n",
    options: { maxControlLine: 1000 },
  },
};

async function linked(t: TestContext, kind: string, operator: Operator, more: StartOptions) {
  const at = { host: "127.0.0.1", port: -1 };
  const isRoute = kind === "route";
  const a = await operator.start(t, {
    ...more,
    serverName: "a",
    ...(isRoute ? { cluster: { name: "C", ...at } } : { gateway: { name: "a", ...at } }),
  });
  const url = `nats://127.0.0.1:${a.server.inner.listeners.port(isRoute ? "routes" : "gateways")}`;
  const b = await operator.start(t, {
    ...more,
    serverName: "b",
    ...(isRoute
      ? { cluster: { name: "C", ...at, routes: [url] } }
      : { gateway: { name: "b", ...at, gateways: [{ name: "a", url }] } }),
  });
  return [a, b] as const;
}

/** Sends until the word arrives, which needs the link and the receiver's interest. */
async function crosses(from: Peer, to: Peer, subject: string, word: string): Promise<void> {
  await until(`${word} across the link`, () => {
    from.send(`PUB ${subject} ${word.length}\r\n${word}\r\n`);
    return to.received.includes(word);
  });
}

test("a member with a small max_control_line reaches all queue groups of one with the default", async (t) => {
  const operator = new Operator();
  const account = operator.account({});
  const cluster = { name: "C", host: "127.0.0.1", port: -1 };
  const a = await operator.start(t, { serverName: "a", cluster, maxControlLine: 1000 });
  const routes = [`nats://127.0.0.1:${a.server.inner.listeners.port("routes")}`];
  const b = await operator.start(t, { serverName: "b", cluster: { ...cluster, routes } });
  const [here, there] = [await user(t, a.server, account), await user(t, b.server, account)];
  for (let i = 0; i < 600; i++) there.send(`SUB jobs ${String(i).padStart(36, "q")} ${i}\r\n`);
  there.send("SUB hello last\r\n");
  await crosses(here, there, "hello", "ready");
  here.send("PUB jobs 0\r\n\r\n");
  await crosses(here, there, "hello", "done");
  assert.equal(there.received.match(/MSG jobs /g)?.length, 600);
});

for (const kind of ["route", "gateway"]) {
  for (const [name, { exporter: claims, import: wanted, send, options }] of Object.entries(CASES)) {
    test(`a ${kind} survives ${name}`, async (t) => {
      const operator = new Operator();
      const exporter = operator.account(claims);
      const importer = operator.account({ imports: [{ ...wanted, account: exporter.public }] });
      const [a, b] = await linked(t, kind, operator, options ?? {});
      const listener = async ({ server }: typeof a, account: Key): Promise<Peer> => {
        const peer = await user(t, server, account);
        peer.send("SUB > 1\r\n");
        return peer;
      };
      const [here, there] = [await listener(a, exporter), await listener(b, exporter)];
      await crosses(here, there, "hello", "ready");
      await crosses(there, here, "hello", "steady");
      const closes = (): string[] =>
        [...a.log, ...b.log].filter((line) =>
          /(Router|Gateway) connection closed: (?!Dup)|(Route|Gateway) Error/.test(line),
        );
      const client = await user(t, a.server, importer);
      client.send(`${send}PING\r\n`);
      await client.until(/PONG/);
      await crosses(here, there, "hello", "forth");
      await crosses(there, here, "hello", "back");
      assert.deepEqual(closes(), []);
    });
  }
}
