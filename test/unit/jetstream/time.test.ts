/** RFC 3339 times in requests and stored files. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { parseTime, ZERO_TIME } from "../../../src/jetstream/base/time.ts";

test("a time keeps its nanoseconds and its zone, also in the year 1", () => {
  deepEqual(parseTime(ZERO_TIME), { time: -62_135_596_800_000, nanos: 0 });
  deepEqual(parseTime("2024-02-29T01:30:00.123456789+01:30"), {
    time: 1_709_164_800_123,
    nanos: 456_789,
  });
});

test("a day or an hour that does not exist is no time", () => {
  for (const text of ["2023-02-29T00:00:00Z", "2024-01-01T24:00:00Z", "2024-01-01T00:00:00+24:00"])
    equal(parseTime(text), null, text);
});
