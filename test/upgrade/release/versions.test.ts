/** As text, 0.10.0 sorts before 0.9.0. Everything that compares versions must compare their numbers. */
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SHARED_ORDERS } from "../../../src/cli/frond/commands/fleet/selection.ts";
import { atLeast } from "../../../src/core/index.ts";
import { repoUrl } from "../../support/root.ts";

const ASCENDING = ["0.6.0", "0.9.0", "0.9.2", "0.9.10", "0.10.0", "0.60.0", "1.0.0", "10.0.0"];

test("frond fleet --sort version lists the oldest release first", () => {
  const devices = ASCENDING.toSorted().map(
    (version) => ({ name: "", state: "online", version }) as const,
  );
  deepEqual(
    devices.toSorted(SHARED_ORDERS.version).map(({ version }) => version),
    ASCENDING,
  );
});

test("a minimum version admits itself and later versions", () => {
  for (const [i, minimum] of ASCENDING.entries())
    deepEqual(
      ASCENDING.filter((version) => atLeast(version, minimum)),
      ASCENDING.slice(i),
    );
});

test("releases.json is in ascending order, because scripts take its last entry for the previous release", () => {
  const releases = Object.keys(
    JSON.parse(readFileSync(repoUrl("test/upgrade/release/releases.json"), "utf8")),
  );
  for (const [i, release] of releases.slice(1).entries())
    ok(atLeast(release, releases[i] ?? ""), release);
});
