/** Lints the Python files with Ruff, which it installs if necessary. `ruff.toml` has the rules. */
import { spawnSync } from "node:child_process";
import { ruff } from "./reference.mjs";

const args = ["check", "--no-cache", ...process.argv.slice(2)];
process.exitCode = spawnSync(ruff(), args, { stdio: "inherit" }).status ?? 1;
