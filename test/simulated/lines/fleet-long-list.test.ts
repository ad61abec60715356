/** A device with more open requests than its status can list. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { FleetSite, MINUTE, SECOND } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

const REMOVALS: Record<string, (site: FleetSite) => Promise<unknown>> = {
  expired: () => run(MINUTE),
  cancelled: (site) => site.api("STREAM.MSG.DELETE.FLEET_COMMANDS", { seq: 17 }),
};

for (const [state, remove] of Object.entries(REMOVALS))
  test(`a request that was ${state} at the hub is never queued, and ends with the long list`, async (t) => {
    const site = await FleetSite.online(t);
    await site.stopDevice();
    for (let n = 0; n < 16; n++) await site.request("valve", `r${n}`, { noAnswer: true });
    await site.request("valve", "gone", { ttl: state === "expired" ? 30 * SECOND : undefined });
    await site.request("valve", "last", { noAnswer: true });
    await remove(site);
    await site.wake();
    await site.until("the backlog", () => site.queue.msgs === 17, MINUTE);
    // A new link begins with a status.
    site.line.reset();
    await run(MINUTE);
    deepEqual(await site.states("gone", "last"), ["unknown", "queued"]);
    // The next status counts the results, and shows no waiting commands.
    site.line.isOn = false;
    site.line.reset();
    site.subscribe();
    equal((await site.received(17)).length, 17);
    site.line.isOn = true;
    await run(5 * MINUTE);
    deepEqual(await site.states("gone", "last"), [state, "done"]);
  });
