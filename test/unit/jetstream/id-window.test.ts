/** The table of a stream's message ids, compared with a plain list. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { Latin1 } from "../../../src/core/index.ts";
import { MessageView } from "../../../src/jetstream/store/index.ts";
import { IdWindow } from "../../../src/jetstream/stream/publish/id-window.ts";
import { Random } from "../storage/virtual-host.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

test("the window finds the newest use of each id while it grows and shrinks, also if hashes collide", () => {
  const random = new Random(FIRST_SEED);
  for (const spread of [1, 2 ** -31]) {
    const window = new IdWindow(() => random.next() * spread);
    const view = new MessageView();
    const newest = new Map<string, number>();
    let [evicted, added] = [0, 0];
    for (let step = 0; step < 20_000; step++) {
      const id = String(Math.floor(random.next() * 3000)) as Latin1;
      const seq = newest.get(id) ?? 0;
      equal(window.find(id, view) ? window.seq : 0, seq > evicted ? seq : 0);
      if (added === evicted || random.next() < (step % 10_000 < 5000 ? 0.8 : 0.2)) {
        window.add(id, Object.assign(view, { seq: ++added }));
        newest.set(id, added);
      } else {
        window.evictOldest();
        evicted++;
      }
    }
  }
});
