/** A spool that gets no answer from a stream removes a message only after that stream has synced it. */
import { equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { MINUTE, SECOND } from "../site.ts";
import { clock, run, runUntil } from "../virtual-time.ts";
import { Chain, type ChainOptions } from "./chain.ts";

const { NodeDisk } = await import("../../../../src/storage/node/node-disk.ts");

const SYNC_TIME = 900;

/** Slows the syncs of the hub's messages, and keeps the files that a power cut would leave. */
function watchSyncs(t: TestContext, chain: Chain): { copy: string; count: number } {
  const synced = { copy: chain.copy("hub"), count: 0 };
  t.mock.method(NodeDisk.prototype, "sync", (path: string, done: (error: null) => void) => {
    if (!/\/T-[^/]*\/[^/]*\.log$/.test(path)) return void clock.after(1, () => done(null));
    const copy = chain.copy("hub");
    synced.count++;
    clock.after(SYNC_TIME, () => {
      synced.copy = copy;
      done(null);
    });
  });
  return synced;
}

const messagesOf = async (chain: Chain): Promise<number> =>
  (await chain.at("hub").api("STREAM.INFO.T")).state.messages;

const edge = (permissions = ""): string => `users: [{ user: edge, password: p ${permissions} }]`;
const NO_INBOX = ', permissions { subscribe: ["commands.>"] }';
const APP = "jetstream: enabled, users: [{ user: app, password: p }]";

const CASES: Record<string, ChainOptions> = {
  no_ack: { stream: { no_ack: true } },
  "no_ack behind a site": { stream: { no_ack: true }, site: "queue" },
  "confirm: hub": { spool: "confirm: hub" },
  "a stream import": {
    login: "edge:p",
    hub: `accounts { A { ${APP}, imports: [{ stream { account: B, subject: "t.>" } }] }
      B { ${edge()}, exports: [{ stream: "t.>" }] } }`,
  },
  "a service import without an inbox": {
    login: "edge:p",
    hub: `accounts { A { ${APP}, exports: [{ service: "t.>" }] }
      B { ${edge(NO_INBOX)}, imports: [{ service { account: A, subject: "t.>" } }] } }`,
  },
};

for (const [name, options] of Object.entries(CASES))
  test(`a power cut of the hub loses nothing that has left the spool (${name})`, async (t) => {
    const chain = await Chain.start(t, options);
    const synced = watchSyncs(t, chain);
    for (const count of [1, 3000, 20]) {
      chain.publish(count);
      await run(100);
      const spools = [chain.spoolOf("device"), chain.spoolOf("site")];
      ok(await runUntil(() => spools.every((one) => !one?.queue.count), MINUTE));
      await chain.restart("hub", SECOND, synced.copy);
      equal(await messagesOf(chain), chain.published);
      await run(MINUTE);
    }
  });

test("messages of a leaf node that are not spooled start no sync at once", async (t) => {
  const chain = await Chain.start(t, { stream: { subjects: ["live.>"] } });
  const synced = watchSyncs(t, chain);
  for (let round = 0; round < 4; round++) {
    chain.publish(300, ["live.a"]);
    await run(SECOND);
  }
  equal(synced.count, 0);
  equal(await messagesOf(chain), 1200);
});

test("a link keeps getting PONGs after a reload has turned JetStream off", async (t) => {
  const chain = await Chain.start(t, { stream: { subjects: ["live.>"], no_ack: true } });
  const link = chain.servers.get("device")?.remotes.all[0]?.link;
  chain.at("device").publishWithHeader("live.a", "Nats-Msg-Id: 1", "reply");
  await run(500);
  equal(await messagesOf(chain), 1);
  await chain.reload("hub", (text) => text.replace(/jetstream \{[^}]*\}/, ""));
  await run(10 * MINUTE);
  equal(link?.state, "active");
});

for (const stream of [{ max_msgs_per_subject: 1 }, { retention: "workqueue" }])
  test(`the IDs of messages that leave a stream keep to a sync interval (${Object.keys(stream).join()})`, async (t) => {
    const chain = await Chain.start(t, { stream, jetstream: 'sync_interval: "2m"' });
    const hub = chain.at("hub");
    hub.subscribe("jobs");
    const config = { durable_name: "C", deliver_subject: "jobs", ack_policy: "explicit" };
    await hub.api("CONSUMER.CREATE.T.C", { stream_name: "T", config });
    await run(30 * SECOND);
    let syncs = 0;
    t.mock.method(NodeDisk.prototype, "sync", (path: string, done: (error: null) => void) => {
      if (path.includes("/T-") && !path.includes("/consumers/")) syncs++;
      clock.after(1, () => done(null));
    });
    for (let round = 0; round < 30; round++) {
      chain.publish(10);
      await run(SECOND);
      ok(await runUntil(() => chain.spoolOf("device")?.queue.count === 0, MINUTE));
      for (let seq = chain.published - 9; seq <= chain.published; seq++)
        hub.publish(`$JS.ACK.T.C.1.${seq}.${seq}.0.0`, "");
    }
    await run(SECOND);
    ok((await messagesOf(chain)) <= 1);
    equal(syncs, 0);
  });
