/** The office notices a member that has stopped, though the others carry on. */
import { doesNotMatch } from "node:assert/strict";
import { test } from "node:test";
import { natsServer, skipWithout } from "../servers.ts";
import { eventually, FrontedFleet } from "./site.ts";

test("the list names a missing member", { skip: skipWithout(natsServer) }, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: ["pump-1"] });
  const list = () => fleet.run("frond --context acme fleet");
  const warning = /no copy on acme-hub-3/;
  doesNotMatch(await list(), warning);
  await fleet.members[2]?.stop();
  await eventually("the problem", async () => warning.test(await list()));
  await fleet.members[2]?.start();
  await eventually("its end", async () => !warning.test(await list()));
});
