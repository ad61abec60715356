/** What a stream does while its disk fails to read. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { StorageError } from "../../../../src/storage/index.ts";
import { Harness, SECOND } from "../harness.ts";

/** Waits until the read cache is released, and then fails all reads while `work` runs. */
function withoutReads(t: TestContext, h: Harness, work: () => void): void {
  h.advance(5000);
  const read = t.mock.method(h.disk, "read", () => {
    throw new StorageError("io", "too many open files");
  });
  work();
  read.mock.restore();
}

test("a counter whose total cannot be read refuses the increment", (t) => {
  const h = new Harness();
  h.addStream({ allow_msg_counter: true });
  const add = (increment: number) => h.publish("s.a", "", { "Nats-Incr": increment });
  add(40);
  withoutReads(t, h, () => equal(add(1).error?.err_code, 10172));
  equal(add(2).val, "42");
});

for (const [name, config, headers, subjects] of [
  ["max_age", { max_age: 10 * SECOND }, {}, []],
  ["a TTL", { allow_msg_ttl: true }, { "Nats-TTL": 10 }, []],
  [
    "a schedule",
    { allow_msg_schedules: true },
    { "Nats-Schedule": "@every 10s", "Nats-Schedule-Target": "s.b" },
    ["s.a", "s.b"],
  ],
] as const) {
  test(`${name} that comes due during a read error takes effect afterwards`, (t) => {
    const h = new Harness();
    h.addStream(config);
    h.publish("s.a", "", headers);
    withoutReads(t, h, () => h.advance(7000));
    h.advance(2000);
    deepEqual(
      h.messages().map(({ subject }) => subject),
      subjects,
    );
  });
}
