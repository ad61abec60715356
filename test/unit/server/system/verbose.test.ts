/** `trace_verbose`: what the server itself does on the system account. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { startServer, type StartOptions } from "../../../../src/server/index.ts";

/** What is logged of the system's own link until a client has connected. */
async function traced(t: TestContext, options: StartOptions): Promise<string[]> {
  const lines: string[] = [];
  const server = await startServer({ ...options, log: (_, text) => lines.push(text) });
  t.after(() => server.stop());
  const client = await server.connect();
  await client.flush();
  await client.close();
  assert.ok(lines.some((line) => line.includes("<<- [PING]")));
  return lines.filter((line) => line.startsWith("SYSTEM - "));
}

test("trace leaves out what the server itself does", async (t) => {
  assert.deepEqual(await traced(t, { trace: true }), []);
});

test("trace_verbose shows the server's subscriptions and messages", async (t) => {
  const lines = await traced(t, { traceVerbose: true });
  assert.ok(
    lines.some((line) => /^SYSTEM - <<- \[SUB \$SYS\.REQ\.SERVER\.PING {2}\d+\]$/.test(line)),
  );
});
