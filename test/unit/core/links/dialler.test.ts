/** The dialler alone, with numbers for time: which URL comes next, after how long, and when it is over. */
import assert from "node:assert/strict";
import test from "node:test";
import { Dialler, type DialPolicy, type DialUrl } from "../../../../src/core/index.ts";

const LEAF: DialPolicy = {
  delay: 1000,
  jitterMax: 30_000,
  lossDelay: 1000,
  lossJitter: 0,
  retries: Number.POSITIVE_INFINITY,
};

function dialler(
  hosts: readonly [string, ...string[]],
  { policy = LEAF, random = 1 }: { policy?: DialPolicy; random?: number } = {},
): Dialler<DialUrl> {
  const host = { policy, random: () => random, discovered: (address: DialUrl) => address };
  const urls = hosts.map((name) => ({ host: name, port: 7422 }));
  const one = new Dialler(host, urls as [DialUrl, ...DialUrl[]], false, 0);
  one.start(0);
  return one;
}

/** Goes through attempts that fail; the pauses before each, and what was dialled. */
function failures(one: Dialler<DialUrl>, count: number): { pauses: number[]; hosts: string[] } {
  const pauses: number[] = [];
  const hosts: string[] = [];
  let now = one.since;
  for (let i = 0; i < count; i++) {
    const next = one.nextDeadline();
    if (next === null) break;
    pauses.push(next - now);
    now = next;
    hosts.push(one.dial(now)?.host ?? "");
    one.failed(now, "refused");
  }
  return { pauses, hosts };
}

test("the backoff grows after a few failures up to a limit, and jitter only lengthens it", () => {
  const most = failures(dialler(["a"]), 12).pauses;
  assert.deepEqual(
    most,
    [0, 2, 2, 2, 2, 3, 5, 9, 17, 31, 31, 31].map((seconds) => seconds * 1000),
  );
  assert.deepEqual(failures(dialler(["a"], { random: 0 }), 12).pauses, [
    0,
    ...Array.from({ length: 11 }, () => 1000),
  ]);
});

test("URLs are dialled in turn, after failures and after a link that was up", () => {
  const one = dialler(["a", "b", "c"]);
  assert.deepEqual(failures(one, 4).hosts, ["a", "b", "c", "a"]);
  const at = one.nextDeadline() ?? 0;
  assert.equal(one.dial(at)?.host, "b");
  one.connected(at);
  one.up(at);
  assert.equal(one.attempts, 0);
  one.down(at + 5, "Read Error", 0);
  assert.deepEqual([one.flaps, one.lastError, one.nextDeadline()], [1, "Read Error", at + 1005]);
  assert.equal(one.dial(at + 1004), null, "not yet");
  assert.equal(one.dial(at + 1005)?.host, "c");
});

test("a refusal's extra delay is added to the backoff, whether or not the link was up", () => {
  const one = dialler(["a"], { random: 0 });
  one.dial(0);
  one.connected(0);
  one.down(0, "Loop detected", 30_000);
  assert.equal(one.nextDeadline(), 31_000);
  one.dial(31_000);
  one.connected(31_000);
  one.up(31_000);
  one.down(31_000, "Loop detected", 30_000);
  assert.equal(one.nextDeadline(), 62_000);
});

test("discovered servers come first, those configured stay, and nonsense is left out", () => {
  const one = dialler(["hub.example"]);
  one.dial(0);
  one.connected(0);
  one.discovered([
    "10.0.0.1:7422",
    "hub.example:7422",
    "[::1]:1",
    "x",
    ":1",
    "y:0",
    "y:99999",
    "y:1.5",
    "y\0 HTTP/1.1\r\n\r\nGET /:80",
    "y/z:1",
  ]);
  assert.deepEqual(
    one.urls.map(({ host, port }) => `${host} ${port}`),
    ["10.0.0.1 7422", "::1 1", "hub.example 7422"],
  );
  one.down(0, "", 0);
  assert.equal(one.dial(1e9)?.host, "10.0.0.1");
  assert.equal(one.serverName, "hub.example", "an address is verified by the name that is known");
  one.wrongName();
  assert.equal(one.serverName, "10.0.0.1");
  one.discovered([]);
  assert.equal(one.urls.length, 3, "an empty list tells nothing");
});

test("a redial skips one backoff and counts as neither an error nor a flap", () => {
  const one = dialler(["a"]);
  one.dial(0);
  one.connected(0);
  one.up(0);
  one.redial(10);
  one.down(10, "Client Closed", 0);
  assert.deepEqual([one.nextDeadline(), one.lastError, one.flaps], [10, "", 0]);
  one.dial(10);
  one.failed(10, "refused");
  assert.ok((one.nextDeadline() ?? 0) > 1000);
  one.redial(20);
  assert.equal(one.nextDeadline(), 20);
});

test("a policy with a number of retries gives up after them", () => {
  const route = { ...LEAF, jitterMax: 0, retries: 2 };
  const one = dialler(["a"], { policy: route });
  assert.deepEqual(failures(one, 10).pauses, [0, 1000, 1000]);
  assert.equal(one.state, "stopped");
});

test("a dialler that rests keeps its link and makes no attempt; one that was stopped starts anew", () => {
  const one = dialler(["a"]);
  one.dial(0);
  one.connected(0);
  one.up(0);
  one.suspend();
  assert.equal(one.state, "up");
  one.down(5, "Server Shutdown", 0);
  assert.equal(one.nextDeadline(), null);
  one.stop(6);
  assert.equal(one.state, "disabled");
  one.start(7);
  assert.equal(one.nextDeadline(), 7);
  one.end(8);
  assert.equal(one.nextDeadline(), null);
});

test("an invalid state transition throws", () => {
  const one = dialler(["a"]);
  assert.throws(() => one.up(0), /that is waiting cannot "up"/);
  one.end(0);
  assert.throws(() => one.start(0), /that is stopped cannot "start"/);
});
