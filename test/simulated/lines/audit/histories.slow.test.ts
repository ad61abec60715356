/** In each random history, the audit's gaps equal what the final receiver lacks, or the rest is `unknown`. */
import { test } from "node:test";
import { seedsOf } from "../../../support/seeds.ts";
import { playHistory } from "./histories.ts";

for (const seed of seedsOf(48)) test(`audited history ${seed}`, (t) => playHistory(t, seed));
