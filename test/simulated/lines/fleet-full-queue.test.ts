/** A device's full queue below a hub that has an outage, or that returns to an earlier state. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FleetSite, MINUTE, SECOND } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const { consumerSettings } = await import("../../../src/fleet/contract/settings.ts");
const { HubLink } = await import("../../../src/fleet/device/hub-link.ts");

const CLUSTER = "hubs";
const COUNT = 30;
const CONSUMER = "FLEET_COMMANDS.pump";
const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => `${n}`);

/** More requests wait than the device's queue can hold, and more than it can hold the results of. */
async function backlog(t: TestContext, cluster = ""): Promise<FleetSite> {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 1000" });
  const leaf = site.device.remotes.all[0]?.link?.leaf;
  // A Frond with routes has no JetStream, so the hub only passes for a member of a cluster.
  if (leaf && cluster !== "") leaf.remoteCluster = cluster;
  for (const id of numbers(COUNT)) site.send("valve", id, { "Frond-Request": `r${id}` });
  await run(10 * SECOND);
  return site;
}

function answerAll(site: FleetSite): void {
  site.program.subscribe("commands.pump.>", (m) => {
    site.got.push(m.string());
    m.respond("");
  });
}

const resultsOn = (site: FleetSite, subject: string) =>
  site.editStream("FLEET_RESULTS", { subjects: [subject] });

async function recreateConsumer(site: FleetSite, seq: number): Promise<void> {
  const start = { deliver_policy: "by_start_sequence", opt_start_seq: seq };
  const config = { ...consumerSettings("pump", ["commands.pump.>"]), ...start };
  await site.api(`CONSUMER.CREATE.${CONSUMER}`, { stream_name: "FLEET_COMMANDS", config });
}

async function expectAllResults(site: FleetSite, limit: number): Promise<void> {
  deepEqual(await site.received(COUNT, limit), numbers(COUNT));
  const { state } = await site.api("STREAM.INFO.FLEET_RESULTS");
  deepEqual(
    [(state as { messages: number }).messages, site.queue.discarded["result"]],
    [COUNT, undefined],
  );
}

for (const hasRestart of [false, true])
  test(`results outlast 12 minutes without a quorum${hasRestart ? ", and a restart of the device" : ""}`, async (t) => {
    const site = await backlog(t);
    const { msgs } = site.queue;
    await resultsOn(site, "elsewhere");
    await site.api(`CONSUMER.DELETE.${CONSUMER}`);
    if (hasRestart) await site.stopDevice().then(() => site.wake());
    answerAll(site);
    await run(12 * MINUTE);
    ok(site.got.length > 0);
    equal(site.queue.results, site.got.length);
    // The consumer elects its leader before the stream does.
    await recreateConsumer(site, msgs);
    await run(40 * SECOND);
    await resultsOn(site, "fleet.result.>");
    await expectAllResults(site, MINUTE);
  });

for (const silence of ["is not announced", "is announced and silent", "has no leader"])
  test(`results outlast four minutes in which only a cluster's stream ${silence}`, async (t) => {
    const site = await backlog(t, CLUSTER);
    const error = { code: 503, err_code: 10008, description: "temporarily unavailable" };
    const standIn = site.office.subscribe(
      silence === "is not announced" ? "other" : "fleet.result.>",
      (m) => {
        if (silence === "has no leader") m.respond(JSON.stringify({ error }));
      },
    );
    await resultsOn(site, "elsewhere");
    answerAll(site);
    await run(4.5 * MINUTE);
    await resultsOn(site, "fleet.result.>");
    standIn.unsubscribe();
    await expectAllResults(site, MINUTE);
  });

for (const [name, hub, limit, fault] of [
  ["refuses results", "", 30, (site) => site.editStream("FLEET_RESULTS", { max_bytes: 1 })],
  [
    "is a cluster that refuses results",
    CLUSTER,
    30,
    (site) => site.editStream("FLEET_RESULTS", { max_bytes: 1 }),
  ],
  ["has no stream for results", "", 30, (site) => site.api("STREAM.DELETE.FLEET_RESULTS")],
  [
    "is a cluster that has deleted that stream",
    CLUSTER,
    330,
    (site) => site.api("STREAM.DELETE.FLEET_RESULTS"),
  ],
  [
    "is a cluster that had no such stream at the device's start",
    "",
    30,
    async (site) => {
      await site.api("STREAM.DELETE.FLEET_RESULTS");
      await site.stopDevice().then(() => site.wake());
      Object.assign(site.device.remotes.all[0]?.link?.leaf ?? {}, { remoteCluster: CLUSTER });
    },
  ],
  [
    "has only a plain subscriber for results",
    "",
    45,
    (site) => {
      site.office.subscribe("fleet.result.>", () => {});
      return site.api("STREAM.DELETE.FLEET_RESULTS");
    },
  ],
] satisfies [string, string, number, (site: FleetSite) => Promise<unknown>][])
  test(`commands flow within ${limit} s below a hub that ${name}`, async (t) => {
    const site = await backlog(t, hub);
    await fault(site);
    answerAll(site);
    deepEqual(await site.received(COUNT, limit * SECOND), numbers(COUNT));
    const { results = 0, discarded } = site.queue;
    equal(results + (discarded["result"] ?? 0), COUNT);
  });

test("a cluster that has stored a result without answering gets no second copy", async (t) => {
  const site = await backlog(t, CLUSTER);
  await site.editStream("FLEET_RESULTS", { no_ack: true });
  answerAll(site);
  await run(MINUTE);
  await site.editStream("FLEET_RESULTS", { no_ack: false });
  await expectAllResults(site, MINUTE);
});

test("a result that a cluster has refused is repeated under another ID", async (t) => {
  const site = await FleetSite.online(t);
  Object.assign(site.device.remotes.all[0]?.link?.leaf ?? {}, { remoteCluster: CLUSTER });
  await site.editStream("FLEET_RESULTS", { max_bytes: 1 });
  const ids: string[] = [];
  site.office.subscribe("fleet.result.pump.*", (m) =>
    ids.push(String(m.headers.get("Nats-Msg-Id"))),
  );
  answerAll(site);
  site.send("valve", "0", { "Frond-Request": "r0" });
  await run(30 * SECOND);
  ok(ids.length > 2);
  deepEqual(ids, [...new Set(ids)]);
});

/** Puts the consumer into the state that it had when the device postponed the command `seq`. */
async function returnTo(t: TestContext, site: FleetSite, seq: number): Promise<void> {
  await site.api(`CONSUMER.DELETE.${CONSUMER}`);
  // The office gets this delivery and postpones it in the device's place.
  const { mock } = t.mock.method(HubLink.prototype, "takes", () => true);
  const sub = site.office.subscribe("fleet.deliver.pump", (m) =>
    site.office.publish(m.reply ?? "", "-NAK 600s"),
  );
  await recreateConsumer(site, seq);
  await run(SECOND);
  sub.unsubscribe();
  mock.restore();
}

/** Each command is postponed, because the program is slower than the link. */
async function drained(t: TestContext, count: number): Promise<FleetSite> {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 1" });
  for (const id of numbers(count)) site.send("valve", id);
  for (let n = 1; n <= count; n++) {
    await run(SECOND);
    const sub = site.subscribe();
    await site.until("a command", () => site.got.length === n, MINUTE);
    await run(20);
    sub.unsubscribe();
  }
  await run(3 * SECOND);
  return site;
}

for (const [fault, count, seq, happen] of [
  ["while the link stays up", 6, 2, () => {}],
  ["while the link stays up, minutes later", 6, 2, () => run(3 * MINUTE)],
  ["120 commands back", 120, 1, () => {}],
  ["while the link is down", 6, 5, (site) => ((site.line.isOn = false), site.line.reset())],
  ["while the device has no power", 6, 2, (site) => site.cutPower()],
] satisfies [string, number, number, (site: FleetSite) => unknown][])
  test(`commands follow, each once, when the hub returns to an earlier postponement ${fault}`, async (t) => {
    const site = await drained(t, count);
    await Promise.resolve(happen(site));
    await returnTo(t, site, seq);
    site.line.isOn = true;
    if (fault.includes("power")) await site.wake();
    site.subscribe();
    site.send("valve", `${count}`);
    const expected = numbers(count + 1).map((id) => `valve ${id}`);
    deepEqual(await site.received(count + 1, MINUTE), expected);
  });

test("a queue that stays full asks for no earlier delivery, and one that has drained asks once for each", async (t) => {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 1" });
  const asked: string[] = [];
  site.office.subscribe("$JS.ACK.>", (m) => void (m.string() === "+WPI" && asked.push(m.subject)));
  for (const id of numbers(5)) site.send("valve", id);
  for (let n = 1; n <= 5; n++) {
    await run(MINUTE);
    if (n === 3) site.line.reset();
    await run(MINUTE);
    deepEqual(asked, []);
    const sub = site.subscribe();
    await site.until("a command", () => site.got.length === n, MINUTE);
    await run(20);
    sub.unsubscribe();
  }
  await run(30 * MINUTE);
  site.line.reset();
  await run(5 * MINUTE);
  ok(asked.length > 0);
  deepEqual(asked, [...new Set(asked)]);
});
