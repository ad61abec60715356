/** What comes while a server begins or ends. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { optionsFromObject } from "../../../src/config/index.ts";
import { SinkLogger } from "../../../src/runtime/logger.ts";
import { FrondServer } from "../../../src/server/server.ts";
import { dialPlain, start } from "./peers.ts";
import { slowTest } from "../../support/slow.ts";
import { moduleUrl } from "../../support/root.ts";

test("a reload waits until the start is complete", async (t) => {
  const log: string[] = [];
  const logger = new SinkLogger(({ text }) => log.push(text));
  const options = (maxPayload: number) =>
    optionsFromObject({ host: "127.0.0.1", port: -1, maxPayload }).options;
  const server = new FrondServer(options(1000), { logger, origin: null });
  t.after(() => server.stop());
  await Promise.all([server.start(), server.reload(options(2000), null)]);
  const reloaded = log.indexOf("Reloaded: max_payload = 2000");
  assert.ok(log.indexOf("Server is ready") >= 0 && reloaded > log.indexOf("Server is ready"));
});

test("a client that comes while the server is leaving is closed", async (t) => {
  const { server } = await start(t);
  const early = dialPlain(t, server.inner.clientPort);
  early.send("CONNECT {}\r\nPING\r\n");
  await early.until(/PONG/);
  void server.inner.lameDuck();
  await assert.rejects(server.connect({ reconnect: false }));
  assert.equal(server.inner.engine.counters.clients, 1);
});

/** Stops when a line comes, and says what its process holds then. */
const HOLDING = `
import { createInterface } from "node:readline";
import { startServer } from "${moduleUrl("src/server/index").href}";
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const server = await startServer({
  http: -1,
  leafnodes: { port: -1, remotes: [{ url: "nats://127.0.0.1:1" }] },
  authenticate: ({ user }) => user === "known" || new Promise(() => {}),
});
console.log(new URL(server.clientUrl).port);
await lines.next();
await server.stop();
const ofThisScript = /^(Pipe|TTY|FS|Close)/;
console.log(process.getActiveResourcesInfo().filter((name) => !ofThisScript.test(name)));
process.stdin.destroy();
`;

slowTest(
  "when stop() resolves, the process holds nothing of the server, whatever its clients do",
  async (t) => {
    const child = spawn(process.execPath, ["--input-type=module", "-e", HOLDING], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    t.after(() => child.kill("SIGKILL"));
    const ended = once(child, "exit");
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const port = Number((await lines.next()).value);
    for (const user of ["known", "unanswered", null]) {
      // The last one neither logs in nor closes its end.
      const socket = connectTcp({ port, host: "127.0.0.1", allowHalfOpen: user === null });
      t.after(() => socket.destroy());
      socket.on("error", () => {});
      await once(socket, "data");
      if (user === null) continue;
      socket.write(
        `CONNECT {"user":"${user}","pass":"p"}\r\n${user === "known" ? "PING\r\n" : ""}`,
      );
      if (user === "known") await once(socket, "data");
      socket.resume();
    }
    child.stdin.write("stop\n");
    assert.equal((await lines.next()).value, "[]");
    assert.deepEqual(await ended, [0, null]);
  },
);
