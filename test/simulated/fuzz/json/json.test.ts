/** Sends generated JSON to a real server and to the office. `rounds.ts` has the settings of a run. */
import { ok } from "node:assert/strict";
import { test } from "node:test";
import { runRounds } from "../rounds.ts";
import { fuzzJetStream } from "./jetstream.ts";
import { fuzzOffice } from "./office.ts";
import { fuzzSystem } from "./system.ts";

for (const [input, play] of [
  ["requests to $JS.API", fuzzJetStream],
  ["$SYS requests of an account", fuzzSystem],
  ["statuses and results of a device", fuzzOffice],
] as const)
  test(`generated ${input} cause no internal error`, async (t) => {
    const counts = await runRounds(1, play);
    t.diagnostic(JSON.stringify(counts));
    const { accepted = 0, cases = 0 } = counts;
    ok(accepted > cases / 20, "too little input gets past the validation");
  });
