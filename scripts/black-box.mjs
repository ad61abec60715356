/** The command line that `conformance.mjs` and `reports.mjs` share. */
import { delimiter, dirname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { referenceCli, referenceServer } from "./reference.mjs";

const quoted = (/** @type {string} */ text) => `'${text.replaceAll("'", `'"'"'`)}'`;

/** @param {number} defaultJobs */
export function blackBoxRun(defaultJobs) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { jobs: { type: "string" }, executable: { type: "string" } },
  });
  const built = fileURLToPath(new URL("../dist/bin/frond-server.js", import.meta.url));
  // An executable gets an empty PATH, which shows that it needs no Node.
  const server = values.executable
    ? ["env", "PATH=", resolve(values.executable)]
    : [process.execPath, built];
  // Some cases call `nats` by its name.
  const path = `${dirname(String(referenceCli({ install: true })))}${delimiter}${process.env["PATH"]}`;
  return {
    words: positionals,
    jobs: Number(values.jobs ?? defaultJobs),
    server: server.map(quoted).join(" "),
    reference: quoted(String(referenceServer({ install: true }))),
    env: { ...process.env, PATH: path, PYTHONDONTWRITEBYTECODE: "1" },
  };
}
