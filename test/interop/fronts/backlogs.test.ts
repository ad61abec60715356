/** Real devices return with backlogs, and their front pauses them for nats-server's stream. */
import { doesNotMatch, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet, FRONTS, proxyRoutes } from "./site.ts";

const options = { skip: skipWithout(natsServer) };

/** About 2,000 readings a second, so that the stream is behind on a machine of any speed. */
const ROUTE = { up: 400_000, down: 400_000 };

test("paused devices keep their links and batches, and answer requests", options, async (t) => {
  const fleet = await FrontedFleet.start(t, { fronts: FRONTS.slice(0, 1), devices: [] });
  const [front] = fleet.fronts;
  ok(front);
  const pausedLinks = async () => {
    const response = await fetch(`http://${front.host}:${fleet.site.ports.monitorPort}/metrics`);
    return Number(/^frond_front_paused_links\S* (\d+)/m.exec(await response.text())?.[1]);
  };
  await proxyRoutes(t, front, ROUTE);
  await fleet.addDevices("pump-1", "pump-2");
  await fleet.catchesUp();
  await front.stop();
  for (const device of fleet.devices) await device.publish(10_000);
  await front.start();

  await eventually("a paused link", async () => (await pausedLinks()) > 0);
  await fleet.answers("paused");
  await fleet.assertEachReadingOnce();
  equal(await pausedLinks(), 0);
  for (const device of fleet.devices) {
    equal(device.logins, 2);
    doesNotMatch(device.running.text, /without batches/);
    ok((await device.monitor("linkz")).remotes[0].spool.batches.confirmed > 0);
  }
});
