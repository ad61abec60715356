/** The mark and the clock's note must always open. Never change these fixtures; add new ones. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { LogClock } from "../../../src/storage/index.ts";
import { numbered, setUp } from "./log-fixture.ts";

/** Three sequences, the note `config`, and the removal of the second record. */
const MARK_1 =
  "0000000000000840881d8c96000000000000f03f0100000083000000514ceb79" +
  "e66781be110000000100030106636f6e6669670576616c7565020000";
/** The end of a mark: the segment `0000000001-a087eaf3.log` is synced at its size of 99 bytes. */
const SYNCED_END_1 = "01000000f3ea87a063000000fbe0fbe2";
/** Records 1 and 2 precede a start that was an hour behind. */
const DATES_1 = "1 1800000000000 3600000 2 2 -3600000";

test("a mark of version 1 supplies its notes and removals", () => {
  const it = setUp();
  it.append("a", "b", "c");
  it.log.flush();
  it.crash(() => it.disk.write("log/mark", 0, Buffer.from(MARK_1, "hex"), () => {}));
  deepEqual([it.texts(), it.log.getNote("config")], [["a", "c"], "value"]);
});

test("a synced end of version 1 spares the start a direct read", (t) => {
  const it = setUp();
  it.append("a", "b", "c");
  it.host.run(3000);
  const check = t.mock.method(it.disk, "hasDroppedWrites");
  it.crash();
  equal(check.mock.callCount(), 1);
  it.crash(() => it.disk.write("log/mark", 4080, Buffer.from(SYNCED_END_1, "hex"), () => {}));
  deepEqual([it.texts(), check.mock.callCount()], [["a", "b", "c"], 1]);
});

test("a clock note of version 1 corrects the dates of its records", () => {
  const it = setUp();
  it.append(...numbered(3));
  it.log.setNote("dates", DATES_1);
  const clock = new LogClock(
    it.log,
    { now: () => 0, date: () => 1_800_007_200_000 },
    { newest: null },
  );
  deepEqual([clock.shiftOf(2), clock.shiftOf(3), clock.shiftOf(4)], [0, 7_200_000, 0]);
});

test("the clock note stays small after many jumps, and no record ages by them", () => {
  const it = setUp();
  let date = 1_800_000_000_000;
  const clock = new LogClock(it.log, { now: () => 0, date: () => date }, { newest: null });
  const stamps = numbered(300).map((text, i) => {
    date += i % 2 === 0 ? 50_000 : -30_000;
    const stamp = clock.date();
    it.append(text);
    return stamp;
  });
  equal(clock.jumps.length, 256);
  ok(stamps.every((stamp, i) => clock.dateOf(i + 1, stamp) >= date));
});
