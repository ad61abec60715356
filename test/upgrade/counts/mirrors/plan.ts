/** Derives a scenario's messages and outages, and whether it must finish. No build affects them. */
import { Random } from "../../../../src/testing/simulator/random.ts";
import { type Scenario, SIZES } from "./scenarios.ts";

export const [SECOND, MINUTE, HOUR] = [1000, 60_000, 3_600_000];
/** These limit the CPU time of a case. The count is above a consumer's default `max_ack_pending`. */
const [MAX_MESSAGES, MAX_BYTES] = [2500, 6_000_000];
/** The subjects of a delivery, and the TCP/IP headers of a full packet. */
const [DELIVERY_BYTES, PACKET_FACTOR] = [130, 1.04];
/** One heartbeat a second, in a packet of its own, in bytes per millisecond. */
const HEARTBEAT_RATE = 0.2;
const TRAFFIC_SHARE = 0.2;
const OUTAGE = 30 * SECOND;
const CONTACT = 90 * SECOND;
/** The round trips and pauses from a dial to the first delivery. */
const [SET_UP_ROUND_TRIPS, SET_UP_PAUSES] = [8, 5 * SECOND];

/** Times are in milliseconds since the target was created. */
export interface Plan {
  readonly duration: number;
  readonly messages: readonly { readonly at: number; readonly size: number }[];
  /** The size of the plain message of each second. */
  readonly trafficBytes: number;
  /**
   * When the line fails, and for how long it then drops every packet. The connection survives a
   * `silence`. Both ends see a `reset`, and only the site sees an `unseen reset`. `short contacts` are
   * repeated resets.
   */
  readonly outages: readonly { readonly at: number; readonly length: number }[];
  readonly mustFinish: boolean;
  /** The messages that fit into the round trip with which each later contact checks the origin. */
  readonly displaced: number;
}

/** The bytes per millisecond that each end may send. */
export function rateOf({ kbit, bandwidthShare }: Scenario): number {
  return (kbit / 8) * (bandwidthShare || 1);
}

export function planOf(scenario: Scenario): Plan {
  const { traffic, outage } = scenario;
  const random = new Random(scenario.seed).fork();
  const duration = scenario.minutes * MINUTE;
  const share = traffic === "same" || traffic === "both" ? 1 - TRAFFIC_SHARE : 1;
  const rate = share * rateOf(scenario) - HEARTBEAT_RATE;
  const timeOf = (size: number): number => ((size + DELIVERY_BYTES) * PACKET_FACTOR) / rate;
  const outages = outagesOf(scenario, random);
  const online = outages.reduce((rest, { length }) => rest - length, duration);
  const sizes = sizesOf(scenario, random, timeOf, scenario.load * online);
  const spread = scenario.arrival === "steady" ? duration / 4 : 0;
  const needed = sizes.reduce((sum, size) => sum + timeOf(size), 0);
  const setUp = SET_UP_ROUND_TRIPS * scenario.roundTrip + SET_UP_PAUSES;
  // A message cannot continue on the next connection.
  const lostPerContact = outage === "short contacts" ? setUp + timeOf(Math.max(...sizes)) : 0;
  const fits = needed <= online / 2 && lostPerContact <= CONTACT / 2;
  // The manual states this limit: a consumer that needs confirmations starts again after the last one.
  const mayRepeat =
    outage === "short contacts" &&
    (scenario.isNamed || scenario.retention === "workqueue") &&
    needed + setUp > CONTACT / 2;
  const checksOrigin = !scenario.isNamed && scenario.retention === "limits";
  const checks = outage === "short contacts" && checksOrigin ? outages.length : 0;
  return {
    duration,
    messages: sizes.map((size, index) => ({ at: (index / sizes.length) * spread, size })),
    trafficBytes: Math.max(1, Math.round(TRAFFIC_SHARE * rateOf(scenario) * SECOND) - 80),
    outages,
    mustFinish: fits && !mayRepeat,
    displaced: checks * Math.ceil(scenario.roundTrip / (needed / sizes.length)),
  };
}

function outagesOf({ outage, minutes, roundTrip }: Scenario, random: Random): Plan["outages"] {
  if (outage === "none") return [];
  if (outage !== "short contacts") {
    // Half of them interrupt the set-up of the consumer.
    const at = random.between(0, random.pick([2 * roundTrip, MINUTE]));
    return [{ at, length: outage === "unseen reset" ? 0 : OUTAGE }];
  }
  const length = Math.floor((minutes * MINUTE - 1) / CONTACT);
  return Array.from({ length }, (_, index) => ({ at: (index + 1) * CONTACT, length: 0 }));
}

/** At least one message, and further ones while they fit into `time`. */
function sizesOf(
  { size }: Scenario,
  random: Random,
  timeOf: (size: number) => number,
  time: number,
): number[] {
  const choices =
    size === "mixed" ? SIZES.filter((one, i) => i === 0 || timeOf(one) < time) : [size];
  const sizes: number[] = [];
  for (let bytes = 0, spent = 0; sizes.length < MAX_MESSAGES;) {
    const next = random.pick(choices);
    bytes += next;
    spent += timeOf(next);
    if (sizes.length > 0 && (bytes > MAX_BYTES || spent > time)) break;
    sizes.push(next);
  }
  return sizes;
}
