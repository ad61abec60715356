/** A front that was down during `revoke` asks the cluster. If no machine has the JWT any more, the list names that front. */
import { deepEqual, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { promtool } from "../fleet-office/alert-rules.ts";
import { natsServer, skipWithout } from "../servers.ts";
import { FrontedFleet } from "./site.ts";
import { Watch } from "./watch.ts";

const skip = skipWithout(natsServer, promtool);

test("the list names a front that lacks a revocation", { skip }, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const [first, spare] = fleet.fronts;
  ok(first && spare);
  await fleet.run("frond fleet issue acme pump-1; frond --context acme fleet forget pump-1");
  const watch = await Watch.start(fleet);
  await spare.stop();
  match((await fleet.shell("frond --timeout 15s fleet revoke acme pump-1")).text, /acme-front-2/);
  // Every machine forgets the pushed JWT, and only the first front has saved its revocation.
  const others = [first, ...fleet.members];
  await Promise.all(others.map((machine) => machine.stop()));
  await Promise.all([...others, spare].map((machine) => machine.start()));
  await watch.shows("front_lacks_revocations", spare);
  await fleet.run("frond fleet revoke acme");
  await watch.staysClear();
});

test(
  "a front that was down takes the revocation from the members",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const fleet = await FrontedFleet.start(t, { devices: ["pump-1"] });
    const [first, spare] = fleet.fronts;
    ok(first && spare);
    await spare.stop();
    match((await fleet.shell("frond --timeout 15s fleet revoke acme pump-1")).text, /acme-front-2/);
    await first.stop();
    await spare.start();
    await spare.running.said(/Took a newer JWT/);
    await spare.running.said(/authentication error/);
    deepEqual(await spare.links(), []);
  },
);
