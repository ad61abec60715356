/**
 * Runs the scenarios of `test/reports` against this build: all, or those whose name contains a word.
 * It needs python3, and fails if it finds no scenario.
 *
 *     node scripts/checks/reports.mjs [--jobs N] [--executable FILE] [--only lines|others] [WORD…]
 */
import { runBlackBox } from "./black-box.mjs";

runBlackBox("reports", 3);
