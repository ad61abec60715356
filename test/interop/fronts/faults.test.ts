/** Readings and requests through the loss of a front or a member. */
import { ok } from "node:assert/strict";
import { test } from "node:test";
import { natsServer, skipWithout } from "../servers.ts";
import { FrontedFleet } from "./site.ts";

test(
  "each reading is stored once, and requests finish",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const fleet = await FrontedFleet.start(t);
    const [device] = fleet.devices;
    ok(device);
    const endFlow = fleet.flow();
    await fleet.catchesUp();

    await t.test("after a killed front", async () => {
      const front = await fleet.frontOf(device);
      await front.stop("SIGKILL");
      await fleet.catchesUp();
      await fleet.answers("killed-front");
      await front.start();
    });

    endFlow();
    await fleet.assertEachReadingOnce();
  },
);
