/** Messages that a site's hub does not take must leave room in the site's spool for those that it takes. */
import { deepEqual, equal, ok } from "node:assert/strict";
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

test("a spool that the site's own publishers keep full still passes on a machine's messages", async (t) => {
  const siteRemote = 'spool { subjects: ["own.>"], max_msgs: 100 }';
  const chain = await Chain.start(t, { site: "queue", siteRemote });
  for (let i = 0; i < 150; i++) chain.at("site").publish("own.a", "nobody wants this");
  await run(5 * SECOND);
  equal(lostIn(chain), 50);
  await publishSlowly(chain, 100, "t.a");
  await run(MINUTE);
  equal((await chain.stored()).count, 100);
  ok((lostIn(chain) ?? 0) <= 60, `${lostIn(chain)} were evicted`);
});

test("a spool that a slow uplink keeps full evicts nothing", async (t) => {
  const chain = await Chain.start(t, { ...SMALL, up: 9.6 });
  chain.publish(500);
  await chain.expectAllOnce();
  equal(lostIn(chain), 0);
});
