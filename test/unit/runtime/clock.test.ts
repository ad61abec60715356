/** The two clocks of a server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { date, now, watchClock } from "../../../src/runtime/clock.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { machineUptime } from "../../../src/platform/world.ts";
import { Key } from "../auth/fixtures.ts";
import { userToken } from "../auth/tokens.ts";
import { Operator, present, request, seconds, user } from "../server/operators.ts";
import { slowTest } from "../../support/slow.ts";

const WEEK = 7 * 86_400_000;

/** To within a second, however long the process stalls between the readings. */
function isMachineTime(read: () => number): boolean {
  const [before, shown, after] = [Date.now(), read(), Date.now()];
  return shown > before - 1000 && shown < after + 1000;
}

slowTest(
  "dates follow the machine's clock when it is set, and durations do not notice",
  async () => {
    const real = Date.now;
    const crypto = new NodeCrypto();
    const [before, started] = [now(), crypto.elapsed()];
    let stop = (): void => {};
    try {
      const changed = new Promise<unknown>((resolve) => {
        stop = watchClock(resolve, machineUptime);
      });
      Date.now = () => real() + WEEK;
      assert.ok(isMachineTime(() => date()) && isMachineTime(() => crypto.now()));
      assert.ok(
        date(before) - real() > WEEK / 2,
        "what began before the clock was set is dated anew",
      );
      assert.ok(now() - before < WEEK / 2);
      assert.ok(crypto.elapsed() - started < WEEK / 2);
      // The watch must not keep a process alive, so the test does.
      const awake = setInterval(() => {}, 1000);
      await changed;
      clearInterval(awake);
    } finally {
      Date.now = real;
      stop();
    }
    assert.ok(isMachineTime(() => date()));
  },
);

test("a user's reported time to expiry follows the machine's clock", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server } = await operator.start(t);
  const key = new Key("user");
  const jwt = userToken(account, key.public, {}, { exp: seconds() + 7200 });
  const peer = await present(t, server.inner.clientPort, jwt, key);
  await peer.until(/PONG/);
  const real = Date.now;
  t.after(() => (Date.now = real));
  Date.now = () => real() + 3_600_000;
  const told = JSON.parse(await request(peer, "$SYS.REQ.USER.INFO")) as {
    readonly data: { readonly expires: number };
  };
  assert.ok(Math.abs(told.data.expires / 1e9 - 3600) < 600, String(told.data.expires));
});

test("all past dates in monitoring are corrected when the clock is set", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server } = await operator.start(t, { httpPort: -1 });
  await user(t, server, account);
  const real = Date.now;
  t.after(() => (Date.now = real));
  Date.now = () => real() + WEEK;
  for (const page of ["varz", "connz", "linkz", `accountz?acc=${account.public}`]) {
    const text = await (await fetch(`${server.monitoringUrl}/${page}`)).text();
    const dates = text.match(/\b2\d{3}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+)/g) ?? assert.fail(text);
    assert.deepEqual(
      dates.filter((one) => Date.parse(one) < real() + WEEK / 2),
      [],
      page,
    );
  }
});

for (const [what, corrected, error] of [
  ["outside of them", "2030-01-01T20:00:00Z", "User Authentication Expired"],
  ["at another date", "2030-01-01T10:00:00Z", undefined],
] as const) {
  test(`connect times are enforced after the clock is set back: ${what}`, async (t) => {
    const operator = new Operator();
    const account = operator.account();
    const { server } = await operator.start(t);
    const real = Date.now;
    t.after(() => (Date.now = real));
    const set = (to: string): void => {
      const ahead = Date.parse(to) - real();
      Date.now = () => real() + ahead;
    };
    set("2040-01-01T10:00:00Z");
    const times = [{ start: "09:00:00", end: "17:00:00" }];
    const timed = await user(t, server, account, { times, times_location: "UTC" });
    const other = await user(t, server, account);
    set(corrected);
    await timed.end();
    assert.equal(/-ERR '(.*)'/.exec(timed.received)?.[1], error);
    other.send("PING\r\n");
    await other.until(/PONG/);
  });
}
