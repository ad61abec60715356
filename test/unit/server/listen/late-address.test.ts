/** A further MQTT port whose address the machine gets after the start. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { slowTest } from "../../../support/slow.ts";
import { dial, FIRST, isAdmitted, PLAIN } from "../login/further-ports.ts";
import { logged, start, until } from "../peers.ts";

/** Reserved for documentation, so no machine has it. */
const MISSING = "203.0.113.1";
const OPTIONS = {
  httpPort: -1,
  mqtt: { port: FIRST, listeners: [{ listen: `${MISSING}:${PLAIN}`, allowAnonymous: true }] },
};

/** Changes the host or port of each further attempt. */
function redirect(t: TestContext, { inner: { platform } }: Server, placeOfNext: () => object) {
  const listen = platform.listen.bind(platform);
  const redirected: typeof listen = (options, accept) =>
    listen({ ...options, ...placeOfNext() }, accept);
  return t.mock.method(platform, "listen", redirected).mock;
}

test("the first port does not wait for its address", async (t) => {
  await rejects(start(t, { mqtt: { host: MISSING, port: FIRST } }), { code: "LISTEN_FAILED" });
});

slowTest("the server is healthy meanwhile, logs each cause once, and opens the port", async (t) => {
  const { server, log } = await start(t, OPTIONS);
  const get = (path: string) => fetch(server.monitoringUrl + path);
  const isOpen = async () => /"open": ?true/.test(await (await get("/varz")).text());
  deepEqual([await isOpen(), (await get("/healthz")).status], [false, 200]);
  equal(await isAdmitted(dial(t, FIRST)), true);
  await server.update({});
  const taken = { host: "127.0.0.1", port: FIRST };
  const failures = [{}, taken, taken];
  redirect(t, server, () => failures.shift() ?? { host: "127.0.0.1" });
  await logged(log, new RegExp(`Listening for MQTT clients on mqtt://${MISSING}`));
  deepEqual([await isOpen(), await isAdmitted(dial(t, PLAIN))], [true, true]);
  const levels = log.flatMap((line) => /^(\w+) Unable to listen/.exec(line)?.[1] ?? []);
  deepEqual(levels, ["warn", "error"]);
});

slowTest("a port that opens while the server stops is closed again", async (t) => {
  const { server } = await start(t, OPTIONS);
  const attempts = redirect(t, server, () => {
    void server.inner.listeners.close();
    return { host: "127.0.0.1" };
  });
  await until("the next attempt", () => attempts.callCount() === 1);
  await attempts.calls[0]?.result;
  equal(await isAdmitted(dial(t, PLAIN)), false);
});
