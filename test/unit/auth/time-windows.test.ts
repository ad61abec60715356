/** The spellings of a scope's hours. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { windowAt } from "../../../src/auth/claims/time-windows.ts";

const at = (hours: number, minutes = 0, seconds = 0): number =>
  Date.UTC(2026, 0, 10, hours, minutes, seconds);

const SPELLINGS: [time: number, ...texts: string[]][] = [
  [at(9), "09:00:00", "9:00:00", "09:00", "9:00", "9", "09", "9:0:0", "009:000", "09:", "09:00:"],
  [at(9), " 09:00 ", "09 : 00", "09:00:00\n", "09.00", "9.0", "09:00:00.000", "09:00:00:000"],
  [at(9, 5, 7), "9:5:7", "09:05:7"],
  [at(9, 30), "9:30", "9.5"],
  [at(9, 45), "9.75"],
  [at(24), "24:00:00", "24:00", "24", "24:00:00.000", "23:59:60"],
];

test("each spelling of a time opens and closes a window at that time", () => {
  for (const [time, ...texts] of SPELLINGS)
    for (const text of texts) {
      const around = (start: string, end: string) =>
        [time - 1000, time + 1000].map((now) => windowAt([{ start, end }], "UTC", now)?.ends);
      assert.deepEqual(around("03:00:00", text), [time, undefined], text);
      assert.deepEqual(around(text, "03:00:00"), [undefined, at(27)], text);
    }
});

test("text that is no time refuses at all hours, also beside a valid window", () => {
  const texts = [
    "",
    " ",
    ":",
    ":30",
    "5pm",
    "9:00 AM",
    "noon",
    "0900",
    "17.30",
    "-1",
    "0x9",
    "1e1",
  ];
  const outOfRange = ["25:00", "24:00:01", "24:30", "09:60", "09:00:60", "Infinity", "9:0:0:0:0"];
  const valid = { start: "00:00", end: "24:00" };
  for (const text of [...texts, ...outOfRange, "09:00:00Z", "09:00+01:00"])
    for (const window of [
      { ...valid, start: text },
      { ...valid, end: text },
    ])
      for (let hour = 0; hour < 24; hour += 4)
        assert.equal(windowAt([valid, window], "UTC", at(hour, 1)), null, text);
});
