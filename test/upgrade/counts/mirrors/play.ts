/**
 * Plays one mirror or source on virtual time. The links come up, the origin gets its backlog, and the
 * target is created. Once everything is copied, one more message must follow, and a work queue must drain.
 */
import { ok } from "node:assert/strict";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { Tally } from "../../../simulated/lines/client.ts";
import type { Line } from "../../../simulated/lines/line.ts";
import { clock, run, runUntil, seedMathRandom } from "../../../simulated/lines/virtual-time.ts";
import type { Harness } from "../links/harness.ts";
import { LAN, Network, type Node } from "./network.ts";
import { HOUR, type Plan, planOf, rateOf, SECOND } from "./plan.ts";
import type { Scenario } from "./scenarios.ts";
import type { Outcome } from "./verdict.ts";

/** Each message is a different part of this, so that the link cannot compress them. */
const NOISE = Buffer.from(new Random(1).bytes(8_000_000)).toString("latin1");
const NAMED = { name: "C", deliver_subject: "to.target" };
/** Nothing is denied, full or deleted in any case, so each of these lines is a false warning. */
const WARNING = /JetStream (mirror|source|stream|error)/;
const URGENT = { none: "", traffic: 'urgent: ["plain.>"]', stream: 'urgent: ["data.even"]' };

/** The build of each stream's server, and of the server that passes its messages on. */
export type Builds = Readonly<Record<"origin" | "target", Harness>>;

interface Plant extends Readonly<Record<"hub" | "origin" | "target", Node>> {
  readonly network: Network;
  readonly line: Line;
}

export async function play(
  scenario: Scenario,
  builds: Builds,
): Promise<Outcome & { log: string[] }> {
  // Keepalives are rounded to slots of the clock, so a replay must start at the same phase.
  await run(HOUR - (clock.now % HOUR));
  seedMathRandom(scenario.seed);
  const plant = await start(scenario, builds);
  const outcome = await new Transfer(scenario, plant).run();
  const log = [...plant.network.log];
  await plant.network.stop();
  return { ...outcome, warnings: log.filter((line) => WARNING.test(line)), log };
}

async function start(scenario: Scenario, builds: Builds): Promise<Plant> {
  const { kbit, roundTrip, secondHop, bandwidthShare, linger } = scenario;
  const settings = [
    `compression: ${scenario.compression}`,
    URGENT[scenario.urgent],
    bandwidthShare > 0 ? `max_bandwidth: ${Math.round(rateOf(scenario) * SECOND)}` : "",
    linger > 0 ? `linger: "${linger}s"` : "",
  ].join("\n");
  const network = new Network(builds.target);
  const line = network.line({ up: kbit, roundTrip });
  const [atHub, atSite] =
    scenario.origin === "hub" ? (["origin", "target"] as const) : (["target", "origin"] as const);
  const hub = await network.start(builds[atHub], "hub", null, { incoming: settings });
  const site = await network.start(builds[atSite], "site", { to: hub, line, settings });
  const ends =
    scenario.origin === "hub" ? { origin: hub, target: site } : { origin: site, target: hub };
  if (secondHop !== "none") {
    const uplink = { to: ends[secondHop], line: network.line(LAN) };
    ends[secondHop] = await network.start(builds[secondHop], "far", uplink);
  }
  await network.connect();
  return { network, line, hub, ...ends };
}

class Transfer {
  readonly #scenario: Scenario;
  readonly #plant: Plant;
  readonly #plan: Plan;
  readonly #copies: Tally;
  #began = 0;
  #second = 0;
  #published = 0;
  #noiseAt = 0;
  #asked = 0;

  constructor(scenario: Scenario, plant: Plant) {
    this.#scenario = scenario;
    this.#plant = plant;
    this.#plan = planOf(scenario);
    this.#copies = plant.target.client.subscribe("copy.>");
  }

  async run(): Promise<Omit<Outcome, "warnings">> {
    const { line, origin, target } = this.#plant;
    const { duration, messages } = this.#plan;
    const copies = this.#copies;
    await this.#createStreams();
    const isComplete = await this.#until(() => copies.count >= messages.length, duration);
    const copied = copies.count;
    const seconds = isComplete ? this.#second : null;
    const { bytes } = line;
    const goesOn = isComplete && (await this.#goesOn());
    const left = await this.#stored(origin, "O");
    const stored = await this.#stored(target, "T");
    const numbers = [...copies.arrivals.keys()];
    const gaps =
      numbers.filter((number, index) => number !== (numbers[index - 1] ?? 0) + 1).length +
      // A work queue may remove only what the target has.
      Math.max(0, this.#published - left - stored);
    return { copied, seconds, goesOn, gaps, repeats: copies.repeats, bytes };
  }

  async #createStreams(): Promise<void> {
    const { kind, retention, isNamed } = this.#scenario;
    const { origin, target } = this.#plant;
    const stream = { name: "O", subjects: ["data.>"], storage: "memory", retention };
    await origin.client.api("STREAM.CREATE.O", stream);
    if (isNamed) {
      const flow = { ack_policy: "flow_control", flow_control: true, idle_heartbeat: 1e9 };
      const config = { ...NAMED, ...flow, durable_name: NAMED.name };
      await origin.client.api("CONSUMER.CREATE.O.C", { stream_name: "O", config });
    }
    origin.client.subscribe("plain.opposite");
    target.client.subscribe("plain.same");
    this.#publishDue();
    await run(10 * SECOND);
    const external = { api: `$JS.${origin.name}.API` };
    const from = { name: "O", external, consumer: isNamed ? NAMED : undefined };
    await target.client.api("STREAM.CREATE.T", {
      name: "T",
      storage: "memory",
      republish: { src: "data.>", dest: "copy.>" },
      ...(kind === "mirror" ? { mirror: from } : { sources: [from] }),
    });
    this.#began = clock.now;
  }

  /** Whether a later message is copied too, and a work queue becomes empty. */
  async #goesOn(): Promise<boolean> {
    const { origin } = this.#plant;
    const limit = this.#second * SECOND + this.#plan.duration;
    this.#publish(100);
    if (!(await this.#until(() => this.#copies.count >= this.#published, limit))) return false;
    // A false warning may come late.
    await this.#until(() => false, (this.#second + 30) * SECOND);
    if (this.#scenario.retention === "limits") return true;
    return this.#until(async () => (await this.#stored(origin, "O")) === 0, limit);
  }

  /** Plays whole seconds until `isDone`, or until `limit` ms after the start. */
  async #until(isDone: () => boolean | Promise<boolean>, limit: number): Promise<boolean> {
    const { traffic, visits } = this.#scenario;
    const { network, hub, origin, target } = this.#plant;
    const { trafficBytes } = this.#plan;
    while (!(await isDone())) {
      if (this.#second * SECOND >= limit) return false;
      this.#publishDue();
      this.#failIfDue();
      if (traffic === "same" || traffic === "both")
        origin.client.publish("plain.same", this.#noise(trafficBytes));
      if (traffic === "opposite" || traffic === "both")
        target.client.publish("plain.opposite", this.#noise(trafficBytes));
      if (visits > 0 && this.#second % visits === 0) void network.visit(hub);
      await run(this.#began + ++this.#second * SECOND - clock.now);
    }
    return true;
  }

  #failIfDue(): void {
    const { line } = this.#plant;
    const { outage } = this.#scenario;
    const due = this.#plan.outages.find(({ at }) => Math.floor(at / SECOND) === this.#second);
    if (due === undefined) return;
    clock.after(due.at % SECOND, () => {
      if (outage !== "silence") line.reset(outage !== "unseen reset");
      line.isOn = false;
      clock.after(due.length, () => (line.isOn = true));
    });
  }

  #publishDue(): void {
    for (const { at, size } of this.#plan.messages.slice(this.#published)) {
      if (at > this.#second * SECOND) return;
      this.#publish(size);
    }
  }

  #publish(size: number): void {
    const head = `{"n":${++this.#published},`;
    const subject = this.#published % 2 === 0 ? "data.even" : "data.odd";
    this.#plant.origin.client.publish(subject, head + this.#noise(size - head.length));
  }

  #noise(size: number): string {
    if (this.#noiseAt + size > NOISE.length) this.#noiseAt = 0;
    return NOISE.slice(this.#noiseAt, (this.#noiseAt += size));
  }

  /** `Client.api` would throw at the error of a source, which the older build may show. */
  async #stored({ client }: Node, stream: string): Promise<number> {
    const inbox = `info.${++this.#asked}`;
    const answers = client.subscribe(inbox);
    client.publish(`$JS.API.STREAM.INFO.${stream}`, "", inbox);
    // Backpressure can hold this client, which also publishes the other traffic.
    ok(
      await runUntil(() => answers.count > 0, HOUR),
      `seed ${this.#scenario.seed}: no info of ${stream}`,
    );
    return JSON.parse(answers.messages[0]?.body ?? "").state.messages;
  }
}
