/** The office names a member that has failed while the others carry on, until it is repaired. */
import { deepEqual, ok } from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { promtool } from "../fleet-office/alert-rules.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { cutRoutes, type Fault, fullDisk, skipWithoutMounts } from "./member-faults.ts";
import { CLUSTERS, eventually, FrontedFleet, type Machine } from "./site.ts";
import { Watch } from "./watch.ts";

const skip = skipWithout(natsServer, promtool);

async function fill({ devices }: FrontedFleet, member: Machine, disk?: Fault): Promise<void> {
  disk?.begin();
  await eventually("a failed write", async () => {
    await devices[0]?.publish(500);
    return /no space left/.test(member.running.text);
  });
}

/** A device dials a random member. */
async function linkTo(member: Machine, device: Machine): Promise<void> {
  while (!(await member.links()).includes(device.folder)) {
    await device.stop();
    await device.start();
    await device.running.said(/Connected leafnode/);
  }
}

const noMounts = skipWithoutMounts();

async function startWithFaults(t: TestContext, fronts: readonly string[]) {
  const faults: { disks: Fault[]; routes?: Fault } = { disks: [] };
  const prepare = async (fleet: FrontedFleet): Promise<void> => {
    const [, second, third] = fleet.members as [Machine, Machine, Machine];
    for (const one of noMounts ? [] : [second, third]) faults.disks.push(await fullDisk(t, one));
    faults.routes = await cutRoutes(t, fleet, third);
  };
  const fleet = await FrontedFleet.start(t, { fronts, devices: ["pump-1"], prepare });
  return { fleet, faults };
}

async function faultsOfMembers(t: TestContext, fronts: readonly string[]): Promise<void> {
  const { fleet, faults } = await startWithFaults(t, fronts);
  const [first, second, third] = fleet.members;
  const [device] = fleet.devices;
  ok(first && second && third && device);
  const watch = await Watch.start(fleet, first);
  const atSecond = await Watch.start(fleet, second);
  const restart = async (member: Machine): Promise<void> => {
    if (member.isRunning) await member.stop();
    await member.start();
    await member.healthy();
    await watch.isClear();
  };

  await t.test("a killed member", async () => {
    await third.stop("SIGKILL");
    await watch.shows("member_missing", third, /copy of FLEET_COMMANDS.*READINGS/);
    await restart(third);
  });

  await t.test("a member that is cut off from the other two, from either side", async () => {
    const inside = await Watch.start(fleet, third);
    if (fronts.length === 0) await linkTo(third, device);
    faults.routes?.begin();
    await device.publish(10);
    await inside.fails(/acme-hub-3 cannot reach acme-hub-1, acme-hub-2.*check the routes/, true);
    if (fronts.length > 0) {
      await watch.shows("member_missing", third);
      await fleet.catchesUp();
    } else {
      await watch.lists(1, (text) => /0 online, 1 offline[^]*member acme-hub-3/.test(text));
      deepEqual(await third.links(), [device.name]);
    }
    faults.routes?.end();
    await watch.isClear();
    await inside.isClear();
  });

  await t.test("a frozen member", async () => {
    second.running.child.kill("SIGSTOP");
    await watch.shows("member_missing", second);
    // A `serve` that is connected to that member learns nothing, and says so.
    await atSecond.scrape((text) => /^frond_fleet_complete 0$/m.test(text));
    second.running.child.kill("SIGCONT");
    await watch.isClear();
  });

  await t.test("one full disk, and then two", { skip: noMounts }, async () => {
    await fill(fleet, second, faults.disks[0]);
    await watch.shows("member_missing", second, /READINGS.*After a full disk/);
    await atSecond.shows("member_missing", second);
    ok(!(await second.isHealthy()));
    await fleet.catchesUp();

    await fill(fleet, third, faults.disks[1]);
    // Depending on which write fails, the member stops all its streams or only that one.
    const named =
      /acme-hub-3 answer, but have elected no leader|no vote from acme-hub-2, acme-hub-3/;
    let text = "";
    try {
      await eventually(
        () => `the lost quorum in:\n${text}\n${third.running.text.slice(-4000)}`,
        async () => {
          // The failed write may have been one that the member can do without.
          await device.publish(100);
          return named.test(({ text } = await watch.list()).text);
        },
      );
    } finally {
      for (const disk of faults.disks) disk.end();
    }
    await Promise.all([restart(second), restart(third)]);
    await fleet.assertEachReadingOnce();
  });

  await t.test("a member that has been down since before the others started", async () => {
    await Promise.all(fleet.members.map((member) => member.stop()));
    await Promise.all([first.start(), second.start()]);
    await watch.lists(0, (text) =>
      /A member other than acme-hub-1, acme-hub-2 does not/.test(text),
    );
    await restart(third);
  });
}

describe("faults of members", { concurrency: true }, () => {
  for (const [title, fronts] of CLUSTERS) test(title, { skip }, (t) => faultsOfMembers(t, fronts));
});
