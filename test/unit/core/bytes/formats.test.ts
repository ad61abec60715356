/** Times, sizes, counts, versions and keys as text. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { decodeChecked, encodeChecked } from "../../../../src/core/bytes/base32.ts";
import * as core from "../../../../src/core/index.ts";

test("a time has Go's form in the year 1, and beyond the years of a Date", () => {
  const text = (time: number): string => core.rfc3339(core.wallTime(time));
  equal(text(-62_135_596_800_000), "0001-01-01T00:00:00Z");
  equal(text(1_709_164_800_000.25), "2024-02-29T00:00:00.00025Z");
  equal(text(253_402_300_800_000), "10000-01-01T00:00:00Z");
  equal(text(2 ** 63 * 1000), "275760-09-13T00:00:00Z");
});

test("a second has the text of a Date, whatever was formatted before it", () => {
  const edges = [-86_401, -86_400, -1, 0, 9, 10, 59, 60, 599, 600, 3599, 3600, 35_999, 36_000];
  const seconds = [0, 1_709_164_800, 1_709_251_200].flatMap((day) => edges.map((one) => day + one));
  for (const before of seconds) {
    for (const second of seconds) {
      core.formatSecond(before);
      equal(core.formatSecond(second), new Date(second * 1000).toISOString().slice(0, 19));
    }
  }
});

test("each format of a size keeps its units and digits", () => {
  const formats = [core.friendlyBytes, core.binaryBytes, core.decimalBytes, core.sizeText];
  const texts = (bytes: number): string[] => formats.map((format) => format(bytes));
  deepEqual(texts(0), ["0 B", "0 B", "0 B", "0 B"]);
  deepEqual(texts(1023), ["1023 B", "1023 B", "1 kB", "1023 B"]);
  deepEqual(texts(1024), ["1.00 KB", "1.0 KiB", "1 kB", "1 KiB"]);
  deepEqual(texts(12.5 * 2 ** 20), ["12.50 MB", "13 MiB", "13.1 MB", "12.5 MiB"]);
});

test("a count has commas unless it is given another format", () => {
  equal(core.counted(1, "file"), "1 file");
  equal(core.counted(1_234_567, "file"), "1,234,567 files");
  equal(core.counted(1200, "file", String), "1200 files");
  equal(core.commas(-1234.56, 1), "-1,234.6");
});

test("versions are compared by their numbers", () => {
  const versions = ["2.9.25", "2.10.0", "2.10.1-beta", "3.0.0", "2.10", ""];
  deepEqual(
    versions.filter((one) => core.atLeast(one, "2.10.0")),
    ["2.10.0", "2.10.1-beta", "3.0.0"],
  );
});

test("a seed's unused last bits are ignored, as in Go, and other letters are refused", () => {
  const payload = new Uint8Array(34).fill(7);
  const seed = encodeChecked(payload);
  const next = String.fromCharCode(seed.charCodeAt(57) + 1);
  deepEqual(decodeChecked(seed.slice(0, -1) + next), payload);
  equal(decodeChecked(seed.toLowerCase()), null);
  equal(decodeChecked(`${seed}=`), null);
});
