/** The devices' links, the list and the alerts while the members restart, in turn and together. */
import { deepEqual } from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scaled } from "../../support/seeds.ts";
import { checkAlerts, promtool } from "../fleet-office/alert-rules.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { CLUSTERS, eventually, FrontedFleet } from "./site.ts";
import { Watch } from "./watch.ts";

/** How long the members stay down after the fronts have closed the links. `FROND_SCALE=30` makes it five minutes. */
const OUTAGE = scaled(10_000);

async function restarts(t: TestContext, hosts: readonly string[]): Promise<void> {
  const names = ["pump-1", "pump-2", "pump-3"];
  const fleet = await FrontedFleet.start(t, { fronts: hosts, devices: names });
  const { members, fronts, devices } = fleet;
  const watch = await Watch.start(fleet);
  // Without fronts, a device's link ends with its member.
  const logins = (): number[] => (fronts.length > 0 ? devices.map((one) => one.logins) : []);
  const logs = (): string =>
    [...fronts, ...devices].map(({ folder, running }) => `${folder}:\n${running.text}`).join("");

  await t.test("in turn: no front closes a link, and no alert fires", async () => {
    const before = logins();
    const endFlow = fleet.flow();
    const scrapes: string[] = [];
    for (const member of members) {
      await member.stop();
      await fleet.catchesUp();
      scrapes.push(await watch.shows("member_missing", member));
      await member.start();
      await member.healthy();
    }
    // Each member is down for four minutes, and no scrape falls between two outages.
    for (const count of [1, 2, 3]) checkAlerts(scrapes.slice(0, count), [], 4);
    await fleet.answers("in-turn");
    endFlow();
    await fleet.assertEachReadingOnce();
    deepEqual(logins(), before, logs());
    await watch.lists(0, (text) => !/Online\./.test(text));
    await watch.staysClear();
  });

  await t.test("after two were down, and the third has kept the links up", async () => {
    const [before, two] = [logins(), members.slice(1)];
    await Promise.all(two.map((member) => member.stop()));
    const endFlow = fleet.flow();
    await Promise.all([
      watch.fails(
        /acme-hub-1 cannot reach acme-hub-2, acme-hub-3.*Start the members that are down/,
        true,
      ),
      // Longer than a front waits before it closes its links.
      sleep(35_000),
    ]);
    await Promise.all(two.map((member) => member.start()));
    await fleet.answers("two-down");
    endFlow();
    await fleet.assertEachReadingOnce();
    deepEqual(logins(), before, logs());
    await watch.isClear();
  });

  await t.test("after all were down, and every device returns by itself", async () => {
    // Readings start once the members are down. One that was in flight may outlast the duplicate window.
    await Promise.all(members.map((member) => member.stop()));
    const endFlow = fleet.flow();
    await watch.fails(
      /Start the hub's members at 127\.0\.0\.1:\d+, 127\.0\.0\.2:\d+, 127\.0\.0\.3/,
    );
    for (const front of fronts)
      await eventually(
        "a front that has closed its links",
        async () => !(await front.isHealthy()) && (await front.links()).length === 0,
      );
    await sleep(OUTAGE);
    // The first member to return has not met the others.
    const [first, ...others] = members;
    await first?.start();
    await watch.fails(
      /acme-hub-1 cannot reach any other member.*Start the members that are down/,
      true,
    );
    await Promise.all(others.map((member) => member.start()));
    await Promise.all(fronts.map((front) => front.healthy()));
    await fleet.catchesUp();
    await fleet.answers("all-down");
    endFlow();
    await fleet.assertEachReadingOnce();
    await watch.isClear();
  });
}

describe("the members restart", { concurrency: true }, () => {
  const skip = skipWithout(natsServer, promtool);
  for (const [title, hosts] of CLUSTERS) test(title, { skip }, (t) => restarts(t, hosts));
});
