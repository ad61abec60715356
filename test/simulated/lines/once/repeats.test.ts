/** A Frond stream stores a spool's message once, however long the outage, and never drops a new one. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { repoUrl } from "../../../support/root.ts";
import { MINUTE, SECOND } from "../site.ts";
import { run, runUntil } from "../virtual-time.ts";
import { Chain, type ChainOptions } from "./chain.ts";

const OUTAGE = 10 * MINUTE;

async function warm(t: TestContext, options?: ChainOptions): Promise<Chain> {
  const chain = await Chain.start(t, options);
  chain.publish(1);
  await chain.drain();
  return chain;
}

const OUTAGES: Record<string, (chain: Chain) => Promise<void>> = {
  "an outage": () => run(OUTAGE),
  "a stop of the hub": (chain) => chain.restart("hub", OUTAGE),
  "a crash of the hub": (chain) => chain.crash("hub", OUTAGE),
  "a crash of the device": (chain) => chain.crash("device", OUTAGE),
};

for (const [name, outage] of Object.entries(OUTAGES))
  for (const site of ["none", "queue", "spool"] as const)
    test(`unanswered messages are stored once after ${name} (site: ${site})`, async (t) => {
      const chain = await warm(t, { site });
      await chain.publishUnanswered(20);
      equal((await chain.stored()).count, 21);
      await outage(chain);
      await chain.expectAllOnce();
    });

for (const spool of ["", "batch: true"])
  for (const site of ["none", "queue", "spool"] as const)
    test(`a backlog that is restored from a copy is stored once (site: ${site}) ${spool}`, async (t) => {
      const chain = await warm(t, { site, spool });
      chain.cut(site === "none" ? chain.wan : chain.lan);
      chain.publish(600);
      await run(SECOND);
      const copy = chain.copy("device");
      await chain.expectAllOnce();
      await chain.restart("hub", OUTAGE);
      await chain.restart("device", SECOND, copy);
      ok((chain.spoolOf("device")?.queue.count ?? 0) > 0);
      chain.publish(100);
      await chain.expectAllOnce();
    });

test("a batch that an outage interrupts is stored once", async (t) => {
  const chain = await warm(t, { spool: "batch: true", up: 256 });
  chain.cut();
  chain.publish(5000);
  await run(MINUTE);
  chain.wan.isOn = true;
  ok(await runUntil(() => (chain.spoolOf("device")?.state.batches?.confirmed ?? 0) > 0, OUTAGE));
  chain.cut();
  await run(OUTAGE);
  await chain.expectAllOnce();
});

test("a spool that alternates between two streams repeats nothing in either", async (t) => {
  const chain = await warm(t, { up: 100_000 });
  await chain.at("hub").api("STREAM.CREATE.U", { name: "U", subjects: ["u.>"] });
  await run(5 * SECOND);
  await chain.publishUnanswered(700, ["t.a", "u.a", "u.a", "t.a", "u.a", "t.a", "t.a"]);
  await chain.crash("hub", OUTAGE);
  await chain.drain();
  const [first, second] = [await chain.stored("T"), await chain.stored("U")];
  deepEqual([first.count + second.count, first.repeats, second.repeats], [701, 0, 0]);
});

test("the IDs of messages that have left the stream survive a crash", async (t) => {
  const chain = await warm(t, { stream: { max_msgs: 1 } });
  await chain.publishUnanswered(20);
  await run(2 * SECOND);
  await chain.crash("hub", OUTAGE);
  await chain.drain();
  const { state } = await chain.at("hub").api("STREAM.INFO.T");
  equal((state as { last_seq?: number }).last_seq, 21);
});

test("a stream in another account recognises repeats through a service import", async (t) => {
  const hub = `accounts {
    A { jetstream: enabled, users: [{ user: app, password: p }], exports: [{ service: "t.>" }] }
    B { users: [{ user: edge, password: p }], imports: [{ service { account: A, subject: "t.>" } }] } }`;
  const chain = await warm(t, { hub, login: "edge:p" });
  await chain.publishUnanswered(20);
  await run(OUTAGE);
  await chain.expectAllOnce();
});

test("a virtual machine that is resumed twice loses no message", async (t) => {
  const chain = await warm(t);
  const snapshot = chain.copy("device");
  for (const isLinkDead of [false, true]) {
    await chain.restart("device", OUTAGE, snapshot);
    await run(15 * SECOND);
    chain.spoolOf("device")?.queue.setIdToken("0123456789");
    if (isLinkDead) chain.wan.forget();
    chain.publish(20);
    await chain.expectAllOnce();
  }
});

for (const isSiteVolatile of [false, true])
  test(`a twice resumed machine loses nothing that waits at a site (volatile: ${isSiteVolatile})`, async (t) => {
    const chain = await Chain.start(t, { site: "queue", isSiteVolatile });
    chain.at("site").subscribe("t.>");
    const snapshot = chain.copy("device");
    for (let i = 0; i < 2; i++) {
      await chain.restart("device", OUTAGE, snapshot);
      await run(15 * SECOND);
      chain.spoolOf("device")?.queue.setIdToken("0123456789");
      chain.cut();
      await run(SECOND);
      chain.publish(20);
      await run(5 * SECOND);
      chain.lan.reset();
      await run(15 * SECOND);
      await chain.expectAllOnce();
    }
  });

for (const site of ["none", "spool"] as const)
  test(`a tool may publish a generated ID again, also through a restart (site: ${site})`, async (t) => {
    const chain = await Chain.start(t, { site });
    chain.spoolOf("device")?.queue.setIdToken("0123456789");
    chain.publish(1);
    await chain.drain();
    for (const name of site === "none" ? (["device"] as const) : (["device", "site"] as const)) {
      chain.cut();
      const body = `{"n":${++chain.published}}`;
      chain.at("device").publishWithHeader("t.a", "Nats-Msg-Id: ~0123456781", "", body);
      await run(5 * SECOND);
      await chain.restart(name, OUTAGE);
      await chain.expectAllOnce();
    }
  });

test("a hub whose IDs are newer than its messages stores those messages again", async (t) => {
  const chain = await warm(t);
  const old = chain.copy("hub");
  await chain.publishUnanswered(20);
  await run(OUTAGE);
  const mixed = chain.copy("hub");
  cpSync(old, mixed, { recursive: true, filter: (path) => !path.includes("spool-ids") });
  await chain.restart("hub", SECOND, mixed);
  await chain.expectAllOnce();
});

/** The hub has stored 21 messages and kept the last. The device has 20 of them. Never change the fixture. */
test("the IDs of format version 1 are read", async (t) => {
  const fixture = readFileSync(repoUrl("test/simulated/lines/once/spool-ids-1.json.gz"));
  const stores: Record<"hub" | "device", Record<string, string>> = JSON.parse(
    gunzipSync(fixture).toString(),
  );
  const chain = await Chain.start(t, { stream: null });
  chain.cut();
  for (const name of ["hub", "device"] as const) {
    const folder = `${chain.copy(name)}-fixture`;
    for (const [path, data] of Object.entries(stores[name])) {
      mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
      writeFileSync(`${folder}/${path}`, Buffer.from(data, "base64"));
    }
    await chain.restart(name, OUTAGE, folder);
  }
  equal(chain.spoolOf("device")?.queue.count, 20);
  await chain.drain();
  const { state } = await chain.at("hub").api("STREAM.INFO.T");
  equal((state as { last_seq?: number }).last_seq, 21);
});

test("a work queue that crashes right after its reader's acks stores no repeat", async (t) => {
  const chain = await warm(t, { stream: { retention: "workqueue", duplicate_window: 2e9 } });
  await chain.publishUnanswered(20);
  await run(5 * SECOND);
  const hub = chain.at("hub");
  const config = { durable_name: "C", ack_policy: "explicit", deliver_subject: "work" };
  const { messages } = hub.subscribe("work");
  await hub.api("CONSUMER.CREATE.T.C", { stream_name: "T", config });
  ok(await runUntil(() => messages.length === 21, SECOND));
  for (let seq = 1; seq <= 21; seq++) hub.publish(`$JS.ACK.T.C.1.${seq}.${seq}.0.0`, "+ACK");
  await run(100);
  equal((await hub.api("STREAM.INFO.T")).state.messages, 0);
  await chain.crash("hub", OUTAGE);
  await chain.drain();
  equal((await chain.at("hub").api("STREAM.INFO.T")).state.messages, 0);
});
