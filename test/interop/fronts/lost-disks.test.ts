/** Follows "If two members have lost their disks" of docs/fleets/large-fleets.md. */
import { doesNotMatch, equal, ok } from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { blockOf } from "../generated/manual.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, type Machine } from "./site.ts";

const INSTALL = /^sudo frond fleet install.*/m.exec(
  blockOf("fleets/large-fleets", "each empty member"),
);
/** An empty member that says this can be elected without the member that has the data. */
const EXPECTS_TWO = /Adjusting JetStream expected peer set size to 2/;
const options = { skip: skipWithout(natsServer) };

async function loseDisks(members: readonly Machine[]): Promise<void> {
  for (const member of members) await member.stop("SIGKILL");
  for (const { site, folder } of members) rmSync(join(site.dir, folder), { recursive: true });
}

async function install(fleet: FrontedFleet, members: readonly Machine[]): Promise<void> {
  ok(INSTALL);
  for (const member of members) {
    const own = `$1 acme/hubs/${member.host}.tar --dir ${member.folder}`;
    await fleet.run(INSTALL[0].replace(/^sudo (.*) \S+\.tar/, own));
    await member.start();
  }
}

/** The stream has readings, and the device will hold more during the outage. */
async function start(t: TestContext) {
  const fleet = await FrontedFleet.start(t, { devices: ["pump-1"] });
  const [device] = fleet.devices;
  const [survivor, ...others] = fleet.members;
  ok(device && survivor);
  await device.publish(500);
  await fleet.assertEachReadingOnce();
  await survivor.healthy();
  return { fleet, device, survivor, others };
}

const stopFronts = ({ fronts }: FrontedFleet) => Promise.all(fronts.map((front) => front.stop()));

async function assertRestored(fleet: FrontedFleet, survivor: Machine): Promise<void> {
  for (const member of fleet.members) await member.healthy();
  for (const member of fleet.members.slice(1)) doesNotMatch(member.running.text, EXPECTS_TWO);
  await Promise.all(fleet.fronts.map((front) => front.start()));
  await fleet.assertEachReadingOnce();
  // Only the two copies can answer now.
  await survivor.stop("SIGKILL");
  await fleet.assertEachReadingOnce();
  await fleet.answers("restored");
}

test("two empty members copy the streams of one that kept running", options, async (t) => {
  const { fleet, device, survivor, others } = await start(t);
  await loseDisks(others);
  await device.publish(500);
  await stopFronts(fleet);
  await install(fleet, others);
  await assertRestored(fleet, survivor);
});

test("empty members form a new cluster only while the fronts run", options, async (t) => {
  const { fleet, device, survivor, others } = await start(t);
  await survivor.stop("SIGKILL");
  await loseDisks(others);
  await device.publish(500);
  await install(fleet, others);
  const names = await eventually("the new cluster", async () => {
    const answer = await fleet.site.api("STREAM.NAMES");
    return answer.error === undefined && answer;
  });
  equal(names.total, 0);
  ok(others.some(({ running }) => EXPECTS_TWO.test(running.text)));

  await loseDisks(others);
  await stopFronts(fleet);
  await install(fleet, others);
  await eventually("an election without the third member", async () => {
    const answers = await Promise.all(others.map((member) => member.monitor("raftz")));
    return JSON.stringify(answers).match(/"term":([2-9]|\d\d)/) !== null;
  });
  await survivor.start();
  await assertRestored(fleet, survivor);
});
