/** What a spool remembers of an outage below a site is limited by what it still stores. */
import { ok } from "node:assert/strict";
import { test } from "node:test";
import { SeenAtSite } from "../../../../src/runtime/spool/seen-at-site.ts";

test("the discarded messages of a long outage are forgotten, and the stored ones are not", () => {
  const [stored, total] = [50_000, 1_000_000];
  const seen = new SeenAtSite();
  let lookups = 0;
  for (let last = 1; last <= total; last++) {
    seen.add(last);
    seen.pruneIfDoubled((from) => {
      lookups++;
      return Math.max(from, last - stored + 1, 1);
    });
  }
  let remembered = 0;
  for (let seq = 1; seq <= total; seq++) {
    if (seen.has(seq)) remembered++;
    else ok(seq <= total - stored, `${seq} is stored`);
  }
  ok(remembered < 3 * stored, `${remembered} are remembered`);
  ok(lookups < total / 10, `${lookups} lookups`);
});
