/** Readings, requests and the office's view through the loss of a front, of its routes, or of a member. */
import { doesNotMatch, equal, match, notEqual, ok } from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { promtool } from "../fleet-office/alert-rules.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, proxyRoutes } from "./site.ts";
import { Watch } from "./watch.ts";

const options = { skip: skipWithout(natsServer, promtool) };

async function losses(t: TestContext): Promise<void> {
  const fleet = await FrontedFleet.start(t);
  const [device] = fleet.devices;
  ok(device);
  const watch = await Watch.start(fleet);
  /** `fault` resolves with its repair. Readings flow before, during and after both. */
  const after = (title: string, fault: () => Promise<() => unknown>) =>
    t.test(`after ${title}`, async () => {
      const endFlow = fleet.flow();
      await fleet.catchesUp();
      // The fault meets a burst that is still on its way.
      await device.publish(5000);
      const repair = await fault();
      await fleet.catchesUp();
      await fleet.answers(title.replaceAll(" ", "-"));
      await repair();
      await Promise.all([...fleet.members, ...fleet.fronts].map((one) => one.healthy()));
      await fleet.catchesUp();
      endFlow();
      await fleet.assertEachReadingOnce();
      await watch.isClear();
    });

  await after("a killed front", async () => {
    const front = await fleet.frontOf(device);
    await front.stop("SIGKILL");
    await watch.shows("front_missing", front, /does not answer, which leaves 1 of 2/);
    return () => front.start();
  });

  await after("a frozen front", async () => {
    const front = await fleet.frontOf(device);
    const { child } = front.running;
    child.kill("SIGSTOP");
    await watch.shows("front_missing", front, /does not answer/);
    return () => child.kill("SIGCONT");
  });

  await after("a killed leader of the stream", async () => {
    const leader = await fleet.leaderOf("READINGS");
    await leader.stop("SIGKILL");
    await watch.shows("member_missing", leader);
    return () => leader.start();
  });
}

async function oneLostRoute(t: TestContext): Promise<void> {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const [front] = fleet.fronts;
  const [first, , last] = fleet.members;
  ok(front && first && last);
  const [, , toLast, toFront] = await proxyRoutes(t, front);
  // At this front, the device would lose its consumer whenever the cluster has placed it on the last member.
  await front.stop();
  await fleet.addDevices("pump-1");
  await front.start();
  const watch = await Watch.start(fleet, first);
  const proxies = [toLast, toFront];
  for (const proxy of proxies) {
    proxy?.refuse(true);
    proxy?.cut();
  }
  await watch.shows("front_missing", front, /has no route to acme-hub-3/);
  ok(await front.isHealthy());
  for (const proxy of proxies) proxy?.refuse(false);
  await watch.isClear();

  // A member that is down is no fault of the front, even before the member counts as missing.
  await last.stop("SIGKILL");
  doesNotMatch((await watch.list()).text, /The front/);
  await watch.shows("member_missing", last);
}

async function silentRoutes(t: TestContext): Promise<void> {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const [cut, spare] = fleet.fronts;
  ok(cut && spare);
  const proxies = await proxyRoutes(t, cut);
  await spare.stop();
  await fleet.addDevices("pump-1", "pump-2");
  await spare.start();
  const endFlow = fleet.flow();
  await fleet.catchesUp();
  equal((await cut.links()).length, 2);
  const watch = await Watch.start(fleet);

  for (const proxy of proxies) {
    proxy.refuse(true);
    proxy.stall();
  }
  await eventually("the failed health check", async () => !(await cut.isHealthy()));
  match((await cut.monitor("healthz")).error, /no route to a JetStream member/);
  await fleet.catchesUp();
  await fleet.answers("cut-off");
  for (const device of fleet.devices) notEqual(await fleet.frontOf(device), cut);
  await watch.shows("front_missing", cut, /does not answer/);

  for (const proxy of proxies) {
    proxy.cut();
    proxy.refuse(false);
  }
  await cut.healthy();
  await watch.isClear();
  await spare.stop();
  await fleet.catchesUp();
  await fleet.answers("returned");
  endFlow();
  await fleet.assertEachReadingOnce();
}

describe("faults with fronts", { concurrency: true }, () => {
  test("each reading is stored once, and requests finish", options, losses);
  test("the list names a front that lacks the route to one member", options, oneLostRoute);
  test(
    "devices leave a front whose routes go silent, and it returns with them",
    options,
    silentRoutes,
  );
});
