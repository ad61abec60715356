/** A limit that derives from the disk, and what the account learns about its server's storage. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { Harness, type Loose, SECOND } from "../harness.ts";

const BODY = "x".repeat(1000);
const NO_RESOURCES = 10_023;
const health = (h: Harness): Loose => h.api("INFO", { frond: true }).frond;

/** Stores 50 KB in `S`, and starts again on a disk that other files have filled. */
function tight(config: object): { h: Harness; disk: { limit: number; measurements: number } } {
  const disk = { limit: 1e6, measurements: 0 };
  const deriveMaxStorage = (): number => {
    disk.measurements++;
    return disk.limit;
  };
  const h = new Harness({ maxStorage: 10_000, deriveMaxStorage });
  h.addStream(config);
  h.addStream({ name: "T", subjects: ["t"] });
  for (let n = 0; n < 50; n++) equal(h.publish("s.a", BODY).error, undefined);
  deepEqual(health(h), {});
  disk.limit = 10_000;
  h.restart();
  return { h, disk };
}

test("a full server reports that, and takes messages again after a clean-up", () => {
  const { h, disk } = tight({});
  disk.measurements = 0;
  for (let n = 0; n < 20; n++) equal(h.publish("t").error.err_code, NO_RESOURCES);
  equal(disk.measurements, 1);
  deepEqual(Object.keys(health(h)), ["refuses_writes", "short_of_disk"]);
  equal(h.api("INFO").frond, undefined);
  disk.limit = 1e6;
  h.advance(1000);
  equal(h.publish("t").seq, 1);
  deepEqual(health(h), {});
});

for (const config of [{ max_bytes: 50_000 }, { max_msgs: 50 }, { max_msgs_per_subject: 50 }])
  test(`a stream at ${JSON.stringify(config)} keeps replacing messages on a full server`, () => {
    const { h } = tight(config);
    for (let n = 51; n <= 200; n++) equal(h.publish("s.a", BODY + "y".repeat(n % 3)).seq, n);
    equal(h.publish("t").error.err_code, NO_RESOURCES);
  });

test("replacements cannot grow far beyond the limit", () => {
  const { h } = tight({ max_msgs: 50 });
  equal(h.publish("s.a", BODY.repeat(2)).error.err_code, NO_RESOURCES);
});

test("new messages take the place of expired ones", () => {
  const { h } = tight({ max_age: 3600 * SECOND });
  h.advance(3_601_000);
  for (let n = 51; n <= 100; n++) equal(h.publish("s.a", BODY).seq, n);
  equal(h.publish("s.a", BODY).error.err_code, NO_RESOURCES);
});

test("the account learns of a disk that is nearly full, too small or failing", () => {
  const space = { free: 50e6, size: 100e6 };
  const h = new Harness({ diskSpace: () => space });
  h.addStream({ max_bytes: 30e6 });
  deepEqual(health(h), {});
  space.free = 20e6;
  match(health(h).short_of_disk, /S may still grow by 28.6 MiB/);
  h.updateStream({ max_bytes: 1e6 });
  space.free = 9e6;
  match(health(h).short_of_disk, /are free$/);
  h.disk.isReadOnly = true;
  h.requestMany("s.a");
  match(health(h).refuses_writes, /S cannot be written: read-only/);
});

test("a possible loss is reported for a week", () => {
  const h = new Harness({ possibleLoss: () => "Some may be missing" });
  deepEqual(health(h), { unclean_stop: "Some may be missing" });
  h.advance(7 * 86_400_000);
  deepEqual(health(h), {});
});

test("a restore may exceed a derived limit with its reservation, but not with its messages", () => {
  const refusal = (bytes: number, deriveMaxStorage: (() => number) | null): unknown => {
    const request = { config: { name: "S", max_bytes: 1e9 }, state: { bytes } };
    return new Harness({ maxStorage: 1e6, deriveMaxStorage }).api("STREAM.RESTORE.S", request).error
      ?.err_code;
  };
  deepEqual(
    [refusal(9e5, () => 1e6), refusal(2e6, () => 1e6), refusal(9e5, null)],
    [undefined, 10_047, 10_047],
  );
});
