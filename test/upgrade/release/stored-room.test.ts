/** The note `disk-room` and the manifest that a release wrote keep their meaning. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Loose } from "../../unit/jetstream/harness.ts";
import { copyOf, filesIn, releasesWith } from "./releases.ts";
import {
  DELETED,
  LIMIT,
  openOnSmallDisk,
  PER_SUBJECT,
  publishReadings,
  STORED,
} from "./sample-room.ts";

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

for (const release of releasesWith("manifest"))
  test(`${release}: a manifest tells a missing segment from those that a purge has removed`, () => {
    const whole = openOnSmallDisk(copyOf(release, "manifest"));
    const seqs = whole.seqs();
    deepEqual([seqs.length, seqs.includes(DELETED)], [2 * PER_SUBJECT - 1, false]);
    equal(whole.state().lost, undefined);

    const dir = copyOf(release, "manifest");
    const segments = filesIn(dir).filter((path) => path.endsWith(".log"));
    rmSync(join(dir, segments[1] ?? ""));
    const damaged = openOnSmallDisk(dir);
    const left = new Set(damaged.seqs());
    const missing = seqs.filter((seq) => !left.has(seq));
    ok(missing.length > 0);
    deepEqual(damaged.state().lost?.msgs, missing);
  });
