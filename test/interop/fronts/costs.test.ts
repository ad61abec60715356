/** What a login, a member's restart and a flood cost. The tests count work and turns, and never time. */
import { equal, ok } from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { InterestTable } from "../../../src/core/model/interest/interest.ts";
import { start } from "../../unit/server/peers.ts";
import { natsServer, skipWithout, until } from "../servers.ts";
import { RawLink } from "./link.ts";
import { eventually, FRONTS, FrontedFleet, type Machine } from "./site.ts";

const options = { skip: skipWithout(natsServer) };

const namesOf = (stem: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${stem}-${i}`);

/** Resolves with a count once it has stopped changing. */
async function settled(count: () => Promise<number> | number): Promise<number> {
  let last = -1;
  await until("a count that stays", async () => {
    await sleep(1500);
    return last === (last = await count());
  });
  return last;
}

async function sumOf(machines: readonly Machine[], path: string, key: string): Promise<number> {
  const answers = await Promise.all(machines.map((machine) => machine.monitor(path)));
  return answers.reduce((sum, answer) => sum + answer[key], 0);
}

/** The consumers have one replica, as in a large fleet. */
const addConsumers = (fleet: FrontedFleet, names: readonly string[]): Promise<string> =>
  fleet.run(`frond --context acme fleet add --replicas 1 ${names.join(" ")}`);

test("a login costs the members the same beside 1 and 301 consumers", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: ["pump-1"] });
  const { members, devices } = fleet;
  const inserts = () => sumOf(members, "subsz", "num_inserts");
  const insertsOfLogin = async (): Promise<number> => {
    for (const device of devices) await device.stop();
    const before = await settled(inserts);
    for (const device of devices) {
      await device.start();
      await device.running.said(/Connected leafnode/);
    }
    return (await settled(inserts)) - before;
  };
  const few = await insertsOfLogin();
  await addConsumers(fleet, namesOf("sleeper", 300));
  const many = await insertsOfLogin();
  t.diagnostic(`a login adds ${few} and ${many} subscriptions at the members`);
  ok(few > 0 && many <= 2 * few, `${few} and ${many} subscriptions`);
  // For a leaf node of its own, a member would read all subscriptions of the account.
  equal(await sumOf(members, "varz", "leafnodes"), 0);
  await fleet.answers("logged-in");
});

test(
  "a member's restart makes a front visit only the links that it concerns",
  options,
  async (t) => {
    const fleet = await FrontedFleet.start(t, { devices: [], fronts: FRONTS.slice(0, 1) });
    const [[front], [member]] = [fleet.fronts, fleet.members];
    ok(front && member);
    const names = namesOf("pump", 105);
    await fleet.run("frond fleet issue acme first");
    await addConsumers(fleet, [...names, ...namesOf("sleeper", 200)]);
    await fleet.run(`frond fleet issue acme ${names.join(" ")}`);
    // The front moves into this process, where its visits to links can be counted.
    await front.stop();
    const cwd = process.cwd();
    process.chdir(join(fleet.site.dir, front.folder));
    t.after(() => process.chdir(cwd));
    await start(t, { configFile: "server.conf", debug: false });
    const visits = t.mock.method(InterestTable.prototype, "wanted").mock;

    const visitsOfRestart = async (more: readonly string[]): Promise<number> => {
      for (const name of more)
        await (await RawLink.open(t, front, name)).send(`LS+ fleet.deliver.${name}\r\n`);
      const subscriptions = () => sumOf([front], "varz", "subscriptions");
      await settled(subscriptions);
      visits.resetCalls();
      await member.stop("SIGKILL");
      await member.start();
      await member.healthy();
      await settled(subscriptions);
      return visits.callCount();
    };
    const few = await visitsOfRestart(names.slice(0, 5));
    const many = await visitsOfRestart(names.slice(5));
    equal((await front.links()).length, names.length);
    t.diagnostic(`${few} visits with 5 links, and ${many} with 105`);
    // The member's 100 consumers have hundreds of subjects. Only its own consumer's concern a link.
    ok(many > 0 && many - few < 100 * 20, `${few} and ${many} visits`);
  },
);

/** Keeps the front supplied with messages that the login may publish, and that nobody receives. */
async function flood(link: RawLink, name: string): Promise<void> {
  const messages = `LMSG $JS.ACK._.none.FLEET_COMMANDS.${name}.1 0\r\n\r\n`.repeat(1000);
  for (let sent = link.send(messages); !link.isClosed;) {
    const next = link.send(messages);
    await sent;
    sent = next;
  }
}

/** Counts the probe's PONGs until an acknowledgement arrives that waited in the route behind 1,500 other answers, which fit one read. */
async function pongsPerAcknowledgement(fleet: FrontedFleet, t: TestContext, front: Machine) {
  const office = await fleet.site.connect(
    await fleet.leaderOf("READINGS").then(({ host }) => host),
  );
  t.after(() => office.close());
  const [probe, others] = [
    await RawLink.open(t, front, "probe"),
    await RawLink.open(t, front, "others"),
  ];
  await probe.send("LS+ _INBOX.probe.>\r\n");
  await others.send("LS+ _INBOX.others.>\r\n");
  await eventually("the links' interest at the member", async () => {
    office.publish("_INBOX.others.hello");
    return others.received.includes("hello");
  });
  const copies = office.subscribe("_INBOX.probe.>", { callback() {} });
  return async (): Promise<number> => {
    const before = copies.getReceived();
    probe.received = others.received = "";
    // While the front is stopped, the member's speed does not matter.
    front.running.child.kill("SIGSTOP");
    for (let n = 0; n < 1500; n++) office.publish("_INBOX.others.answer");
    office.publish("telemetry.probe.level", "1", { reply: "_INBOX.probe.stored" });
    await until("the stream's acknowledgement", () => copies.getReceived() > before);
    front.running.child.kill("SIGCONT");
    let pongs = 0;
    for (; !probe.received.includes("READINGS") && !probe.isClosed; pongs++) await probe.send();
    ok(!probe.isClosed, probe.received);
    return pongs;
  };
}

// `core/runtime/route-share` tests the longer slice of a route, which this small backlog does not need.
test("on a saturated front, an acknowledgement takes a few PONGs", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: [], fronts: FRONTS.slice(0, 1) });
  const [front] = fleet.fronts;
  ok(front);
  const names = namesOf("flood", 200);
  await fleet.run(`frond fleet issue acme probe others ${names.join(" ")}`);
  const measure = await pongsPerAcknowledgement(fleet, t, front);
  const links = await Promise.all(names.map((name) => RawLink.open(t, front, name)));
  for (const [i, link] of links.entries()) void flood(link, names[i] ?? "");
  const counts: number[] = [];
  for (let round = 0; round < 9; round++) counts.push(await measure());
  equal(links.filter(({ isClosed }) => isClosed).length, 0);
  t.diagnostic(`PONGs for each acknowledgement: ${counts.join(", ")}`);
  const median = counts.toSorted((a, b) => a - b)[4] ?? 0;
  ok(median <= 5, `${counts.join(", ")} PONGs`);
});
