/** The note `disk-room` that a release wrote keeps its meaning. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { Loose } from "../jetstream/harness.ts";
import { copyOf, releasesWith } from "./releases.ts";
import { LIMIT, openOnSmallDisk, publishReadings, STORED } from "./sample-room.ts";

for (const release of releasesWith("disk-room"))
  test(`${release}: a stream that once had room does not evict early on a smaller disk`, () => {
    const evicts = [true, false].map((hasNote) => {
      const h = openOnSmallDisk(copyOf(release, "disk-room"));
      equal(h.state().messages, STORED);
      if (!hasNote) {
        const store = h.js.accounts.get("A")?.streams.get("S")?.store as Loose;
        store.log.setNote("disk-room", "");
        h.restart();
      }
      publishReadings(h, LIMIT - STORED);
      return h.state().first_seq > 1;
    });
    deepEqual(evicts, [false, true]);
  });
