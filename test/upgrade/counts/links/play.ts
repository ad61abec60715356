/**
 * Plays one scenario on virtual time. Both sides subscribe and the leaf fills its spool, and then the
 * leaf dials. Live messages go each second in both directions, to each side's first and last subscription.
 */
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { Client, Tally } from "../../../simulated/lines/client.ts";
import { clock, run, runUntil, seedMathRandom } from "../../../simulated/lines/virtual-time.ts";
import { type Ends, Network, SPOOLED } from "./network.ts";
import type { Scenario } from "./scenarios.ts";
import type { Outcome } from "./verdict.ts";

const [SECOND, MINUTE, HOUR] = [1000, 60_000, 3_600_000];
const BACKLOG = 20;
/** The size of one subscription on an uncompressed link. */
const INTEREST_BYTES = 40;

/** A subject with numbered live messages, and what its subscriber has received. */
interface Flow {
  readonly subject: string;
  readonly from: Client;
  readonly got: Tally;
}

interface Traffic {
  readonly flows: readonly Flow[];
  /** What the hub's subscriber has received from the spool, or null without a spool. */
  readonly spooled: Tally | null;
}

export async function play(scenario: Scenario, ends: Ends): Promise<Outcome & { log: string[] }> {
  // Keepalives are rounded to slots of the clock, so a replay must start at the same phase.
  await run(HOUR - (clock.now % HOUR));
  seedMathRandom(scenario.seed);
  const network = new Network(scenario, ends);
  const traffic = await prepare(scenario, network);
  network.plugIn();
  const delivery = await deliver(traffic, timeLimit(scenario));
  const { line, log } = network;
  const outcome = { ...delivery, bytes: line.bytes, dials: line.dials.length, log: [...log] };
  await network.stop();
  return outcome;
}

async function prepare(scenario: Scenario, network: Network): Promise<Traffic> {
  const { hub, leaf, owner } = await network.start();
  const random = new Random(scenario.seed);
  const listen = (place: string): Flow[] => [
    { subject: `up.${place}`, from: leaf, got: hub.subscribe(`up.${place}`) },
    { subject: `down.${place}`, from: hub, got: leaf.subscribe(`down.${place}`) },
  ];
  const early = scenario.spoolWanted === "first" ? await wantSpool(scenario, hub) : null;
  const first = listen("first");
  await subscribeMany(owner, scenario.atHub, random);
  await subscribeMany(leaf, scenario.atLeaf, random);
  const flows = [...first, ...listen("last")];
  const spooled = early ?? (await wantSpool(scenario, hub));
  if (spooled !== null)
    for (let n = 1; n <= BACKLOG; n++) leaf.publish(n === 1 ? "alarm.fire" : "t.a", `{"n":${n}}`);
  await run(SECOND);
  return { flows, spooled };
}

async function wantSpool({ spool }: Scenario, hub: Client): Promise<Tally | null> {
  if (spool === "none") return null;
  if (spool === "stream")
    await hub.api("STREAM.CREATE.T", { name: "T", subjects: SPOOLED, storage: "memory" });
  let tally: Tally | undefined;
  for (const subject of SPOOLED) tally = hub.subscribe(subject, tally);
  return tally ?? null;
}

async function subscribeMany(client: Client, count: number, random: Random): Promise<void> {
  for (let n = 0; n < count; n++)
    client.subscribe(`site.${Buffer.from(random.bytes(6)).toString("hex")}.commands.${n}`);
  await run(SECOND);
}

/** After this time a message counts as never arriving. The larger interest fits into it four times. */
function timeLimit({ atHub, atLeaf, kbit, maxBandwidth, roundTrip }: Scenario): number {
  const bytesPerMs = Math.min(kbit / 8, maxBandwidth / SECOND || Infinity);
  const interest = (INTEREST_BYTES * Math.max(atHub, atLeaf)) / bytesPerMs;
  return 2 * MINUTE + 100 * roundTrip + 4 * interest;
}

/** Publishes until every flow has delivered, and then until each delivers a later message too. */
async function deliver(
  { flows, spooled }: Traffic,
  limit: number,
): Promise<Pick<Outcome, "firstSeconds" | "stuck" | "lost">> {
  const began = clock.now;
  let sent = 0;
  const stuckAfter = (number: number): string[] => [
    ...flows.filter(({ got }) => lastNumber(got) <= number).map(({ subject }) => subject),
    ...(spooled !== null && spooled.count < BACKLOG ? ["spool"] : []),
  ];
  const publishUntilAllPass = async (number: number): Promise<string[]> => {
    for (const end = clock.now + limit; clock.now < end && stuckAfter(number).length > 0;) {
      sent++;
      for (const { from, subject } of flows) from.publish(subject, `{"n":${sent}}`);
      await run(SECOND);
    }
    return stuckAfter(number);
  };
  let stuck = await publishUntilAllPass(0);
  if (stuck.length === 0) stuck = await publishUntilAllPass(sent);

  const lost = (): number => flows.reduce((sum, { got }) => sum + missing(got, sent), 0);
  await runUntil(() => lost() === 0, limit);
  const seconds = ({ messages: [first] }: Tally): number | null =>
    first === undefined ? null : Math.round((first.at - began) / 100) / 10;
  const firstSeconds = Object.fromEntries(flows.map(({ subject, got }) => [subject, seconds(got)]));
  if (spooled !== null) firstSeconds["spool"] = seconds(spooled);
  return { firstSeconds, stuck, lost: lost() };
}

function lastNumber({ messages }: Tally): number {
  const last = messages.at(-1);
  return last === undefined ? 0 : JSON.parse(last.body).n;
}

/** Messages before the first arrival were published before the subscriber's interest had crossed. */
function missing({ arrivals, count }: Tally, sent: number): number {
  const [first] = arrivals.keys();
  return first === undefined ? 0 : sent - first + 1 - count;
}
