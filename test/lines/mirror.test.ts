/** Mirrors and sources on a line where one message takes longer than the origin may be silent. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { MINUTE, SECOND, Site } from "./site.ts";
import { run } from "./virtual-time.ts";

const [COUNT, SIZE] = [3, 200_000];

for (const retention of ["limits", "workqueue"]) {
  for (const kind of ["mirror", "sources"]) {
    test(`large messages cross a thin line once: ${kind}, ${retention}`, async (t) => {
      const leaf = "jetstream { max_mem: 1GB, domain: leaf }";
      const site = await Site.start(t, { up: 64, roundTrip: 600, leaf, spool: null, stream: null });
      await site.connect();
      const stream = { name: "O", subjects: ["o"], storage: "memory", retention };
      await site.atLeaf.api("STREAM.CREATE.O", stream);
      for (let n = 1; n <= COUNT; n++) site.atLeaf.publish("o", site.body(n, SIZE));
      await run(5 * SECOND);
      const origin = { name: "O", external: { api: "$JS.leaf.API" } };
      const copies = site.atHub.subscribe("copy");
      await site.atHub.api("STREAM.CREATE.C", {
        name: "C",
        storage: "memory",
        republish: { src: "o", dest: "copy" },
        [kind]: kind === "mirror" ? origin : [origin],
      });
      await site.timeUntil("all copies", () => copies.count === COUNT, 2 * MINUTE);
      await run(MINUTE);
      deepEqual([[...copies.arrivals.keys()], copies.repeats], [[1, 2, 3], 0]);
      ok(site.line.bytes < 1.1 * COUNT * SIZE, `${site.line.bytes} bytes`);
      deepEqual(
        site.log.filter((line) => /permissions|stalled/.test(line)),
        [],
      );
    });
  }
}
