/** The devices' links while the members restart, in turn and together. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { scaled } from "../../support/seeds.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet } from "./site.ts";

/** How long the members stay down after the fronts have closed the links. `FROND_SCALE=30` makes it five minutes. */
const OUTAGE = scaled(10_000);

test("the members restart", { skip: skipWithout(natsServer) }, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: ["pump-1", "pump-2", "pump-3"] });
  const { members, fronts, devices } = fleet;
  const logins = (): number[] => devices.map((device) => device.logins);
  const logs = (): string =>
    [...fronts, ...devices].map(({ folder, running }) => `${folder}:\n${running.text}`).join("");

  await t.test("in turn, and no front closes a link", async () => {
    const before = logins();
    const endFlow = fleet.flow();
    for (const member of members) {
      await member.stop();
      await fleet.catchesUp();
      await member.start();
      await member.healthy();
    }
    await fleet.answers("in-turn");
    endFlow();
    await fleet.assertEachReadingOnce();
    deepEqual(logins(), before, logs());
  });

  await t.test("after two were down, and the third has kept the links up", async () => {
    const [before, two] = [logins(), members.slice(1)];
    await Promise.all(two.map((member) => member.stop()));
    const endFlow = fleet.flow();
    // Longer than a front waits before it closes its links.
    await sleep(35_000);
    await Promise.all(two.map((member) => member.start()));
    await fleet.answers("two-down");
    endFlow();
    await fleet.assertEachReadingOnce();
    deepEqual(logins(), before, logs());
  });

  await t.test("after all were down, and every device returns by itself", async () => {
    // Readings start once the members are down. One that was in flight may outlast the duplicate window.
    await Promise.all(members.map((member) => member.stop()));
    const endFlow = fleet.flow();
    for (const front of fronts)
      await eventually(
        "a front that has closed its links",
        async () => !(await front.isHealthy()) && (await front.links()).length === 0,
      );
    await sleep(OUTAGE);
    await Promise.all(members.map((member) => member.start()));
    await Promise.all(fronts.map((front) => front.healthy()));
    await fleet.catchesUp();
    await fleet.answers("all-down");
    endFlow();
    await fleet.assertEachReadingOnce();
  });
});
