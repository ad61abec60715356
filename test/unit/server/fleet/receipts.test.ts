/** When the receipt of a status shows that another store has sent the previous one. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { noteReceipt } from "../../../../src/fleet/device/other-stores.ts";
import { emptyState } from "../../../../src/fleet/device/records.ts";

const HEADER = "NATS/1.0\r\nNats-Sequence: 9\r\nNats-Last-Sequence: 7\r\n\r\n";

for (const [what, status_seq, unconfirmed_statuses, later, expected] of [
  ["the previous status is its own", 7, 1, 0, null],
  ["it is not", 5, 1, 0, 1000],
  ["it is not, and a later status is on its way", 5, 2, 1, 1000],
  ["it may be one whose receipt was lost", 5, 2, 0, null],
] as const)
  test(`a receipt gives ${expected === null ? "no" : "a"} doubt if ${what}`, () => {
    const state = { ...emptyState(), status_seq, unconfirmed_statuses, receipt_at: 1000 };
    equal(noteReceipt(state, HEADER, 2000, later), expected);
  });
