/** A spool's saved losses, its kept messages and their resend. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { readHistory, writeHistory } from "../../../src/core/index.ts";
import type { SpoolSettings } from "../../../src/spool/index.ts";
import { Harness, numbers, type Sent } from "./harness.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const KEEP = { keepDelivered: 7 * DAY, sync: "auto" } as const;

function drain(h: Harness): Sent[] {
  for (let idle = 0; idle < 70; idle = h.spool.queue.count === 0 ? idle + 1 : 0) {
    h.confirm();
    h.advance(100);
  }
  h.spool.upkeep();
  return h.peer.sent;
}

function deliver(h: Harness, from: number, to: number, subject = "a"): Sent[] {
  h.connect("a", "b");
  for (const body of numbers(from, to)) {
    h.publish(subject, body);
    h.confirm();
    h.advance(10);
  }
  return drain(h);
}

function resend(h: Harness, since = 0, until = Infinity): Sent[] {
  let result: unknown = null;
  h.connect("a", "b");
  h.spool.resend({ since, until }, (error, count) => (result = error ?? count));
  const sent = drain(h);
  equal(result, sent.length);
  return sent;
}

const bodies = (sent: readonly Sent[]): string[] => sent.map(({ body }) => body);
const diskBytes = ({ disk }: Harness): number => disk.usedBytes;

test("losses survive a kill with their sequences and times, and a restart adds none", () => {
  const h = new Harness({ maxMsgs: 30 });
  const start = h.epoch + h.host.now;
  for (const body of numbers(1, 100)) {
    h.publish("a", body);
    h.advance(1000);
  }
  for (const how of ["kill", "stop"] as const) {
    h.restart(how);
    const [from, to] = [new Date(start), new Date(start + 69_000)];
    deepEqual(h.spool.state.losses, [
      { reason: "maxMsgs", count: 70, firstSeq: 1, lastSeq: 70, from, to },
    ]);
    deepEqual([h.spool.state.lost?.maxMsgs, h.spool.state.discarded.maxMsgs], [70, 0]);
  }
});

test("the list of losses has a limit, and merges its oldest entries", () => {
  const h = new Harness({ maxMsgs: 1, discard: "new" });
  for (let n = 0; n < 200; n++) {
    h.publish("a", "");
    h.advance(60_000);
  }
  h.restart("stop");
  const counts = h.spool.state.losses?.map(({ count }) => count) ?? [];
  deepEqual(counts, [159, ...Array.from({ length: 40 }, () => 1)]);
});

test("a message that is evicted in flight is no loss once it is confirmed", () => {
  const h = new Harness({ maxMsgs: 2 });
  h.connect("a");
  h.confirm();
  for (const body of numbers(1, 5)) h.publish("a", body);
  equal(bodies(drain(h)).length, 5);
  deepEqual(h.spool.state.losses, []);
});

test("the text of a history keeps its form, and a malformed one is refused", () => {
  const text =
    "1 2s.mjuohy2l.-1 h7.1.mjuohs4q,oU.1.mjuohs4q m.1y.1.1x.mjuohs4r.1h8o,u.0.0.0.0.-mjuohs4q";
  const history = readHistory(text);
  ok(history);
  deepEqual([history.last, history.entries[0]?.count, history.entries[0]?.last], [100, 70, 70]);
  equal(writeHistory(history), text);
  for (const bad of ["", "2" + text.slice(1), text.replace("m.1y", "m.-1y"), `${text}.1`])
    equal(readHistory(bad), null);
});

for (const how of ["stop", "kill", "powerOff"] as const)
  test(`kept messages are sent only on request, with their IDs and times, after a ${how}`, () => {
    const h = new Harness({ ...KEEP, timestamp: "header", maxMsgs: 40 });
    const first = [...deliver(h, 1, 100)];
    const middle = h.epoch + h.host.now;
    h.advance(130_000);
    h.restart(how, HOUR);
    first.push(...deliver(h, 101, 150));
    equal(first.length, 150);
    ok(h.disk.paths().some((path) => /\/kept\/0000000001-\w{8}\.log\.\d\d?\.18\d{11}$/.test(path)));
    deepEqual(resend(h), first);
    deepEqual(resend(h, middle), first.slice(100));
  });

test("keeping costs no further writes", () => {
  const [plain, kept] = [{}, KEEP].map((settings) => {
    const h = new Harness({ sync: "auto", ...settings }, 1, 65_536);
    let bytes = 0;
    const write = h.disk.write.bind(h.disk);
    h.disk.write = (path, at, data, done) => ((bytes += data.length), write(path, at, data, done));
    deliver(h, 1, 2000);
    return bytes;
  }) as [number, number];
  ok(kept < 1.05 * plain, `${kept} and ${plain} bytes`);
});

test("what has left without a confirmation, or was purged later, is not sent again", () => {
  const h = new Harness({ ...KEEP, maxMsgs: 20, latest: ["b"] });
  for (const body of numbers(1, 30)) h.publish("a", body);
  for (const body of ["old", "new"]) h.publish("b", body);
  h.connect("a", "b");
  const delivered = bodies(drain(h));
  deepEqual(bodies(resend(h)).toSorted(), delivered.toSorted());
  h.spool.purge("a");
  h.restart("stop");
  deliver(h, 31, 32);
  deepEqual(bodies(resend(h)), ["new", "31", "32"]);
  h.spool.purge();
  h.restart("stop");
  deepEqual([resend(h), h.disk.paths().filter((path) => path.includes("/kept/"))], [[], []]);
});

test("a message that the hub does not take leaves its neighbours kept", () => {
  const h = new Harness(KEEP);
  h.publish("unwanted", "");
  h.connect("a");
  const settle = (): void => {
    for (let n = 0; n < 50; n++) {
      h.confirm();
      h.advance(100);
    }
  };
  for (const body of numbers(1, 300)) {
    h.publish("a", body);
    h.confirm();
    h.advance(50);
  }
  settle();
  h.connect("a");
  h.spool.resend({ since: 0, until: Infinity }, () => {});
  settle();
  deepEqual(h.peer.bodies, numbers(1, 300));
});

const PRESSURES: Record<string, [Partial<SpoolSettings>, (h: Harness) => void, most: number]> = {
  "a tenth of max_bytes": [{ maxBytes: 100_000 }, () => {}, 10_000],
  "their age": [{ keepDelivered: HOUR }, (h) => h.advance(2 * HOUR), 0],
  "a full disk": [{}, (h) => (h.disk.capacity = diskBytes(h) + 100), 0.95],
  "a full spool": [
    { maxBytes: 100_000 },
    (h) => {
      h.spool.disconnect();
      for (let n = 0; n < 100; n++) h.publish("a", "x".repeat(1000));
    },
    1100,
  ],
};

for (const [name, [settings, press, most]] of Object.entries(PRESSURES))
  test(`the oldest kept messages give way to ${name}`, () => {
    const h = new Harness({ ...KEEP, ...settings });
    deliver(h, 1, 400);
    const before = h.spool.queue.kept.bytes;
    ok(before > 5000);
    press(h);
    h.advance(3000);
    h.advance(3000);
    ok(
      h.spool.queue.kept.bytes <= (most < 1 ? most * before : most),
      `${h.spool.queue.kept.bytes} bytes`,
    );
    if (name === "a full spool") return;
    h.disk.capacity = Infinity;
    const kept = bodies(resend(h));
    deepEqual(kept, numbers(401 - kept.length, 400));
    equal(kept.length > 0, most > 0);
  });

test("a clock's correction moves the end of a period with another disk, and not its start at the hub", () => {
  const h = new Harness(KEEP);
  const { history } = h.spool.queue;
  history.begin("abcdefgh");
  const from = h.epoch - 2 * HOUR;
  history.doubt(from);
  const period = () => history.entries.find(({ kind }) => kind === "unknown");
  const to = period()?.to ?? NaN;
  history.correct(HOUR);
  deepEqual([period()?.from, period()?.to], [from, to + HOUR]);
});
