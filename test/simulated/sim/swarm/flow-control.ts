/**
 * Checks flow control with random bursts over links and readers that are slow but never stop. Each
 * message must reach each subscription once and in order, and each queue group once. Every request
 * must get its response, and no backlog may exceed `max_pending` plus the input already read.
 */
import type { CanaryName } from "../../../../src/testing/checks/canaries.ts";
import type { LineOptions } from "../../../../src/testing/simulator/network.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { SimClient, SimSubscription } from "../../../../src/testing/simulator/sim-client.ts";
import type { SimServer } from "../../../../src/testing/simulator/sim-server.ts";
import { Simulation } from "../../../../src/testing/simulator/simulation.ts";

export interface FlowInput {
  readonly seed: number;
  /**
   * Use messages up to 1 MB, more publishers, more latency, and random link limits and policies.
   */
  readonly large?: boolean;
  /** Never pause producers, which must make the run fail. */
  readonly noStall?: boolean;
  readonly canary?: CanaryName;
  readonly log?: (line: string) => void;
}

export interface FlowReport {
  readonly seed: number;
  readonly messages: number;
  readonly stalls: number;
  /** The virtual milliseconds until all messages had arrived. */
  readonly time: number;
}

const KB = 1024;
const STEP = 100;
/** The run gives up after this long without a delivery. */
const STILL_TIME = 60_000;
const MAX_HICCUP = 1500;
const FOR_EVER = 1e12;

interface Burst {
  readonly publisher: SimClient;
  readonly subject: string;
  readonly count: number;
  readonly size: number;
}

/** The values that a run picks from: sizes in bytes, rates in bytes per second, times in ms. */
interface Scale {
  readonly maxPending: number;
  readonly leaf: { maxPending: number; pendingPolicy: "drop" | "pause" | "close"; maxLag: number };
  readonly linkRates: readonly number[];
  readonly readerRates: readonly number[];
  readonly latencies: readonly number[];
  readonly buffers: readonly number[];
  readonly publishers: readonly number[];
  readonly sizes: readonly number[];
  readonly burst: readonly [min: number, max: number];
}

function small(random: Random): Scale {
  // A slow link may drop messages, so it gets an unlimited `max_lag`.
  const isFast = random.chance(0.5);
  return {
    maxPending: 512 * KB,
    leaf: { maxPending: 512 * KB, pendingPolicy: "drop", maxLag: isFast ? 5000 : FOR_EVER },
    linkRates: isFast ? [1e6, 4e6] : [100_000, 2e6],
    readerRates: isFast ? [1e6, 4e6] : [50_000, 400_000],
    latencies: [0.1, 1, 10],
    buffers: [16 * KB, 256 * KB],
    publishers: [1, 2, 3],
    sizes: [100, 1000, 20_000, 100_000],
    burst: [200_000, 1_500_000],
  };
}

function large(random: Random): Scale {
  return {
    // A publisher always advances by 1/80 of this per second, so a slower reader would be closed.
    maxPending: random.pick([1024, 2048, 3072]) * KB,
    leaf: {
      maxPending: random.pick([64, 256, 1024, 8192]) * KB,
      pendingPolicy: random.pick(["drop", "pause", "close"] as const),
      maxLag: 5000,
    },
    linkRates: [2e6, 10e6, 50e6],
    readerRates: [50_000, 100_000, 200_000, 400_000],
    latencies: [0.1, 1, 10, 50],
    buffers: [256 * KB, 4e6],
    publishers: [1, 2, 3, 8],
    sizes: [2000, 20_000, 100_000, 1e6],
    burst: [1e6, 6e6],
  };
}

export function runFlow(input: FlowInput): FlowReport {
  return new Flow(input).run();
}

class Flow {
  readonly #input: FlowInput;
  readonly #random: Random;
  readonly #scale: Scale;
  readonly #sim: Simulation;
  readonly #servers: SimServer[] = [];
  readonly #subs: SimSubscription[] = [];
  readonly #bursts: Burst[] = [];
  #requester: SimClient | null = null;
  #requests = 0;
  #received = 0;

  constructor(input: FlowInput) {
    this.#input = input;
    this.#random = new Random(input.seed ^ 0xf10);
    this.#scale = (input.large === true ? large : small)(this.#random);
    this.#sim = new Simulation(input);
    this.#build();
  }

  run(): FlowReport {
    const sim = this.#sim;
    sim.settle();
    const began = sim.clock.now;
    for (const burst of this.#bursts) this.#publish(burst);
    let movedAt = began;
    while (this.#missing() !== null && sim.clock.now - movedAt < STILL_TIME) {
      if (this.#requester !== null && this.#requests < 20)
        this.#requester.publish("service", String(this.#requests++), "answers");
      this.#hiccup();
      sim.run(STEP);
      sim.checkMemory(Math.max(...this.#scale.sizes));
      if (this.#hasMoved()) movedAt = sim.clock.now;
    }
    const time = sim.clock.now - began;
    const missing = this.#missing();
    if (missing !== null) sim.fault(`after ${time} ms: ${missing}`);
    for (const sub of this.#subs) this.#checkOrder(sub);
    sim.run(40_000);
    sim.check();
    sim.checkConverged();
    const stalls = this.#servers.reduce((sum, { engine }) => sum + engine.output.stalls.count, 0);
    sim.checkTeardown();
    const messages = this.#bursts.reduce((sum, { count }) => sum + count, 0);
    return { seed: this.#input.seed, messages, stalls, time };
  }

  #build(): void {
    const random = this.#random;
    const noStall = this.#input.noStall === true;
    const { maxPending, leaf, linkRates, readerRates, publishers, sizes, burst } = this.#scale;
    const rules = { maxPending, maxProducerStall: FOR_EVER, leaf, noStall };
    for (let i = random.between(1, 4); i > 0; i--)
      this.#servers.push(this.#sim.server(`s${i}`, rules));
    // Build a random tree, anything from a chain to a star.
    for (const [i, server] of this.#servers.entries()) {
      const above = this.#servers[random.chance(0.5) ? i - 1 : random.below(Math.max(1, i))];
      if (i > 0 && above !== undefined)
        this.#sim.remote(server, above, { line: this.#line(linkRates) });
    }
    const subjects = ["a", "b"];
    for (let i = random.between(1, 4); i > 0; i--) {
      const queue = random.chance(0.2) ? "q" : "";
      this.#subs.push(this.#client(readerRates).subscribe(random.pick(subjects), queue));
    }
    for (let i = random.pick(publishers); i > 0; i--) {
      const size = random.pick(sizes);
      this.#bursts.push({
        publisher: this.#client([]),
        subject: random.pick(subjects),
        count: Math.ceil(random.between(...burst) / (size + 100)),
        size,
      });
    }
    if (random.chance(0.4)) this.#serve();
  }

  #client(rates: readonly number[]): SimClient {
    return this.#sim.client(this.#random.pick(this.#servers), { line: this.#line(rates) });
  }

  #line(rates: readonly number[]): LineOptions {
    const random = this.#random;
    const bytesPerSecond = random.pick([...rates, Number.POSITIVE_INFINITY]);
    return {
      latency: random.pick(this.#scale.latencies),
      bytesPerSecond,
      // Kernels size buffers by throughput, so a reader makes progress several times a second.
      bufferBytes: Math.min(random.pick(this.#scale.buffers), Math.ceil(bytesPerSecond / 3)),
      splitChance: random.pick([0, 0.3]),
    };
  }

  /** Occasionally stalls a link for a moment, as a busy machine would. */
  #hiccup(): void {
    const { remotes } = this.#sim;
    if (remotes.length === 0 || !this.#random.chance(0.05)) return;
    this.#random.pick(remotes).connection?.stall(this.#random.below(MAX_HICCUP));
  }

  /** Adds a service, and a client that sends it requests during the bursts. */
  #serve(): void {
    const service = this.#client([]);
    const sub = service.subscribe("service");
    this.#requester = this.#client([]);
    this.#subs.push(this.#requester.subscribe("answers"));
    this.#sim.onDelivery = (to, { body, reply }) => {
      if (to === sub) service.publish(reply, body);
    };
  }

  #publish({ publisher, subject, count, size }: Burst): void {
    const fill = "x".repeat(size);
    const frames: string[] = [];
    for (let i = 0; i < count; i++) {
      const body = `${i};${publisher.name};${fill}`;
      frames.push(`PUB ${subject} ${body.length}\r\n${body}\r\n`);
    }
    publisher.send(frames.join(""));
  }

  #expected({ subject }: SimSubscription): number {
    if (subject === "answers") return this.#requests;
    return this.#bursts.reduce(
      (sum, burst) => sum + (burst.subject === subject ? burst.count : 0),
      0,
    );
  }

  #hasMoved(): boolean {
    const received = this.#subs.reduce((sum, sub) => sum + sub.received.length, 0);
    const before = this.#received;
    this.#received = received;
    return before !== received;
  }

  /** Describes a subscriber that has the wrong number of messages, or returns null. */
  #missing(): string | null {
    const groups = new Map<string, { got: number; want: number }>();
    for (const sub of this.#subs) {
      const key = sub.queue === "" ? `${sub.client.name} "${sub.subject}"` : `group ${sub.subject}`;
      const sum = groups.get(key) ?? { got: 0, want: this.#expected(sub) };
      sum.got += sub.received.length;
      groups.set(key, sum);
    }
    for (const [key, { got, want }] of groups)
      if (got !== want) return `${key} has ${got} of ${want} messages`;
    return null;
  }

  #checkOrder(sub: SimSubscription): void {
    const last = new Map<string, number>();
    for (const { body } of sub.received) {
      const [n, publisher = ""] = body.split(";", 2);
      const before = last.get(publisher) ?? -1;
      const isNext = sub.queue === "" ? Number(n) === before + 1 : Number(n) > before;
      if (!isNext) this.#sim.fault(`${sub.client.name}: ${publisher}'s ${n} came after ${before}`);
      last.set(publisher, Number(n));
    }
  }
}
