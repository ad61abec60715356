/**
 * Runs the black-box cases of `test/conformance` against this build: all, or those whose name
 * contains a word. It needs python3, and fails if it finds no case.
 *
 *     node scripts/checks/conformance.mjs [--jobs N] [--executable FILE] [--sample N] [WORD…]
 *
 * `--sample N` adds every Nth of the cases that the words leave out.
 */
import { runBlackBox } from "./black-box.mjs";

runBlackBox("conformance", 5);
