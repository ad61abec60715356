/** When a mirror that gets nothing is a problem of its device. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { mirrorProblems } from "../../../../src/server/fleet/mirrors.ts";
import { until } from "../peers.ts";
import { fleetHub } from "./hub.ts";

test("an unreachable origin is a problem only after a grace, and only while the link is up", async (t) => {
  const { device } = await fleetHub(t);
  const buckets = [{ name: "config", mirror: { name: "config", domain: "elsewhere" } }];
  const { inner } = (await device({ jetstream: { domain: "site", buckets } })).server;
  const link = await until("the link", () => inner.fleet.devices?.all[0]?.link ?? false);
  const problemsAt = (now: number, isUp = true) => {
    const hub = isUp ? { link, answerTime: 1000 } : null;
    return inner.remotes.all.flatMap((remote) => mirrorProblems(inner, remote, { hub }, now));
  };
  const later = link.opened + 3_600_000;
  const problem = await until("the problem", () => problemsAt(later)[0] ?? false);
  match(`${problem.code} ${problem.text}`, /^mirror_failing .* KV_config: no server answers/);
  deepEqual([problemsAt(link.opened + 1000), problemsAt(later, false)], [[], []]);
});
