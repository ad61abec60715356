/** Servers in processes of their own: under node:cluster, and with few file descriptors. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { dialPlain, until } from "../peers.ts";
import { reservePorts } from "../../../support/ports.ts";
import { slowTest } from "../../../support/slow.ts";
import { moduleUrl } from "../../../support/root.ts";

const LIBRARY = moduleUrl("src/server/index").href;

function run(t: TestContext, script: string, limit = ""): { text: string } {
  const file = join(directory(), "main.mjs");
  writeFileSync(file, `import { startServer } from "${LIBRARY}";\n${script}`);
  const child =
    limit === ""
      ? spawn(process.execPath, [file])
      : spawn("sh", ["-c", `ulimit -n ${limit} && exec "$@"`, "-", process.execPath, file]);
  t.after(() => child.kill("SIGKILL"));
  const output = { text: "" };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => (output.text += chunk.toString()));
  }
  return output;
}

slowTest("workers of node:cluster do not share a port", async (t) => {
  const [port] = await reservePorts(1);
  const output = run(
    t,
    `import cluster from "node:cluster";
    if (cluster.isPrimary) [1, 2].forEach(() => cluster.fork());
    else startServer({ port: ${port} }).then(() => console.log("up"), (e) => console.log(e.message));`,
  );
  await until("both workers", () => output.text.split("\n").length > 2);
  assert.match(output.text, /^up$/m);
  assert.match(output.text, /address already in use/);
});

slowTest(
  "running out of descriptors is logged",
  { skip: process.platform === "win32" },
  async (t) => {
    const output = run(
      t,
      `import { openSync } from "node:fs";
    const server = await startServer({ log: (_, text) => console.log(text) });
    console.log(server.clientUrl);
    try { for (;;) openSync("/dev/null"); } catch { console.log("full"); }`,
      "1024",
    );
    await until("the limit", () => output.text.includes("full"));
    await dialPlain(t, Number(/nats:.*:(\d+)/.exec(output.text)?.[1])).end();
    await until("the log line", () => /Accept Error\(.*too many open files/.test(output.text));
  },
);
