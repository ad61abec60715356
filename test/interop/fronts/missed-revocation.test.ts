/** The list names a front that was down during `revoke`, until the command is repeated. */
import { doesNotMatch, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet } from "./site.ts";

test(
  "the list names a front that lacks a revocation",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const fleet = await FrontedFleet.start(t, { devices: ["pump-1", "pump-2"] });
    const [, spare] = fleet.fronts;
    ok(spare);
    const list = async () => (await fleet.shell("frond --context acme fleet")).text;
    const warning = /more revocations than acme-front-2/;
    doesNotMatch(await list(), warning);
    await spare.stop();
    match((await fleet.shell("frond fleet revoke acme pump-1")).text, /acme-front-2/);
    await spare.start();
    await spare.healthy();
    // The revoked device keeps dialling both fronts. A front loads the account at its first login.
    await eventually("the problem", async () => warning.test(await list()));
    await fleet.run("frond fleet revoke acme pump-1");
    doesNotMatch(await list(), /revocations/);
  },
);
