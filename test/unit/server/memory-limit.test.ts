import { equal } from "node:assert/strict";
import { test } from "node:test";
import { cgroupLimit } from "../../../src/platform/meters/memory-limit.ts";

const MIB = 2 ** 20;
const V1_NONE = "9223372036854771712\n";

function limitWith(groups: string, files: Record<string, string | number>, reported = Infinity) {
  const read = (path: string) =>
    path === "/proc/self/cgroup"
      ? groups
      : String(files[path.replace("/sys/fs/cgroup/", "")] ?? "");
  return cgroupLimit(read, reported);
}

test("the lowest limit of a cgroup and its parents applies", () => {
  const own = { "a.slice/b.service/memory.max": "max\n" };
  const groups = "0::/a.slice/b.service\n";
  equal(limitWith(groups, own), Infinity);
  equal(limitWith(groups, { ...own, "a.slice/memory.max": 256 * MIB }), 256 * MIB);
  equal(limitWith("0::/\n", { "memory.max": 256 * MIB, "memory.high": 200 * MIB }), 200 * MIB);
  equal(limitWith(groups, {}, 64 * MIB), 64 * MIB);
});

test("in version 1, a parent's hard limit applies and a soft limit does not", () => {
  const groups = "8:pids:/\n4:memory:/a/b\n0::/\n";
  const own = {
    "memory/a/b/memory.limit_in_bytes": V1_NONE,
    "memory/a/b/memory.soft_limit_in_bytes": MIB,
  };
  equal(limitWith(groups, own, MIB), Number(V1_NONE));
  equal(limitWith(groups, { ...own, "memory/a/memory.limit_in_bytes": 256 * MIB }), 256 * MIB);
  const inContainer = { "memory/memory.stat": `rss 1\nhierarchical_memory_limit ${256 * MIB}\n` };
  equal(limitWith(groups, inContainer), 256 * MIB);
});
