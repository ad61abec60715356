/** What the office learns about the hub's storage. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { retentionText } from "../../../src/fleet/contract/rows.ts";
import { DAY, finished, FleetSite, HOUR, MINUTE } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const READINGS = { name: "READINGS", subjects: ["telemetry.>"], max_age: 30 * DAY * 1e6 };

test("a short retention is not rounded to 0.0 days", () => {
  equal(retentionText({ span: 5 }), "READINGS holds less than a minute of readings");
  equal(
    retentionText({ span: 4000, expected: 4200, max_age: 86_400 }),
    "READINGS holds 66 minutes of readings, and at this rate keeps 70 minutes, not 1.0 days",
  );
});

test("the list forecasts how many days of readings fit", async (t) => {
  const site = await FleetSite.online(t);
  const text = async (): Promise<string | undefined> => {
    const { retention } = await finished(site.manager.list());
    return retention && retentionText(retention);
  };
  await site.api("STREAM.CREATE.READINGS", { ...READINGS, max_bytes: 4_800_000 });
  equal(await text(), undefined);
  site.office.publish("telemetry.a", new Uint8Array(100_000));
  await run(MINUTE);
  equal(await text(), "READINGS holds 1 minute of readings");
  await run(3 * HOUR - MINUTE);
  equal(
    await text(),
    "READINGS holds 0.1 days of readings, and at this rate keeps 6.0 days, not 30.0",
  );
  await site.editStream("READINGS", { max_bytes: -1 });
  equal(await text(), "READINGS holds 0.1 days of readings, and at this rate keeps 30.0 days");
});
