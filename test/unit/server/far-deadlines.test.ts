/** Intervals that timers do not know. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { engineOptions } from "../../../src/runtime/engine-options.ts";
import { optionsFromObject } from "../../../src/config/index.ts";
import { type Server, startServer } from "../../../src/server/index.ts";
import { until } from "./peers.ts";
import { slowTest } from "../../support/slow.ts";

async function server(t: TestContext, pingInterval: number): Promise<Server> {
  const started = await startServer({ pingInterval });
  t.after(() => started.stop());
  return started;
}

slowTest("a ping interval of months does not keep the server busy", async (t) => {
  const warnings: string[] = [];
  const note = (warning: Error): void => void warnings.push(warning.name);
  process.on("warning", note);
  t.after(() => process.off("warning", note));
  const started = await server(t, 40 * 24 * 3_600_000);
  const client = await started.connect();
  await client.flush();
  // The first PING comes early, to measure the round trip.
  const [link] = started.inner.engine.links.values();
  await until("the first PING", () => (link?.pingSent ?? 0) > 0);
  await client.close();
  assert.deepEqual(warnings, []);
});

test("a ping interval of 0 stands for the default, as in nats-server", () => {
  const { options } = optionsFromObject({ pingInterval: 0 });
  const bound = { clientPort: 1, leafPort: 0, websocketPort: 0, address: () => null };
  assert.equal(engineOptions("N", options, bound).pingInterval, 120_000);
});
