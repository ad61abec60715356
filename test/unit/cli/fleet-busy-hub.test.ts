/** The timeouts of a fleet's commands at a hub that answers slowly, on mocked time. */
import { deepEqual, doesNotMatch, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { JetStreamApi } from "../../../src/office/manager/api.ts";

/** Sends requests at once, which the hub answers after these seconds. Returns when and how each ended. */
async function outcomes(t: TestContext, seconds: readonly number[], cluster = "") {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  const request = (_: string, body: string, { timeout }: { timeout: number }) =>
    new Promise((resolve, reject) => {
      setTimeout(resolve, 1000 * (JSON.parse(body) as { after: number }).after);
      setTimeout(reject, timeout, Object.assign(new Error("timeout"), { name: "TimeoutError" }));
    });
  const api = new JetStreamApi({ request, info: { cluster } } as never, {});
  const ended = (text: string) => ({ at: Math.floor(now / 1000), text });
  const all = seconds.map((after) =>
    api.request("INFO", { after }).then(
      () => ended("answered"),
      (error: unknown) => ended(String(error)),
    ),
  );
  while ((now += 100) < 30_000) {
    t.mock.timers.tick(100);
    await turn();
  }
  return Promise.all(all);
}

test("requests wait beyond the timeout while the hub answers earlier ones", async (t) => {
  const seconds = [4, 8, 12, 16, 20];
  deepEqual(
    await outcomes(t, seconds),
    seconds.map((at) => ({ at, text: "answered" })),
  );
});

test("a lost request fails in time although later ones are answered", async (t) => {
  const found = await outcomes(t, [99, 4, 8, 99], "C");
  deepEqual(
    found.map(({ at }) => at),
    [5, 4, 8, 13],
  );
  match(found[0]?.text ?? "", /member of the hub's cluster/);
});

test("a timeout at a single hub does not blame a cluster", async (t) => {
  const text = (await outcomes(t, [99]))[0]?.text ?? "";
  match(text, /may be busy.*--timeout/);
  doesNotMatch(text, /cluster/);
});
