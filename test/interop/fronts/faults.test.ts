/** Readings and requests through the loss of a front, of its routes, or of a member. */
import { equal, match, notEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, proxyRoutes } from "./site.ts";

const options = { skip: skipWithout(natsServer) };

test("each reading is stored once, and requests finish", options, async (t) => {
  const fleet = await FrontedFleet.start(t);
  const [device] = fleet.devices;
  ok(device);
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
    });

  await after("a killed front", async () => {
    const front = await fleet.frontOf(device);
    await front.stop("SIGKILL");
    return () => front.start();
  });

  await after("a frozen front", async () => {
    const { child } = (await fleet.frontOf(device)).running;
    child.kill("SIGSTOP");
    return () => child.kill("SIGCONT");
  });

  await after("a killed leader of the stream", async () => {
    const leader = await fleet.leaderOf("READINGS");
    await leader.stop("SIGKILL");
    return () => leader.start();
  });
});

test("the list names a front that lacks the route to one member", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const [front] = fleet.fronts;
  const [first, , last] = fleet.members;
  ok(front && first && last);
  const [, , toLast, toFront] = await proxyRoutes(t, front);
  await fleet.addDevices("pump-1");
  const server = `tls://${first.host}:${fleet.site.ports.port}`;
  const list = async () => (await fleet.shell(`frond --context acme -s ${server} fleet`)).text;
  for (const proxy of [toLast, toFront]) {
    proxy?.refuse(true);
    proxy?.cut();
  }
  await eventually("the warning", async () => /front-1 reaches only 2 of 3/.test(await list()));
  ok(await front.isHealthy());

  // A member that is down is no fault of the front.
  await last.stop();
  await eventually("a list without it", async () => {
    const text = await list();
    return /pump-1/.test(text) && !/The front/.test(text);
  });
});

test(
  "devices leave a front whose routes go silent, and it returns with them",
  options,
  async (t) => {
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

    for (const proxy of proxies) {
      proxy.refuse(true);
      proxy.stall();
    }
    await eventually("the failed health check", async () => !(await cut.isHealthy()));
    match((await cut.monitor("healthz")).error, /no route to a JetStream member/);
    await fleet.catchesUp();
    await fleet.answers("cut-off");
    for (const device of fleet.devices) notEqual(await fleet.frontOf(device), cut);

    for (const proxy of proxies) {
      proxy.cut();
      proxy.refuse(false);
    }
    await cut.healthy();
    await spare.stop();
    await fleet.catchesUp();
    await fleet.answers("returned");
    endFlow();
    await fleet.assertEachReadingOnce();
  },
);
