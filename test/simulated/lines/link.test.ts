/** A leaf link on long, thin and broken lines, with default settings unless a case names others. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { snapshotLink } from "../../../src/monitoring/connection-snapshot.ts";
import { shortCause } from "../../../src/monitoring/link-status.ts";
import { slowTest } from "../../support/slow.ts";
import { accounted } from "../../support/spool-books.ts";
import { DAY, HOUR, MINUTE, RECIPE, SECOND, Site, users } from "./site.ts";
import { clock, run } from "./virtual-time.ts";

const RARE_PINGS = 'ping_interval: "10m"';

function within(value: number, least: number, limit: number, what = "the value"): void {
  ok(value >= least && value <= limit, `${what} is ${value}, and not in ${least} to ${limit}`);
}

async function redial(site: Site): Promise<void> {
  const { length } = site.line.dials;
  await site.timeUntil("a redial", () => site.line.dials.length > length, 45 * SECOND);
}

/** Each message arrived once, over one link. */
async function assertClean(site: Site): Promise<void> {
  const { seen, published, remote } = site;
  const found = [seen.count, await site.stored(), seen.repeats, remote.flaps];
  deepEqual(found, [published, published, 0, 0], site.describe());
  deepEqual([accounted(site.spool), site.spool.refused], [published, 0]);
}

for (const [up, roundTrip, loss] of [
  [64, 1100, 0],
  [64, 2000, 0],
  [2.4, 600, 0],
  [2.4, 3000, 0.05],
  [1_000_000, 3000, 0.05],
] as const) {
  test(`a leaf links at ${up} kbit/s with a round trip of ${roundTrip} ms`, async (t) => {
    const site = await Site.start(t, { up, roundTrip, loss });
    site.publish(20);
    await site.drain(loss > 0 || up < 9 ? 3 * MINUTE : 40 * SECOND);
    await assertClean(site);
  });
}

for (const [where, options, cause] of [
  ["leaf's dial_timeout", { remote: "dial_timeout: 1s" }, /timed out/],
  ["leafnodes' dial_timeout", { leafnodes: "dial_timeout: 1s" }, /timed out/],
  ["leaf's first_info_timeout", { remote: "first_info_timeout: 1s" }, /connection lost/],
  ["hub's timeout", { hubLeafnodes: "authorization { timeout: 2 }" }, /hub's .*timeout/],
] as const) {
  test(`the ${where} keeps its meaning if it is set`, async (t) => {
    const site = await Site.start(t, { up: 64, roundTrip: 2000, ...options });
    await run(2 * MINUTE);
    equal(site.remote.wasEverUp, false);
    match(shortCause(site.remote.lastError), cause);
  });
}

for (const [size, line] of [
  [55_000, { up: 9.6, down: 64 }],
  [500_000, { up: 64 }],
  [500_000, { up: 64, showsSendQueue: false }],
  [300_000, { up: 9.6, down: 2000, roundTrip: 30, hasProxy: true }],
  [1_000_000, { up: 2.4, buffer: 64_000 }],
] as const) {
  for (const remote of ["", RECIPE]) {
    test(`${size} bytes cross on one link: ${JSON.stringify(line)} ${remote}`, async (t) => {
      const site = await Site.start(t, { roundTrip: 600, ...line, remote });
      site.publish(1, "t.photo", size);
      site.publish(10);
      await site.drain(2 * MINUTE + (10 * size) / line.up);
      await assertClean(site);
    });
  }
}

test("a message gets more time after the line behind a proxy has slowed down", async (t) => {
  const site = await Site.start(t, { up: 64, down: 2000, roundTrip: 30, hasProxy: true });
  site.publish(10, "t.a", 10_000);
  await site.drain(MINUTE);
  site.line.up.rate = 1;
  site.publish(1, "t.photo", 300_000);
  await site.drain(20 * MINUTE);
  ok(site.remote.flaps <= 1);
});

test("messages that max_bandwidth stretches over minutes cross on one link", async (t) => {
  const remote = "max_bandwidth: 4KB";
  const site = await Site.start(t, { up: 4000, roundTrip: 1900, showsSendQueue: false, remote });
  site.publish(4, "t.photo", 500_000);
  await site.drain(15 * MINUTE);
  await assertClean(site);
});

test("a large message from the hub crosses a thin line on one link", async (t) => {
  const site = await Site.start(t, { up: 9.6, roundTrip: 600 });
  const commands = site.atLeaf.subscribe("command");
  await site.warmUp();
  for (const number of [1, 2]) site.atHub.publish("command", site.body(number, 400_000));
  await site.timeUntil("the commands", () => commands.count === 2, 15 * MINUTE);
  equal(site.remote.flaps, 0);
});

test("a write_deadline that is set still closes a link whose PONG is late", async (t) => {
  const site = await Site.start(t, { up: 9.6, roundTrip: 600, leafnodes: "write_deadline: 2s" });
  site.publish(2, "t.photo", 55_000);
  await site.timeUntil("the close", () => site.remote.flaps > 0, MINUTE);
  match(site.remote.lastError, /Slow Consumer/);
});

for (const [up, roundTrip, count, size] of [
  [9.6, 600, 6000, 0],
  [64, 3000, 3000, 300],
  [1000, 1500, 10_000, 1000],
  [4000, 1500, 20, 1_000_000],
  [20_000, 600, 3000, 10_000],
] as const) {
  for (const remote of ["", RECIPE]) {
    const name = `a backlog fills ${up} kbit/s at a round trip of ${roundTrip} ms ${remote}`;
    slowTest(name, async (t) => {
      const site = await Site.start(t, { up, down: 20 * up, roundTrip, remote });
      site.publish(count, "t.a", size);
      await site.timeUntil("a third", () => site.seen.count > count / 3, HOUR);
      const before = site.line.up.bytes;
      const time = await site.timeUntil("most", () => site.seen.count > 0.8 * count, HOUR);
      within((site.line.up.bytes - before) / time / site.line.up.rate, 0.8, 1.05, "the use");
      await site.drain(HOUR);
      await assertClean(site);
    });
  }
}

test("the window opens within a few round trips", async (t) => {
  const site = await Site.start(t, { up: 1000, roundTrip: 1500, remote: RECIPE });
  site.publish(5000);
  await site.connect();
  await site.drain(14 * 1500);
});

/** Replays readings after an outage of a fast line with a round trip of 600 ms. */
async function replayWithin(t: TestContext, count: number, roundTrips: number): Promise<void> {
  const site = await Site.start(t, { up: 1_000_000, roundTrip: 600, spool: "max_bytes: 100MB" });
  await site.warmUp();
  site.line.reset();
  const last = site.publish(count);
  await run(1);
  await site.connect();
  await site.timeUntil("the backlog", () => site.seen.count === last, roundTrips * 600);
  await site.drain(MINUTE);
  deepEqual([await site.stored(), site.seen.repeats], [last, 0]);
}

test("2,000 readings cross a long line in 4 round trips", (t) => replayWithin(t, 2000, 4));

slowTest("100,000 readings cross a long line in 10 round trips", (t) =>
  replayWithin(t, 100_000, 10),
);

for (const [roundTrips, limit] of [
  [1.3, 6 * SECOND],
  [2.3, 9 * SECOND],
  [3.3, 17 * SECOND],
] as const) {
  test(`a live message waits little if 256 kbit/s drop to 9.6 after ${roundTrips} round trips of a replay`, async (t) => {
    const site = await Site.start(t, { up: 256, roundTrip: 600 });
    const live = site.atHub.subscribe("unspooled");
    await site.warmUp();
    site.line.reset();
    site.publish(3000);
    await run(1);
    await site.connect();
    await run(roundTrips * 600);
    site.line.up.rate = site.line.down.rate = 9.6 / 8;
    await run(600);
    site.publish(1, "unspooled");
    await site.timeUntil("the live message", () => live.count === 1, limit);
  });
}

slowTest("the window follows a round trip that grows during a replay", async (t) => {
  const site = await Site.start(t, { up: 1000, roundTrip: 50 });
  site.publish(20_000, "t.a", 1000);
  await run(10 * SECOND);
  site.line.roundTrip = 2500;
  await run(90 * SECOND);
  const before = site.line.up.bytes;
  await run(20 * SECOND);
  within((site.line.up.bytes - before) / (20 * SECOND) / site.line.up.rate, 0.8, 1.05, "the use");
});

for (const showsSendQueue of [true, false]) {
  for (const [subject, size] of [
    ["alarm.fire", 0],
    ["unspooled", 0],
    ["t.photo", showsSendQueue ? 1_000_000 : 20_000],
  ] as const) {
    const name = `${subject} on a forgotten connection causes a redial within 45 s`;
    test(`${name}, ${showsSendQueue ? "with" : "without"} a view of the send queue`, async (t) => {
      const leafnodes = RARE_PINGS;
      const site = await Site.start(t, { up: 256, roundTrip: 600, leafnodes, showsSendQueue });
      site.atHub.subscribe("unspooled");
      // Without the view, a large message gets its time from the rate that has been measured.
      if (size > 0 && !showsSendQueue) site.publish(1, subject, size);
      await site.warmUp();
      site.line.forget();
      site.publish(1, subject, size);
      await redial(site);
      await site.drain(2 * MINUTE);
    });
  }
}

for (const view of [{}, { showsSendQueue: false }, { hasProxy: true }]) {
  const options = { up: 256, roundTrip: 2000, ...view };

  test(`earlier input does not confirm a message: ${JSON.stringify(view)}`, async (t) => {
    const site = await Site.start(t, { ...options, leafnodes: RARE_PINGS, hub: RARE_PINGS });
    site.atHub.subscribe("unspooled");
    site.atLeaf.subscribe("command");
    await site.warmUp();
    site.atHub.publish("command", "start");
    await run(500);
    site.publish(1, "unspooled");
    await run(700);
    site.line.forget();
    await redial(site);
  });

  test(`a message behind an unanswered keepalive causes a redial: ${JSON.stringify(view)}`, async (t) => {
    const site = await Site.start(t, options);
    await site.warmUp();
    site.line.forget();
    await run(130 * SECOND);
    site.publish();
    await redial(site);
  });

  test(`repeated alarms do not hide a dead line: ${JSON.stringify(view)}`, async (t) => {
    const site = await Site.start(t, { ...options, remote: 'urgent: ["fire"]' });
    site.atHub.subscribe("fire");
    await site.warmUp();
    site.line.forget();
    const { length } = site.line.dials;
    for (let i = 0; i < 9; i++) {
      site.publish(1, "fire");
      await run(5 * SECOND);
    }
    ok(site.line.dials.length > length);
  });
}

test("a line that dies during a message that max_bandwidth stretches causes a redial", async (t) => {
  const site = await Site.start(t, { up: 4000, roundTrip: 100, remote: "max_bandwidth: 4KB" });
  await site.warmUp();
  site.publish(1, "t.photo", 500_000);
  await run(20 * SECOND);
  site.line.forget();
  await redial(site);
});

test("an idle link sends only its keepalives, and a rare message takes its PING along", async (t) => {
  const pings = 'ping_interval: "1h"';
  const site = await Site.start(t, {
    up: 64,
    roundTrip: 600,
    leafnodes: pings,
    hub: pings,
    spool: null,
  });
  const received = site.atHub.subscribe("unspooled");
  await site.connect();
  await run(MINUTE);
  const before = site.line.bytes;
  await run(20 * MINUTE);
  equal(site.line.bytes, before);
  const { up, down } = site.line;
  const packets = up.packets + down.packets;
  site.publish(1, "unspooled");
  await run(MINUTE);
  deepEqual([received.count, up.packets + down.packets - packets], [1, 2]);
});

test("acknowledgements that wait behind a download cause no repeats", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 600 });
  const download = site.atLeaf.subscribe("download");
  await site.warmUp();
  for (let i = 1; i <= 600; i++) site.atHub.publish("download", site.body(i, 1000));
  for (let i = 0; i < 400; i++) {
    site.publish();
    await run(100);
  }
  await site.drain(2 * MINUTE);
  equal(download.count, 600);
  await assertClean(site);
});

test("a new link replaces its own dead one at the account's leaf limit", async (t) => {
  const hub = users("limits { max_leafnodes: 1 }");
  const site = await Site.start(t, { up: 64, roundTrip: 600, hub, login: "edge:p" });
  await site.warmUp();
  site.line.reset(false);
  site.publish();
  await site.drain(15 * SECOND);
});

test("a device that returns under a new name waits only until its dead link is found", async (t) => {
  const hub = users("limits { max_leafnodes: 1 }");
  const site = await Site.start(t, {
    up: 64,
    roundTrip: 600,
    hub,
    login: "edge:p",
    isNamed: false,
  });
  await site.warmUp();
  site.line.reset(false);
  site.remote.stop("Client Closed", true);
  await site.startLeaf();
  await site.connect(2 * MINUTE);
});

for (const remote of ["", RECIPE, `${RECIPE}, max_bandwidth: 4KB`]) {
  test(`live traffic and the spool share a full line ${remote}`, async (t) => {
    const site = await Site.start(t, { up: 64, roundTrip: 300, remote });
    const video = site.atHub.subscribe("video");
    await site.warmUp();
    site.publish(1000, "t.a", 1000);
    for (let i = 0; i < 1000; i++) {
      site.atLeaf.publish("video", site.body(i, 1000));
      await run(100);
    }
    within(video.count / (video.count + site.seen.count), 0.4, 0.6, "the share of live traffic");
    await site.drain(HOUR);
    await site.timeUntil("all video", () => video.count === 1000, HOUR);
    deepEqual([...video.arrivals.keys()], [...Array.from({ length: 1000 }).keys()]);
  });
}

for (const inFlight of [70, 90, 110, 135]) {
  test(`the spool has its share beside ${inFlight} requests that replace each other`, async (t) => {
    const site = await Site.start(t, { up: 2000, roundTrip: 100 });
    const requests = site.atHub.subscribe("job");
    await site.warmUp();
    site.publish(3000, "t.a", 1000);
    for (let i = 0, sent = 0; i < 300; i++) {
      while (sent - requests.count < inFlight)
        site.atLeaf.publish("job", site.body(sent++, 1000), "reply");
      await run(20);
    }
    within(site.seen.count / (requests.count + site.seen.count), 0.35, 0.65, "the spool's share");
  });
}

test("monitoring counts the live messages that wait for their turn", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 300 });
  site.atHub.subscribe("video");
  await site.warmUp();
  for (let i = 0; i < 50; i++) site.atLeaf.publish("video", site.body(i, 1000));
  await run(100);
  ok(site.remote.link);
  within(snapshotLink(site.remote.link).pendingBytes, 30_000, 52_000, "the pending bytes");
});

test("a spooled alarm advances during a flood of unspooled urgent messages", async (t) => {
  const remote = 'urgent: ["alarm.>", "flood"]';
  const site = await Site.start(t, { up: 64, roundTrip: 300, remote });
  site.atHub.subscribe("flood");
  await site.warmUp();
  for (let i = 0; i < 100; i++) {
    for (let k = 0; k < 10; k++) site.atLeaf.publish("flood", site.body(i, 1000));
    await run(100);
  }
  site.publish(1, "alarm.fire");
  await site.drain(10 * SECOND);
});

test("a subscription does not release a photo that max_bandwidth holds back", async (t) => {
  const remote = `${RECIPE}, max_bandwidth: 4KB`;
  const site = await Site.start(t, { up: 4000, roundTrip: 100, remote });
  await site.warmUp();
  const before = site.line.up.bytes;
  site.publish(1, "t.photo", 500_000);
  await run(3 * SECOND);
  site.atLeaf.subscribe("anything");
  await run(7 * SECOND);
  within(site.line.up.bytes - before, 30_000, 60_000, "the bytes of 10 s");
  // The first alarm needs the rest of the photo to go. The second finds an empty line.
  for (let i = 0; i < 2; i++) {
    const alarm = site.publish(1, "alarm.fire", 3000);
    await site.timeUntil("the alarm", () => site.seen.arrivals.has(alarm), 3 * SECOND);
  }
});

test("linger counts from the publish, so a short contact delivers", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 600, remote: "linger: 30s" });
  site.line.isOn = false;
  site.publish(10);
  await run(MINUTE);
  site.line.isOn = true;
  await site.connect();
  await site.drain(5 * SECOND);
  site.publish();
  within(await site.drain(MINUTE), 29 * SECOND, 33 * SECOND, "the delay of a new message");
});

test("each contact of 20 s after a long outage delivers the backlog", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 600, remote: "linger: 30s" });
  for (let i = 0; i < 20; i++) {
    site.line.isOn = false;
    site.publish(10);
    await run(site.random.between(5 * MINUTE, 6 * MINUTE));
    site.line.isOn = true;
    await site.drain(20 * SECOND);
  }
});

slowTest("a wrong password costs under 2 MB a day, and a reload retries at once", async (t) => {
  const site = await Site.start(t, { up: 64, roundTrip: 600, hub: users(), login: "edge:wrong" });
  await run(HOUR);
  const before = site.line.bytes;
  await run(DAY / 8);
  within(before + 8 * (site.line.bytes - before), 100_000, 2_000_000, "the bytes of a day");
  await site.timeUntil(
    "a long pause",
    () => (site.remote.nextRetry ?? 0) > clock.now + MINUTE,
    HOUR,
  );
  await site.reload("hub", { hub: users().replace("edge, password: p", "edge, password: wrong") });
  await site.reload("leaf", {});
  await site.connect(10 * SECOND);
});

test("a load balancer whose hub is down does not count as a refusal", async (t) => {
  const site = await Site.start(t, { up: 1000, roundTrip: 20 });
  site.line.isHubDown = true;
  await run(20 * MINUTE);
  const { dials } = site.line;
  equal(site.remote.wasEverUp, false);
  within(Math.max(...dials.map((at, i) => at - (dials[i - 1] ?? at))), 0, 12 * SECOND, "the pause");
});

test("a proxy's HTTP error does not count as a refusal", async (t) => {
  const site = await Site.start(t, { up: 1000, roundTrip: 20 });
  await site.connect();
  site.line.isBadGateway = true;
  site.line.reset();
  await run(20 * MINUTE);
  equal(site.remote.lastFailure?.cause, "http");
  const { dials } = site.line;
  within(Math.max(...dials.map((at, i) => at - (dials[i - 1] ?? at))), 0, 12 * SECOND, "the pause");
  site.line.isBadGateway = false;
  await site.connect(13 * SECOND);
});

test("a device that is refused at the leaf limit adds few PINGs to the link of another", async (t) => {
  const hub = `${users("limits { max_leafnodes: 1 }")}\nping_interval: "24h"`;
  const options = { up: 1000, roundTrip: 20, hub, login: "edge:p", isNamed: false };
  const leafnodes = 'ping_interval: "24h"';
  const site = await Site.start(t, { ...options, leafnodes, remote: "reconnect_max: 10s" });
  await site.warmUp();
  const { leaf, remote } = site;
  const before = remote.wireTraffic.in.wire;
  await site.startLeaf();
  await run(20 * MINUTE);
  equal(remote.flaps, 0);
  within(remote.wireTraffic.in.wire - before, 1, 500, "the input of the idle link");
  void leaf.stop();
});

test("a changed credentials file ends the pause after a refusal", async (t) => {
  const remote = 'credentials: "/leaf.creds"';
  const site = await Site.start(t, { up: 64, roundTrip: 100, hub: users(), login: "a:b", remote });
  await site.timeUntil(
    "a long pause",
    () => (site.remote.nextRetry ?? 0) > clock.now + MINUTE,
    HOUR,
  );
  const { length } = site.line.dials;
  site.files.set("/leaf.creds", "other");
  await site.timeUntil("a dial", () => site.line.dials.length > length, 5 * SECOND);
});

test("a reconnect_max that is set also limits the pause after refusals", async (t) => {
  const remote = "reconnect_max: 5s";
  const site = await Site.start(t, { up: 1000, roundTrip: 20, hub: users(), login: "a:b", remote });
  await run(10 * MINUTE);
  ok(site.line.dials.length > 90);
});
