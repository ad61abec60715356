/** Messages that a site's hub does not take must leave room in the site's spool for those that it takes. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { MINUTE, SECOND } from "../site.ts";
import { run } from "../virtual-time.ts";
import { Chain } from "./chain.ts";

const SMALL = { site: "queue", siteRemote: "spool { max_msgs: 100 }" } as const;
const lostIn = (chain: Chain) => chain.spoolOf("site")?.state.discarded.maxMsgs;

async function publishSlowly(chain: Chain, count: number, subject: string): Promise<void> {
  for (let i = 0; i < count; i += 5) {
    chain.publish(5, [subject]);
    await run(SECOND);
  }
}

test("a full stream at the hub stops no other subject, and loses nothing", async (t) => {
  const chain = await Chain.start(t, { ...SMALL, stream: { max_msgs: 5, discard: "new" } });
  const others = [chain.at("hub").subscribe("u.>"), chain.at("site").subscribe("u.>")];
  await publishSlowly(chain, 200, "t.a");
  chain.publish(50, ["u.a"]);
  await run(MINUTE);
  for (const { count, repeats } of others) deepEqual([count, repeats], [50, 0]);
  await chain.configure("UPDATE");
  await chain.drain();
  const { count, repeats } = await chain.stored();
  deepEqual([count, repeats, lostIn(chain)], [200, 0, 0]);
});

for (const isLocal of [false, true])
  test(`a subject that the hub denies stops no other (local subscriber: ${isLocal})`, async (t) => {
    const site = '{ user: site, password: p, permissions { publish { deny: ["u.>"] } } }';
    const hub = `authorization { users: [{ user: app, password: p }, ${site}] }`;
    const chain = await Chain.start(t, { ...SMALL, hub, login: "site:p" });
    chain.at("hub").subscribe("*.a");
    const local = chain.at("site").subscribe(isLocal ? "u.>" : "other");
    await run(5 * SECOND);
    await publishSlowly(chain, 200, "u.a");
    chain.publish(50);
    await run(MINUTE);
    const waiting = [chain.spoolOf("device"), chain.spoolOf("site")].map((one) => one?.queue.count);
    deepEqual([(await chain.stored()).count, local.count], [50, isLocal ? 200 : 0]);
    deepEqual(waiting, isLocal ? [0, 0] : [110, 90]);
  });

for (const cause of ["a burst", "an outage"])
  test(`a backlog from ${cause} that a full stream refuses stops no other subject`, async (t) => {
    const siteRemote = 'spool { subjects: ["t.>"], max_msgs: 100 }';
    const stream = { max_msgs: 1, discard: "new" };
    const chain = await Chain.start(t, { site: "queue", siteRemote, stream });
    const other = chain.at("hub").subscribe("u.>");
    chain.publish(1);
    await run(5 * SECOND);
    if (cause === "an outage") chain.cut();
    await run(SECOND);
    chain.publish(199);
    await run(5 * SECOND);
    chain.wan.isOn = true;
    await run(MINUTE);
    chain.publish(50, ["u.a"]);
    await run(MINUTE);
    deepEqual([other.count, other.repeats], [50, 0]);
    await chain.configure("UPDATE");
    await chain.drain();
    const { count, repeats } = await chain.stored();
    deepEqual([count, repeats, lostIn(chain)], [200, 0, 0]);
  });

test("a spool that has overflowed in an outage evicts nothing that a full stream takes later", async (t) => {
  const chain = await Chain.start(t, { ...SMALL, stream: { max_msgs: 1, discard: "new" } });
  chain.at("site").subscribe("t.>");
  const other = chain.at("hub").subscribe("u.>");
  chain.publish(1);
  await run(5 * SECOND);
  chain.cut();
  await publishSlowly(chain, 105, "t.a");
  equal(lostIn(chain), 5);
  chain.wan.isOn = true;
  await run(MINUTE);
  chain.publish(50, ["u.a"]);
  await run(MINUTE);
  await chain.configure("UPDATE");
  await chain.drain();
  deepEqual([(await chain.stored()).count, other.count, lostIn(chain)], [101, 50, 5]);
});

test("a machine's messages evict nothing that the site's own publishers have stored", async (t) => {
  const siteRemote = 'spool { subjects: ["own.>"], max_msgs: 100 }';
  const chain = await Chain.start(t, { site: "queue", siteRemote });
  for (let i = 0; i < 150; i++) chain.at("site").publish("own.a", `{"n":${i}}`);
  await publishSlowly(chain, 20, "t.a");
  const late = chain.at("hub").subscribe("own.>");
  await chain.expectAllOnce();
  deepEqual([late.count, lostIn(chain)], [100, 50]);
});

test("a newer value of a latest subject needs no reserve", async (t) => {
  const siteRemote = 'spool { subjects: ["t.>", "u.>"], latest: ["u.>"], max_msgs: 100 }';
  const chain = await Chain.start(t, { site: "queue", siteRemote, stream: null });
  chain.publish(1, ["u.a"]);
  await publishSlowly(chain, 95, "t.a");
  chain.publish(1, ["u.a"]);
  await run(5 * SECOND);
  equal(chain.spoolOf("site")?.state.replaced, 1);
});

test("a spool that a slow uplink keeps full evicts nothing", async (t) => {
  const chain = await Chain.start(t, { ...SMALL, up: 9.6 });
  chain.publish(500);
  await chain.expectAllOnce();
  equal(lostIn(chain), 0);
});
