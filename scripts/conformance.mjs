/**
 * Runs the black-box cases of `test/conformance` against this build: all, or those whose name
 * contains a word. It needs python3, and fails if it finds no case.
 *
 *     node scripts/conformance.mjs [--jobs N] [--executable FILE] [WORD…]
 */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { blackBoxRun } from "./black-box.mjs";

const { words, jobs, server, reference, env } = blackBoxRun(5);
const runner = fileURLToPath(new URL("../test/conformance/run.py", import.meta.url));
const args = [runner, "--sut", server, "--ref", reference, "-j", String(jobs), "--retry"];
const chosen = words.flatMap((word) => ["-k", word]);
const { status, error } = spawnSync("python3", [...args, ...chosen], { env, stdio: "inherit" });
if (error) console.error(`cannot run python3: ${error.message}`);
process.exitCode = status ?? 1;
