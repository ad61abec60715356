/** The names of a spool's runs repeat, which must neither cause a gap nor hide a reused sequence. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { SPOOL_TOKEN_LENGTH } from "../../../../src/core/index.ts";
import { Seen } from "../../../../src/office/manager/audit/seen.ts";

type Run = readonly [name: string, first: number, last: number];

/** The status lists the runs from sequence 9001 on. The hub has stored each reading at the time of its place. */
function findings(stored: readonly Run[]): unknown[] {
  const runs = [
    { name: "aa", first: 9001, date: 1 },
    { name: "bb", first: 9011, date: 1 },
    { name: "aa", first: 9021, date: 1 },
  ];
  const origin = { name: "SP", first: 1, date: 1 };
  const seen = new Seen({ origin, runs, entries: [], last: 9030, lastDate: 1, asked: 0 }, 1e6, 0);
  let time = 0;
  for (const [name, first, last] of stored)
    for (let seq = first; seq <= last; seq++) {
      const token = `~SP${name}`.padEnd(SPOOL_TOKEN_LENGTH, "x");
      const header = Buffer.from(`NATS/1.0\r\nNats-Msg-Id: ${token}${seq}\r\n\r\n`);
      seen.add(header, "READINGS", ++time, time);
    }
  return [[...seen.holes(1, 9030)], [...seen.forgotten.keys()], seen.older.conflicts];
}

const LISTED: Run[] = [
  ["aa", 9001, 9010],
  ["bb", 9011, 9020],
  ["aa", 9021, 9030],
];

test("runs with the same name, and a reading that is stored twice, are complete", () => {
  const older: Run[] = [
    ["cc", 1, 10],
    ["bb", 11, 20],
    ["bb", 20, 20],
    ["cc", 21, 9000],
  ];
  deepEqual(findings([...older, ...LISTED]), [[], [], []]);
});

test("a sequence that two runs have used is found", () => {
  const older: Run[] = [
    ["cc", 1, 5010],
    ["dd", 5001, 9000],
  ];
  deepEqual(findings([...older, ...LISTED, ["bb", 9021, 9021]]), [
    [],
    ["SPbb"],
    [{ seq: 5001, lastTime: 9010 }],
  ]);
});
