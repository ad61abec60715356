/** The note `postponed` and the status of a stand-in queue that a release wrote keep their meaning. */
import { deepEqual, equal, match } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CommandQueue } from "../../../src/fleet/device/queue.ts";
import { nodeHost, openNodeDisk } from "../../../src/storage/node/index.ts";
import { copyOf, releasesWith } from "./releases.ts";
import type { FullQueueFacts } from "./sample-full-queue.ts";
import { requestHub } from "./sample-requests.ts";

for (const release of releasesWith("full-queue")) {
  const { date } = JSON.parse(
    readFileSync(copyOf(release, "full-queue.json"), "utf8"),
  ) as FullQueueFacts;

  test(`${release}: a queue remembers a postponed command until its delay has run out`, async () => {
    const remembered: number[][] = [];
    for (const downtime of [0, 3_600_000]) {
      const queues = join(copyOf(release, "full-queue"), "device/fleet");
      const disk = await openNodeDisk(join(queues, readdirSync(queues)[0] ?? ""));
      const clocks = { now: () => 0, date: () => date + downtime, newToken: () => "a" };
      const queue = new CommandQueue(
        Object.assign(
          nodeHost(() => {}),
          clocks,
        ),
        disk,
        "pump",
      );
      remembered.push(queue.postponements.takeUnasked(10));
      await new Promise((resolve) => queue.close(resolve));
      disk.close();
    }
    deepEqual(remembered, [[1], []]);
  });

  test(`${release}: a request in a queue that could not be opened is not lost`, async (t) => {
    const { fleet, stop } = await requestHub(join(copyOf(release, "full-queue"), "hub"));
    t.after(stop);
    const [row] = await fleet.results("kept");
    equal(row?.state, "unknown");
    match(row.error ?? "", /cannot open its queue/);
  });
}
