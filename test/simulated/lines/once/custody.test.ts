/** What `safe` covers: trials at further servers, streams that cannot answer, and spools in both directions. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { MINUTE, SECOND } from "../site.ts";
import { clock, run, runUntil, seedMathRandom } from "../virtual-time.ts";
import { type Hop, type Node, type Place, Tree } from "./tree.ts";

type Change = Partial<Place> & Pick<Place, "name">;

const USUAL = { above: [], hasStoreDir: true, spooled: [], stream: null, maps: false };
const MACHINE = { name: "machine", spooled: ["t.>", "u.>"] };

async function start(t: TestContext, ...changes: Change[]): Promise<[Tree, ...Node[]]> {
  seedMathRandom(1);
  const places = changes.map((change) => ({ ...USUAL, allowsInbox: true, ...change }));
  const tree = new Tree(t, places, 2000);
  await tree.start();
  return [tree, ...tree.nodes];
}

const hopOf = ({ hops }: Tree, node?: Node): Hop => hops.find(({ lower }) => lower === node) as Hop;
const waiting = (node?: Node): number => [...(node?.spooled() ?? [])].length;

function publish(node: Node | undefined, from: number, to: number, ...subjects: string[]): void {
  for (let n = from; n <= to; n++)
    node?.app.publish(subjects[n % subjects.length] ?? "t.a", `{"n":${n}}`);
}

const limit = (node: Node | undefined, max_msgs: number): Promise<unknown> | undefined =>
  node?.owner.api("STREAM.UPDATE.T", { name: "T", subjects: ["t.>"], max_msgs, discard: "new" });

async function expectStored(source: Node | undefined, node: Node | undefined, count: number) {
  ok(await runUntil(() => waiting(source) === 0, 10 * MINUTE), `${waiting(source)} still wait`);
  await run(5 * SECOND);
  const stored = await node?.stored();
  deepEqual([stored?.count, stored?.repeats], [count, 0]);
}

for (const [stream, jetstream] of [
  ["own", ""],
  ["own", 'domain: ""'],
  ["service", ""],
] as const)
  for (const relays of [[], ["relay"]])
    test(`a far stream's refusals keep a first backlog (${stream}, ${relays.length} between) ${jetstream}`, async (t) => {
      const [tree, machine, archive] = await start(
        t,
        { ...MACHINE, above: ["hub"] },
        { name: "archive", above: [relays[0] ?? "hub"], stream, jetstream },
        ...relays.map((name) => ({ name, above: ["hub"] })),
        { name: "hub" },
      );
      await limit(archive, 10);
      tree.disks.syncTimes.set(archive?.dir ?? "", 2 * SECOND);
      publish(machine, 1, 100, "t.a", "t.b");
      await run(MINUTE);
      equal(waiting(machine), 90);
      await limit(archive, -1);
      await expectStored(machine, archive, 100);
    });

for (const stream of [null, "own"] as const)
  test(`a silent leaf node delays the hub's subscribers by no trial (JetStream there: ${stream !== null})`, async (t) => {
    const [tree, machine, far, hub] = await start(
      t,
      { ...MACHINE, above: ["hub"] },
      { name: "far", above: ["hub"], stream },
      { name: "hub", stream: "own" },
    );
    const { line } = hopOf(tree, far);
    line.isOn = false;
    for (let n = 1; n <= 20; n++) {
      publish(machine, n, n, "u.a");
      await run(3 * SECOND);
      equal(hub?.plain.count, n);
    }
    // A stream there could still refuse the messages, until its link has ended.
    equal(waiting(machine), stream === null ? 0 : 20);
    line.reset();
    await run(5 * SECOND);
    deepEqual([waiting(machine), hub?.plain.repeats], [0, 0]);
  });

test("the answer to a trial overtakes a download, as the word does", async (t) => {
  const [tree, machine, hub] = await start(
    t,
    { ...MACHINE, above: ["hub"] },
    { name: "hub", stream: "service" },
  );
  await limit(hub, 1);
  hub?.owner.publish("t.first", '{"n":0}');
  machine?.app.subscribe("download");
  // The lookup that this starts would wait for the download too.
  publish(machine, 0, 0, "u.a");
  await run(5 * SECOND);
  hopOf(tree, machine).line.down.rate = 8;
  for (let i = 0; i < 300; i++)
    hub?.app.publish("download", Array.from({ length: 50 }, Math.random).join());
  publish(machine, 1, 5);
  await run(2 * MINUTE);
  equal(waiting(machine), 5);
});

test("a stream that cannot answer loses nothing to a full disk, which ends no link", async (t) => {
  const [tree, machine, hub] = await start(
    t,
    { ...MACHINE, above: ["hub"] },
    { name: "hub", stream: "stream" },
  );
  tree.disks.full.add(hub?.dir ?? "");
  publish(machine, 1, 100);
  await run(MINUTE);
  deepEqual([waiting(machine), hopOf(tree, machine).line.dials.length], [100, 1]);
  tree.disks.full.clear();
  await expectStored(machine, hub, 100);
});

test("a stream that cannot answer loses nothing to a failure between two PINGs", async (t) => {
  const [tree, machine, hub] = await start(
    t,
    { ...MACHINE, above: ["hub"] },
    { name: "hub", stream: "stream" },
  );
  publish(machine, 1, 1);
  await run(3 * SECOND);
  // The spool sends no second PING within a round trip.
  hopOf(tree, machine).line.roundTrip = 4 * SECOND;
  publish(machine, 2, 2);
  clock.after(2050, () => tree.disks.full.add(hub?.dir ?? ""));
  clock.after(2450, () => tree.disks.full.clear());
  for (let n = 3; n <= 6; n++) {
    await run(100);
    publish(machine, n, n);
  }
  await run(SECOND);
  await expectStored(machine, hub, 6);
});

test("a stream that cannot answer loses nothing to an overload", async (t) => {
  const [tree, machine, site] = await start(
    t,
    { ...MACHINE, above: ["site"] },
    {
      name: "site",
      above: ["hub"],
      stream: "service",
      allowsInbox: false,
      jetstream: "max_buffered_msgs: 100",
    },
    { name: "hub" },
  );
  tree.disks.syncTimes.set(site?.dir ?? "", 2 * SECOND);
  for (let round = 0; round < 6; round++) {
    publish(machine, 1 + 30 * round, 30 + 30 * round);
    await run(100);
  }
  await expectStored(machine, site, 180);
  ok(tree.log.some((line) => line.includes("excessive stream ingest rate")));
});

test("a full disk behind a service import holds up only the stream's subjects", async (t) => {
  const [tree, machine, hub] = await start(
    t,
    { ...MACHINE, above: ["hub"] },
    { name: "hub", stream: "service" },
  );
  tree.disks.full.add(hub?.dir ?? "");
  publish(machine, 1, 20, "t.a", "u.a");
  await run(30 * SECOND);
  equal(waiting(machine), 10);
  tree.disks.full.clear();
  await expectStored(machine, hub, 10);
  equal(hopOf(tree, machine).line.dials.length, 1);
});

test("a hub's spool keeps what a device's stream cannot write, and cannot refuse", async (t) => {
  const [tree, , device, hub] = await start(
    t,
    { name: "machine" },
    { name: "device", above: ["hub"], stream: "stream" },
    { name: "hub", leafnodes: 'spools: [{ name: device, account: A, subjects: ["t.>"] }]' },
  );
  tree.disks.full.add(device?.dir ?? "");
  publish(hub, 1, 50);
  await run(MINUTE);
  equal(waiting(hub), 50);
  tree.disks.full.clear();
  await expectStored(hub, device, 50);
});

for (const spool of ["", "confirm: stream"])
  for (const hasStoreDir of [false, true])
    test(`a site without an inbox keeps what the stream refuses (store_dir: ${hasStoreDir}) ${spool}`, async (t) => {
      const [, machine, site, hub] = await start(
        t,
        { ...MACHINE, above: ["site"], spool },
        { name: "site", above: ["hub"], hasStoreDir },
        { name: "hub", stream: "own", allowsInbox: false },
      );
      await limit(hub, 10);
      publish(machine, 1, 50);
      await run(MINUTE);
      ok(waiting(hasStoreDir ? site : machine) >= 40);
      await limit(hub, -1);
      ok(await runUntil(() => waiting(site) === 0, 10 * MINUTE));
      await expectStored(machine, hub, 50);
    });

test("a site without JetStream takes over the messages of a login without an inbox", async (t) => {
  const [tree, machine, site, hub] = await start(
    t,
    { ...MACHINE, above: ["site"] },
    { name: "site", above: ["hub"], allowsInbox: false },
    { name: "hub", stream: "own" },
  );
  const { line } = hopOf(tree, site);
  line.isOn = false;
  line.reset();
  publish(machine, 1, 50);
  await run(MINUTE);
  deepEqual([site?.plain.count, waiting(site)], [50, 50]);
  line.isOn = true;
  await expectStored(site, hub, 50);
  ok(!tree.log.some((text) => text.includes("has no inbox")));
});

test("a queue group at the hub gets a job once, whatever the machine knew of it", async (t) => {
  const [tree, machine, site, hub] = await start(
    t,
    { ...MACHINE, above: ["site"] },
    { name: "site", above: ["hub"] },
    { name: "hub" },
  );
  const [lan, wan] = [hopOf(tree, machine).line, hopOf(tree, site).line];
  const atHub = hub?.app.subscribe("u.> workers");
  const atMachine = machine?.app.subscribe("u.> workers");
  wan.isOn = false;
  wan.reset();
  await run(SECOND);
  // The site reads these jobs after the hub's interest, and after the machine's worker has left.
  lan.pauseHub();
  publish(machine, 1, 10, "u.a");
  machine?.app.unsubscribe(0);
  publish(machine, 11, 20, "u.a");
  wan.isOn = true;
  ok(await runUntil(() => tree.isUp(hopOf(tree, site)), MINUTE));
  await run(SECOND);
  lan.resumeHub();
  await run(MINUTE);
  deepEqual([atMachine?.messages.length, atHub?.messages.length], [10, 10]);
  deepEqual([hub?.group.count, hub?.group.repeats], [20, 0]);
});

for (const lateHub of [null, 0, 1])
  test(`a queue group at two hubs gets each job of a machine once (hub down: ${lateHub})`, async (t) => {
    const [tree, machine, site, ...hubs] = await start(
      t,
      { ...MACHINE, above: ["site"] },
      { name: "site", above: ["hub", "backup"] },
      { name: "hub" },
      { name: "backup" },
    );
    // The subscription 5 is the site's own member of the shared group.
    site?.app.unsubscribe(5);
    const line = tree.hops.find(({ upper }) => upper === hubs[lateHub ?? -1])?.line;
    if (line) line.isOn = false;
    line?.reset();
    await run(SECOND);
    publish(machine, 1, 20, "u.a");
    await run(5 * SECOND);
    if (line) line.isOn = true;
    await run(MINUTE);
    deepEqual([tree.shared.count, tree.shared.repeats, waiting(site)], [20, 0, 0]);
    for (const { plain, group } of hubs) deepEqual([plain.count, group.count], [20, 20]);
  });

for (const stream of [null, "own"] as const)
  test(`a reset repeats an outage only at a neighbour that has JetStream (${stream !== null})`, async (t) => {
    const [tree, machine, neighbour, site, hub] = await start(
      t,
      { ...MACHINE, above: ["site"] },
      { name: "neighbour", above: ["site"], stream },
      { name: "site", above: ["hub"], hasStoreDir: false },
      { name: "hub" },
    );
    const { line } = hopOf(tree, site);
    line.isOn = false;
    line.reset();
    if (stream !== null) await limit(neighbour, 10);
    publish(machine, 1, 20);
    await run(5 * SECOND);
    hopOf(tree, machine).line.reset();
    await run(MINUTE);
    line.isOn = true;
    if (stream !== null) {
      await limit(neighbour, -1);
      await expectStored(machine, neighbour, 20);
    } else deepEqual([neighbour?.plain.count, neighbour?.plain.repeats], [20, 0]);
    await run(MINUTE);
    deepEqual([hub?.plain.count, waiting(machine)], [20, 0]);
  });

test("a login that may publish only its readings finds a far stream that joins later", async (t) => {
  const [tree, machine, archive] = await start(
    t,
    { ...MACHINE, above: ["hub"], login: "narrow" },
    { name: "archive", above: ["hub"], stream: "own" },
    { name: "hub" },
  );
  await limit(archive, 10);
  const { line } = hopOf(tree, archive);
  line.isOn = false;
  line.reset();
  await run(SECOND);
  hopOf(tree, machine).line.reset();
  await run(MINUTE);
  line.isOn = true;
  await run(MINUTE);
  publish(machine, 1, 100);
  await run(MINUTE);
  equal(waiting(machine), 90);
  await limit(archive, -1);
  await expectStored(machine, archive, 100);
});
