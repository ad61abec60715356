/**
 * Rows for slow and metered links. Frond's side is a Frond leaf, below a nats-server hub and below
 * a Frond hub. The other side is a nats-server leaf and hub, and a Mosquitto bridge.
 */
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { natsSide } from "../lib/servers.mjs";
import { overBridge, overLeafLink, until } from "../lib/slow-line.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("../lib/slow-line.mjs").Line} Line
 * @typedef {(line: Line, quick: boolean) => Promise<number>} Scenario
 */

/** 64 kbit/s. */
const SLOW = 8000;
/** IPv4 and TCP with timestamps, for a segment and for its acknowledgement. */
const HEADER_BYTES = 2 * 52;
/** At the default `ping_interval` of two minutes. */
const PINGS_A_DAY = 720;
const PING_MS = 500;

/** The bytes in both directions. @param {Line} line */
const cost = ({ proxy }) => proxy.bytesUp + proxy.bytesDown + HEADER_BYTES * proxy.segments;

/** 90 bytes, with a time and two noisy values. */
const reading = () =>
  Buffer.from(
    `{"device":"pump-0017","ts":${Date.now()},"temp":21.${randomInt(10, 100)},` +
      `"pressure":101.${randomInt(10)},"status":"good"}`,
  );

/** The first reading is not counted, because a spool looks up its stream once. @type {Scenario} */
async function bytesPerReading(line, quick) {
  const count = quick ? 20 : 300;
  line.publish("telemetry.site7.pump17", reading());
  await until(() => line.arrived("telemetry") === 1);
  await sleep(500);
  const [before, start] = [cost(line), performance.now()];
  for (let i = 1; i <= count; i++) {
    line.publish("telemetry.site7.pump17", reading());
    await sleep(start + 50 * i - performance.now());
  }
  await until(() => line.arrived("telemetry") === 1 + count);
  await sleep(200);
  return (cost(line) - before) / count;
}

/** Random bytes that keep the line busy for 25 s. @param {Line} line @param {boolean} quick */
function burst(line, quick) {
  line.proxy.throttle(SLOW, SLOW);
  for (let i = 0; i < (quick ? 20 : 200); i++) line.publish("telemetry.image", randomBytes(1000));
}

/** @param {Line} line @param {() => void} meanwhile */
async function outage({ proxy, flush }, meanwhile) {
  proxy.refuse(true);
  proxy.cut();
  await sleep(200);
  // On busy cores, a pause alone does not ensure that the leaf has seen the cut, or the messages.
  await flush?.();
  meanwhile();
  await flush?.();
  await sleep(500);
  proxy.refuse(false);
}

/** Seconds until an alarm arrives that is published 2 s into the burst. @param {Line} line */
async function alarmDelay(line) {
  const before = line.proxy.bytesUp;
  await until(() => line.proxy.bytesUp - before > 2 * SLOW);
  const start = performance.now();
  line.publish("alarm.fire", reading());
  await until(() => line.arrived("alarm") === 1);
  return (performance.now() - start) / 1000;
}

/** @type {Scenario} */
function alarmBehindBurst(line, quick) {
  burst(line, quick);
  return alarmDelay(line);
}

/** @type {Scenario} */
async function alarmBehindBacklog(line, quick) {
  await outage(line, () => burst(line, quick));
  return alarmDelay(line);
}

/** @type {Scenario} */
async function changesSent(line) {
  await outage(line, () => {
    for (let i = 0; i < 5000; i++) line.publish(`state.valve${i % 10}`, Buffer.from(String(i)));
    line.publish("telemetry.end", reading());
  });
  await until(() => line.arrived("telemetry") === 1 && line.arrived("state") >= 10);
  return line.arrived("state");
}

/** @type {Scenario} */
async function idleKilobytes(line, quick) {
  const pings = quick ? 2 : 30;
  const before = cost(line);
  await sleep(pings * PING_MS);
  return ((cost(line) - before) / pings) * (PINGS_A_DAY / 1000);
}

/** Includes the interest and the first pings. @type {Scenario} */
async function reconnectBytes(line) {
  const before = cost(line);
  line.proxy.cut();
  await until(() => cost(line) > before);
  await sleep(3000);
  return cost(line) - before;
}

/**
 * `against` lists who can play the scenario besides Frond. The first of them stands beside the two
 * lines that have the target. The variants run at the same time, because they mostly wait.
 * @param {string} title
 * @param {Scenario} scenario
 * @param {{ unit: string, atLeast?: number, below?: number }} target
 * @param {import("../lib/slow-line.mjs").Setup & { against?: string[] }} [setup]
 * @returns {Row}
 */
function row(title, scenario, target, { against = ["nats-server", "mosquitto"], ...setup } = {}) {
  const name = `slow link, ${title}`;
  const better = "lower";
  const note = against[0] === "mosquitto" ? ", against mosquitto" : "";
  /** @type {Row["metrics"]} */
  const metrics = {
    natsHub: { label: `${name}: nats-server hub${note}`, better, ...target },
    ownHub: { label: `${name}: Frond hub${note}`, better, ...target },
  };
  if (against.length > 1)
    metrics["bridge"] = { label: `${name}: against mosquitto`, better, unit: target.unit };
  return {
    name,
    metrics,
    mostlyWaits: true,
    async run({ side, quick }) {
      const play = (/** @type {Line} */ line) => scenario(line, quick);
      const below = (/** @type {typeof side} */ hub) => overLeafLink(side, hub, setup, play);
      if (side.name !== "nats-server") {
        const [natsHub, ownHub] = await Promise.all([below(natsSide()), below(side)]);
        return { natsHub, ownHub, bridge: natsHub };
      }
      const [first = Number.NaN, bridge = first] = await Promise.all(
        against.map((other) => (other === "mosquitto" ? overBridge(setup, play) : below(side))),
      );
      return { natsHub: first, ownHub: first, bridge };
    },
  };
}

const ALARM = { unit: "s", below: 2.5 };
/** A nats-server leaf keeps nothing in an outage. */
const OUTAGE = { hasSpool: true, against: ["mosquitto"] };
const NATS = { against: ["nats-server"] };

/** @type {Row[]} */
export const slowLinkRows = [
  row("reading, linger 5s", bytesPerReading, { unit: "B", atLeast: 5 }),
  row("spooled reading, linger 5s", bytesPerReading, { unit: "B", atLeast: 4 }, { hasSpool: true }),
  // A nats-server compresses its acknowledgements only on a line with some latency.
  row(
    "spooled reading into a stream, 60 ms RTT, linger 5s",
    bytesPerReading,
    { unit: "B", atLeast: 4 },
    { ...NATS, hasSpool: true, hasStream: true, delay: 30 },
  ),
  row("alarm behind a burst", alarmBehindBurst, ALARM),
  row("alarm behind a backlog", alarmBehindBacklog, ALARM, OUTAGE),
  row("5,000 changes of 10 values", changesSent, { unit: "msgs", below: 11 }, OUTAGE),
  row(
    "idle day",
    idleKilobytes,
    { unit: "KB" },
    { ...NATS, config: `ping_interval: "${PING_MS}ms"` },
  ),
  row("reconnect", reconnectBytes, { unit: "B" }, NATS),
];
