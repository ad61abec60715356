/** A configured route whose name resolves only to the server itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseServerUrl } from "../../../../src/config/index.ts";
import { GOSSIP } from "../../../../src/core/index.ts";
import { RouteDial } from "../../../../src/server/routes/dial.ts";

/** A dial on a clock that `retry` advances. Its connector always finds only this server. */
function dialToSelf(url: string, isExplicit: boolean) {
  const seen = { attempts: 0, isEnded: false, log: [] as string[] };
  let [now, due, fire] = [0, 0, (): void => {}];
  const at = (deadline: number, work: () => void) => {
    [due, fire] = [deadline, work];
    return () => (fire = () => {});
  };
  const routes = {
    options: null,
    connector: { connect: () => (seen.attempts++, Promise.resolve(null)) },
    isWanted: () => true,
    forget: () => (seen.isEnded = true),
    reachedHost: () => undefined,
    addressesToSelf: () => new Set(),
    log: (_level: string, _label: string, text: string) => seen.log.push(text),
  };
  const runtime = { random: () => 0, clock: { now: () => now, at } };
  const fixed = { account: "", gossipMode: GOSSIP.default, isReconnect: false };
  const target = { url: parseServerUrl(url, 6222) ?? assert.fail(), isExplicit, ...fixed };
  const dial = new RouteDial(routes as never, runtime as never, target, 0);
  const retry = async (): Promise<void> => {
    now = due;
    fire();
    await new Promise(setImmediate);
  };
  return { dial, seen, retry, now: () => now };
}

test("the name is resolved again every few seconds, without an error", async () => {
  const { dial, seen, retry, now } = dialToSelf("nats://members.test", true);
  for (let i = 0; i < 10; i++) await retry();
  assert.deepEqual(seen, { attempts: 10, isEnded: false, log: [] });
  assert.ok(dial.isSelf && now() <= 40_000);
});

test("a discovered name is not resolved again", async () => {
  const { seen, retry } = dialToSelf("nats://members.test", false);
  await retry();
  assert.deepEqual(seen, { attempts: 1, isEnded: true, log: [] });
});
