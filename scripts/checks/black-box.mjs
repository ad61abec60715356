/** Starts the Python runner of the conformance cases, the scenarios or the power cuts against this build. */
import { spawnSync } from "node:child_process";
import { delimiter, dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { referenceCli, referenceServer } from "./reference.mjs";

const quoted = (/** @type {string} */ text) => `'${text.replaceAll("'", `'"'"'`)}'`;

/** @param {"conformance" | "reports" | "power"} folder @param {number} defaultJobs */
export function runBlackBox(folder, defaultJobs) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      jobs: { type: "string" },
      executable: { type: "string" },
      only: { type: "string" },
      sample: { type: "string" },
    },
  });
  const built = fileURLToPath(new URL("../../dist/bin/frond-server.js", import.meta.url));
  // An executable gets an empty PATH, which shows that it needs no Node.
  const server = values.executable
    ? ["env", "PATH=", resolve(values.executable)]
    : [process.execPath, built];
  // Some cases call `nats` by its name.
  const path = `${dirname(String(referenceCli({ install: true })))}${delimiter}${process.env["PATH"]}`;
  const args = [
    fileURLToPath(new URL(`../../test/${folder}/run.py`, import.meta.url)),
    `--sut=${server.map(quoted).join(" ")}`,
    `--ref=${quoted(String(referenceServer({ install: true })))}`,
    `-j${values.jobs ?? defaultJobs}`,
    ...(folder === "power" ? [] : ["--retry"]),
    ...(values.only ? [`--only=${values.only}`] : []),
    ...(values.sample ? [`--sample=${values.sample}`] : []),
    ...positionals.flatMap((word) => ["-k", word]),
  ];
  const env = { ...process.env, PATH: path, PYTHONDONTWRITEBYTECODE: "1" };
  const { status, error } = spawnSync("python3", args, { env, stdio: "inherit" });
  if (error) console.error(`cannot run python3: ${error.message}`);
  process.exitCode = status ?? 1;
}
