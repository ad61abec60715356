/** Random lines, options, messages and faults. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/testing/simulator/random.ts";
import { accounted } from "../../support/spool-books.ts";
import { HOUR, MINUTE, SECOND, Site, type SiteOptions } from "./site.ts";
import { run } from "./virtual-time.ts";
import { seedsOf } from "../../support/seeds.ts";

const ROUNDS = 8;

function optionsOf(seed: number): SiteOptions & { readonly limit: number } {
  const random = new Random(seed);
  const maybe = (text: string): string => (random.chance(0.4) ? text : "");
  const up = random.pick([2.4, 9.6, 64, 256, 2000, 50_000, 1_000_000]);
  const limit = random.chance(0.25) ? random.pick([4000, 50_000]) : 0;
  const linger = maybe(`linger: ${random.pick([1, 5, 30])}s`);
  return {
    seed,
    up,
    down: up * random.pick([1, 1, 8]),
    roundTrip: random.pick([2, 60, 300, 600, 1500, 3000]),
    buffer: random.pick([32_000, 256_000, 4_000_000]),
    loss: random.pick([0, 0, 0, 0.01, 0.05]),
    limit,
    remote: [maybe('urgent: ["alarm.>"]'), linger, limit ? `max_bandwidth: ${limit}` : ""].join(
      "\n",
    ),
    spool: [
      maybe('latest: ["state.>"]'),
      `confirm: ${random.pick(["auto", "stream", "hub"])}`,
    ].join("\n"),
    // TCP shows no progress in these runs. A dead line takes longer then, so they have no breaks.
    showsSendQueue: seed % 4 !== 1,
    hasProxy: seed % 4 === 3,
  };
}

/** Publishes about half a minute of the line's capacity, in messages of any size. */
function publishMix(site: Site, bytesPerSecond: number, live: { count: number }): void {
  const { random } = site;
  for (let left = Math.min(30 * bytesPerSecond, 300_000); left > 0;) {
    const size = random.chance(0.01)
      ? Math.min(1e6, 200 * bytesPerSecond)
      : random.between(20, 3000);
    left -= size;
    if (random.chance(0.2)) site.atLeaf.publish("live", site.body(++live.count, size));
    else site.publish(1, random.pick(["t.a", "t.a", "t.b", "alarm.a", "state.a"]), size);
  }
}

const isIdle = ({ remote: { link, state } }: Site): boolean =>
  state === "up" && link?.paced?.waiting(link) === 0 && link.paced.liveInFlight === 0;

/** The carrier forgets the connection in each gap. A link that holds only spooled messages must not wait. */
async function shortContacts(site: Site, options: SiteOptions): Promise<void> {
  const { line, random, remote } = site;
  // Three handshakes fit, with the pause between attempts. Lost packets can delay each without limit.
  const handshake = 8 * options.roundTrip + (8 * 6000) / options.up;
  const contact = options.loss ? HOUR : 20 * SECOND + (remote.options.linger ?? 0) + 3 * handshake;
  for (let left = 3; left > 0; left--) {
    await site.warmUp();
    line.isOn = false;
    for (let n = random.between(18, 40); n > 0; n--) {
      site.publish();
      await run(5 * SECOND);
    }
    line.forget();
    line.isOn = true;
    await site.timeUntil("the backlog", () => site.seen.arrivals.has(site.published), contact);
  }
}

async function breakLine(site: Site, isKnownSlow: boolean): Promise<void> {
  const { line, random } = site;
  const fault = random.pick(["reset", "lostReset", "forget", "outage"]);
  if (fault === "outage") {
    line.isOn = false;
    await run(random.between(1, 120) * SECOND);
    line.isOn = true;
  } else if (fault !== "forget") line.reset(fault === "reset");
  else {
    await site.connect(HOUR);
    await site.drain(4 * HOUR);
    await site.connect(HOUR);
    const { length } = line.dials;
    line.forget();
    site.publish(1, "t.a");
    const linger =
      (site.remote.options.linger ?? 0) + (site.remote.options.maxBandwidth ? 5 * MINUTE : 0);
    const limit = linger + (isKnownSlow ? 90 : 45) * SECOND;
    await site.timeUntil("a redial", () => line.dials.length > length, limit);
  }
}

for (const seed of seedsOf(40)) {
  const options = optionsOf(seed);
  const breaks = seed % 2 === 0;
  test(`seed ${seed}${breaks ? ", with breaks" : ""}: ${JSON.stringify(options)}`, async (t) => {
    const site = await Site.start(t, options);
    const received = site.atHub.subscribe("live");
    const live = { count: 0 };
    const bytesPerSecond = Math.min(125 * options.up, options.limit || Infinity);
    await site.warmUp();
    const { flaps } = site.remote;
    for (let round = 0; round < ROUNDS; round++) {
      publishMix(site, bytesPerSecond, live);
      await run(site.random.between(1, 40) * SECOND);
      if (breaks && site.random.chance(0.5)) await breakLine(site, options.up < 9);
    }
    await site.drain(4 * HOUR);
    if (breaks) {
      // The live messages must be confirmed first.
      await site.timeUntil("an idle link", () => isIdle(site), 4 * HOUR);
      await shortContacts(site, options);
      await site.drain(HOUR);
    }
    const { seen, spool, published } = site;
    const missing = Array.from({ length: published }, (_, i) => i + 1).filter(
      (n) => !seen.arrivals.has(n),
    );
    ok(missing.length <= spool.replaced, `messages ${missing.join()} are lost`);
    equal(await site.stored(), seen.count, "the stream has each message once");
    await site.timeUntil("exact counters", () => accounted(site.spool) === published, HOUR);
    if (breaks || (options.loss ?? 0) > 0.01) return;
    await site.timeUntil("the live messages", () => received.count === live.count, HOUR);
    deepEqual([seen.repeats, site.remote.flaps], [0, flaps], site.describe());
  });
}
