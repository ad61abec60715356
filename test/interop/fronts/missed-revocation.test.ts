/** The list names a front that was down during `revoke`, until the command is repeated. */
import { match, ok } from "node:assert/strict";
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
  match((await fleet.shell("frond fleet revoke acme pump-1")).text, /acme-front-2/);
  // No device logs in, so neither front has a reason to load the account.
  await first.stop();
  await Promise.all([first.start(), spare.start()]);
  await watch.shows("front_lacks_revocations", spare);
  await fleet.run("frond fleet revoke acme");
  await watch.staysClear();
});
