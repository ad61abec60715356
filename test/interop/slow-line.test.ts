/**
 * A hub that sends its leaf far more than the line between them takes, with short pings. Real processes and
 * kernels; the leaf is Frond's or the reference, which with a hub of its own kind reconnects again and again
 * (its issue #7615).
 */
import { ok, equal } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { FaultProxy } from "../../src/testing/index.ts";
import { frondServer, natsServer, type Program, ServerUnderTest, skipWithout } from "./servers.ts";

/** 50 kbit/s. */
const RATE = 6250;
const MAX_PENDING = 512 * 1024;
const SIZE = 1000;
/** 1 Mbit/s. */
const EVERY_MS = 8;
/** At 50 kbit/s these take 15 seconds, which is longer than a PONG may take. */
const STEADY = 90;
const BACKLOG = 200;
const PATIENCE_MS = 300_000;
/**
 * A PONG may take 8 s. The line's burst allowance can make the send window double once, to 32 KB or
 * 5 s. Without a window, a PONG would wait behind `MAX_PENDING` for more than a minute.
 */
const PINGS = `ping_interval: "2s", ping_max: 4`;

interface Linkz {
  readonly accepted: readonly {
    readonly link: { readonly pending_bytes: number };
    readonly out: { readonly msgs: number; readonly dropped: number };
  }[];
}

async function linkz(port: number): Promise<Linkz> {
  const answer = await fetch(`http://127.0.0.1:${port}/linkz`);
  return (await answer.json()) as Linkz;
}

/** Resident memory in bytes, or 0 where the system does not tell. */
function memoryOf(pid: number): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) * 1024;
  } catch {
    return 0;
  }
}

async function run(t: TestContext, leafKind: Program): Promise<void> {
  const hub = await ServerUnderTest.start(
    t,
    frondServer,
    `listen: "127.0.0.1:-1", http: "127.0.0.1:-1", ${PINGS}
     leafnodes { listen: "127.0.0.1:-1", no_advertise: true, compression: off,
                 max_pending: ${MAX_PENDING}, pending_policy: drop }`,
  );
  const monitor = Number((await hub.said(/Starting http monitor on .*:(\d+)/))[1]);
  const proxy = await FaultProxy.start({ port: await hub.leafPort(), up: RATE, down: RATE });
  t.after(() => proxy.close());
  const leaf = await ServerUnderTest.start(
    t,
    leafKind,
    `listen: "127.0.0.1:-1", ${PINGS}
     leafnodes { reconnect: 1, remotes [ { url: "nats://127.0.0.1:${proxy.port}", compression: off } ] }`,
  );
  await leaf.said(/Leafnode connection created/);
  const publisher = await connect({ port: await hub.clientPort() });
  const subscriber = await connect({ port: await leaf.clientPort() });
  t.after(() => publisher.close());
  t.after(() => subscriber.close());
  let received = 0;
  let last = -1;
  let isOrdered = true;
  subscriber.subscribe("feed", {
    callback: (_error, message) => {
      const n = Number.parseInt(message.string(), 10);
      isOrdered &&= n > last;
      last = n;
      received++;
    },
  });
  let isReady = false;
  subscriber.subscribe("ready", { callback: () => void (isReady = true) });
  await subscriber.flush();
  await patiently("interest to cross", () => {
    publisher.publish("ready");
    return isReady;
  });
  let sent = 0;
  const feed = setInterval(() => {
    publisher.publish("feed", `${sent++} `.padEnd(SIZE, "x"));
  }, EVERY_MS);
  t.after(() => clearInterval(feed));
  const look = async (): Promise<Linkz["accepted"][number]> => {
    const [link] = (await linkz(monitor)).accepted;
    ok(link !== undefined, `the link is down:\n${hub.text}\n${leaf.text}`);
    ok(link.link.pending_bytes <= MAX_PENDING, `${link.link.pending_bytes} bytes wait`);
    return link;
  };
  let { dropped } = (await look()).out;
  await patiently(
    "something to be dropped",
    async () => (dropped = (await look()).out.dropped) > 0,
  );
  // The line itself is the clock: so many messages take it longer than a few PINGs.
  const [receivedBefore, droppedBefore] = [received, dropped];
  const memoryBefore = memoryOf(hub.child.pid ?? 0);
  await patiently("the line to go on", async () => {
    ({ dropped } = (await look()).out);
    return received > receivedBefore + STEADY && dropped > droppedBefore;
  });
  const memory = memoryOf(hub.child.pid ?? 0);
  clearInterval(feed);
  await publisher.flush();
  t.diagnostic(
    `${dropped} of ${sent} dropped, ` +
      `memory ${(memoryBefore / 1e6).toFixed(0)} -> ${(memory / 1e6).toFixed(0)} MB`,
  );
  equal(proxy.connections, 1, `the link was made ${proxy.connections} times:\n${leaf.text}`);
  ok(isOrdered, "messages came out of order");
  ok(memory < memoryBefore + 20e6, `memory grew from ${memoryBefore} to ${memory}`);
  ok(/Slow Leafnode: dropping messages, max_pending of \d+ bytes reached/.test(hub.text), hub.text);

  // With a line that takes it, everything that was not dropped arrives.
  proxy.throttle(Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY);
  await patiently("all that was not dropped", async () => {
    ({ dropped } = (await look()).out);
    return received + dropped === sent;
  });
  await hub.said(/Slow Leafnode Recovered: \d+ messages/);
}

/** A hub of the reference's holds its PONGs behind megabytes of its own; our leaf must not take that for its own doing. */
async function upstream(t: TestContext): Promise<void> {
  const hub = await ServerUnderTest.start(
    t,
    natsServer,
    `listen: "127.0.0.1:-1", ${PINGS}
     leafnodes { listen: "127.0.0.1:-1", no_advertise: true, compression: off }`,
  );
  const proxy = await FaultProxy.start({ port: await hub.leafPort(), up: RATE, down: RATE });
  t.after(() => proxy.close());
  const leaf = await ServerUnderTest.start(
    t,
    frondServer,
    `listen: "127.0.0.1:-1", ${PINGS}
     leafnodes { remotes [ { url: "nats://127.0.0.1:${proxy.port}", compression: off } ] }`,
  );
  await leaf.said(/Leafnode connection created/);
  const above = await connect({ port: await hub.clientPort() });
  const below = await connect({ port: await leaf.clientPort() });
  t.after(() => above.close());
  t.after(() => below.close());
  let received = 0;
  below.subscribe("feed", { callback: () => void received++ });
  let heard = -1;
  above.subscribe("up", {
    callback: (_error, message) => void (heard = Number(message.string())),
  });
  await Promise.all([above.flush(), below.flush()]);
  await patiently("interest to cross", () => {
    below.publish("up", "0");
    return heard === 0;
  });
  const payload = "".padEnd(SIZE, "x");
  let sent = 0;
  const feed = setInterval(() => {
    above.publish("feed", payload);
    sent++;
  }, EVERY_MS);
  t.after(() => clearInterval(feed));
  await patiently("a backlog", () => received > 0 && sent > received + BACKLOG);
  let n = 0;
  await patiently("the line to go on", async () => {
    const ahead = sent;
    below.publish("up", String(++n));
    await patiently("a message to come up", () => heard === n);
    ok(received < ahead, "it had to wait until the hub's backlog was through");
    return received > STEADY;
  });
  equal(proxy.connections, 1, leaf.text);
}

/** Waits for what needs no more than time. */
async function patiently(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const end = Date.now() + PATIENCE_MS;
  while (!(await holds())) {
    ok(Date.now() < end, `still waiting for ${what}`);
    await sleep(50);
  }
}

test("a 50 kbit/s link stays up under a load of 1 Mbit/s", { concurrency: true }, async (t) => {
  await Promise.all([
    ...[frondServer, natsServer].map((kind) =>
      t.test(
        `a leaf of ${kind.name} stays connected, what its hub drops is counted`,
        { skip: skipWithout(kind), timeout: 3 * PATIENCE_MS },
        (one) => run(one, kind),
      ),
    ),
    t.test(
      "a leaf of frond stays connected to a hub of nats-server, and is heard at once",
      { skip: skipWithout(natsServer), timeout: 3 * PATIENCE_MS },
      upstream,
    ),
  ]);
});
