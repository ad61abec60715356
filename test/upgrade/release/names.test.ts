/** Everything that `docs/operating/upgrading.md` promises to keep, and that the snapshots in `names` list, still exists. */
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { slowTest } from "../../support/slow.ts";
import { filesIn, recorded, RECORDS, RELEASES, ROOT } from "./releases.ts";
import { LISTS, SLOW_LISTS } from "./surface/lists.ts";

const ALL = { ...LISTS, ...SLOW_LISTS };

for (const [list, namesOf] of Object.entries(ALL)) {
  (list in SLOW_LISTS ? slowTest : test)(
    `every released name exists: ${list}`,
    async (t: TestContext) => {
      const released = recorded(list);
      ok(released.length > 0, "no release has recorded this list");
      const now = new Set(await namesOf(t));
      deepEqual(
        released.filter((name) => !now.has(name)),
        [],
      );
    },
  );
}

test("every recorded list is checked", () => {
  const files = Object.keys(ALL).map((list) => `${list}.txt`);
  deepEqual(filesIn(join(RECORDS, "names")), files.toSorted());
});

test("every release has its folder", () => {
  const releases = JSON.parse(readFileSync(join(RECORDS, "releases.json"), "utf8"));
  deepEqual(RELEASES.toSorted(), Object.keys(releases).toSorted());
});

test("recorded paths are short enough for Git for Windows", () => {
  const paths = filesIn(join(ROOT, "test")).map((path) => `test/${path}`);
  deepEqual(
    paths.filter((path) => path.length >= 180),
    [],
  );
});
