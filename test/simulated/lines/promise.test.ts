/**
 * With default settings and a passing fault, a leaf node loses no message that nats-server would
 * deliver, and is back at most 15 s later.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Random } from "../../../src/testing/simulator/random.ts";
import { slowTest } from "../../support/slow.ts";
import type { Line } from "./line.ts";
import { type Fault, reference } from "./reference.ts";
import { MINUTE, SECOND, Site, type SiteOptions, users } from "./site.ts";
import { clock, run } from "./virtual-time.ts";
import { FIRST_SEED } from "../../support/seeds.ts";

const MARGIN = 15 * SECOND;
const LAN = { up: 100_000, roundTrip: 1, spool: null, stream: null };
const MOBILE = { ...LAN, up: 256, roundTrip: 300 };

/** What each fault does to the open connection, and how it is switched on and off. */
const FAULTS: Record<string, [Fault["connection"], (line: Line, isOn: boolean) => void]> = {
  "a hub that pauses": ["paused", (line, isOn) => (isOn ? line.pauseHub() : line.resumeHub())],
  "an outage": ["dropped", (line, isOn) => (line.isOn = !isOn)],
  "an outage that resets the link": ["reset", (line, isOn) => (line.isOn = !isOn)],
  "a name that does not resolve": ["reset", (line, isOn) => (line.isNameUnknown = isOn)],
  "a balancer that closes": ["reset", (line, isOn) => (line.isHubDown = isOn)],
  "a balancer that never answers": ["reset", (line, isOn) => (line.isHubStuck = isOn)],
};

async function publishFor(site: Site, time: number, subject = "t.a"): Promise<void> {
  for (const end = clock.now + time; clock.now < end; await run(Math.min(1000, end - clock.now)))
    site.publish(1, subject);
}

async function linked(t: TestContext, options: SiteOptions): Promise<Site> {
  const site = await Site.start(t, options);
  await site.connect();
  await run(5 * SECOND);
  return site;
}

const LINES: SiteOptions[] = [
  LAN,
  { ...MOBILE, spool: "" },
  { ...MOBILE, hasRelay: true },
  { ...MOBILE, deadAddresses: 3 },
];

for (const [name, [connection, set]] of Object.entries(FAULTS)) {
  for (const options of LINES) {
    const declare: (name: string, body: (t: TestContext) => Promise<void>) => unknown =
      options === LINES.at(-1) ? test : slowTest;
    declare(`${name}: ${JSON.stringify(options)}`, async (t) => {
      const site = await linked(t, options);
      const live = site.atHub.subscribe("live");
      await run(SECOND);
      const { roundTrip, deadAddresses = 0 } = options;
      const random = new Random(FIRST_SEED);
      const drawn = [random.between(5, 120), random.between(120, 240)];
      for (const duration of [3, 14, 30, 70, 310, ...drawn].map((seconds) => seconds * SECOND)) {
        const model = reference({ connection, duration, roundTrip, deadAddresses });
        const [start, first] = [clock.now, site.published + 1];
        set(site.line, true);
        if (connection === "reset") site.line.reset();
        await publishFor(site, duration, "live");
        set(site.line, false);
        await publishFor(site, start + model.backAt + MARGIN - clock.now, "live");
        const last = site.publish(1, "live");
        await run(2 * SECOND + roundTrip);
        const what = `after ${duration} ms. ${site.describe()}`;
        ok(live.arrivals.has(last), `not back ${what}`);
        for (let n = first; model.losesNothing && n < last; n++)
          ok(live.arrivals.has(n), `message ${n} is lost ${what}`);
        equal(live.repeats, 0);
        await run(20 * SECOND);
      }
    });
  }
}

test("outages in a row lose nothing", async (t) => {
  const site = await linked(t, { ...MOBILE, deadAddresses: 3 });
  for (const seconds of [20, 40, 55, 25, 30]) {
    for (const isOn of [false, true]) {
      site.line.isOn = isOn;
      await publishFor(site, (isOn ? seconds + 20 : seconds) * SECOND);
    }
  }
  deepEqual([site.seen.count, site.remote.flaps], [site.published, 0]);
});

for (const more of [
  {},
  { hasRelay: true },
  { showsSendQueue: false },
  { spool: "" },
  { spool: "", remote: 'urgent: ["live"], linger: 1s' },
  { hub: users("limits { max_leafnodes: 1 }"), login: "edge:p" },
]) {
  test(`a replaced link passes on its unsent messages and counts the others: ${JSON.stringify(more)}`, async (t) => {
    const site = await linked(t, { ...MOBILE, ...more });
    const live = site.atHub.subscribe("live");
    let [count, wasSuspect] = [0, false];
    for (let step = 0; step < 600; step++) {
      if (step === 20) site.line.forget();
      site.atLeaf.publish("live", site.body(++count));
      if ("spool" in more) site.publish();
      await run(100);
      equal(site.remote.state, "up");
      wasSuspect ||= site.remote.suspectSince !== null;
    }
    await run(5 * SECOND);
    const { flaps, dropped, unconfirmed, suspectSince } = site.remote;
    deepEqual([wasSuspect, suspectSince, flaps, dropped], [true, null, 1, 0], site.describe());
    const lost = count - live.count;
    ok(lost > 0 && lost <= unconfirmed && unconfirmed < 60, `${lost} lost, ${unconfirmed} counted`);
    const numbers = [...live.arrivals.keys()];
    deepEqual([numbers, live.repeats], [numbers.toSorted((a, b) => a - b), 0]);
    equal(site.seen.count, site.published);
  });
}

test("the unsent messages of a suspect link that no other replaces count as dropped", async (t) => {
  const site = await linked(t, MOBILE);
  site.line.isOn = false;
  await publishFor(site, MINUTE);
  site.line.reset();
  equal(site.remote.dropped + site.remote.unconfirmed, site.published);
  ok(site.remote.dropped > site.remote.unconfirmed);
});

test("a new link sends no inherited message that the hub no longer permits", async (t) => {
  const site = await linked(t, { ...MOBILE, hub: users(), login: "edge:p" });
  site.line.forget();
  await publishFor(site, 12 * SECOND);
  const denied = 'edge, password: p, permissions { publish { deny: "t.b" } }';
  await site.reload("hub", { hub: users().replace("edge, password: p", denied) });
  site.publish(5, "t.b");
  const last = site.publish();
  await site.timeUntil("the last message", () => site.seen.arrivals.has(last), MINUTE);
  deepEqual([site.remote.flaps, site.remote.dropped], [1, 5]);
});

test("a healthy link never reads its socket's send queue", async (t) => {
  const site = await linked(t, MOBILE);
  await publishFor(site, MINUTE);
  await run(MINUTE);
  equal(site.line.reports, 0);
});

test("a device returns within 15 s when its password is accepted after nine minutes", async (t) => {
  const site = await Site.start(t, {
    ...MOBILE,
    hub: users(),
    login: "edge:new",
    deadAddresses: 3,
  });
  await run(9 * MINUTE);
  equal(site.remote.state === "up", false);
  const { dials } = site.line;
  ok(Math.max(...dials.map((at, i) => at - (dials[i - 1] ?? at))) <= MARGIN);
  await site.reload("hub", { hub: users().replace("edge, password: p", "edge, password: new") });
  await site.connect(MARGIN + 2 * SECOND);
});

test("a hub behind a local proxy stays patient, however rarely a slow device tries", async (t) => {
  const leafnodes = 'reconnect: "5m"';
  const site = await Site.start(t, { ...MOBILE, roundTrip: 2600, hasProxy: true, leafnodes });
  await site.connect(40 * MINUTE);
});

test("a balancer with two members that never answer delays the return by less than 15 s", async (t) => {
  const site = await linked(t, { ...LAN, roundTrip: 20 });
  site.line.stuckMembers = 2;
  for (let round = 0; round < 6; round++) {
    site.line.isHubStuck = true;
    site.line.reset();
    await run(site.random.between(60, 120) * SECOND);
    site.line.isHubStuck = false;
    await site.connect(MARGIN);
  }
});

test("an outage between refusals does not make them lasting", async (t) => {
  const site = await Site.start(t, { ...MOBILE, hub: users(), login: "edge:new" });
  await run(30 * SECOND);
  site.line.isOn = false;
  await run(15 * MINUTE);
  site.line.isOn = true;
  await run(30 * SECOND);
  await site.reload("hub", { hub: users().replace("edge, password: p", "edge, password: new") });
  await site.connect(MARGIN + 2 * SECOND);
});

test("a remote that is disabled while its hub pauses hands its backlog to the socket", async (t) => {
  const site = await linked(t, LAN);
  site.line.pauseHub();
  await publishFor(site, 30 * SECOND);
  ok(site.remote.suspectSince !== null);
  site.remote.stop("Client Closed", false);
  deepEqual([site.remote.dropped, site.remote.unconfirmed], [0, site.published]);
});

test("messages flow within 45 s after a NAT has forgotten a mobile link", async (t) => {
  const site = await linked(t, { ...MOBILE, up: 64, roundTrip: 600 });
  site.line.forget();
  site.publish();
  await site.timeUntil("the replacement", () => site.remote.flaps === 1, 45 * SECOND);
});

test("a suspect link sends a PING, and ends when a NAT answers it with a reset", async (t) => {
  const site = await linked(t, { ...MOBILE, up: 64, roundTrip: 600 });
  // TCP acknowledges the message and its PING, so the leaf has nothing to retransmit.
  site.line.pauseHub();
  site.publish();
  await run(15 * SECOND);
  site.line.forget();
  site.line.resetsForgotten = true;
  site.line.resumeHub();
  await site.timeUntil("the reset", () => site.remote.flaps === 1, 45 * SECOND);
  ok(site.describe().includes("Read Error"), site.describe());
});
