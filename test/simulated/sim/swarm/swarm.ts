/**
 * Randomized simulation: one seed generates a system, client activity and faults. A run has three
 * phases: faults with traffic, a quiet phase that checks every delivery exactly, and a teardown
 * that checks for leaks.
 *
 * Each step has its own random generator, so a failing run can be shrunk by omitting steps.
 */
import type { CanaryName } from "../../../../src/testing/checks/canaries.ts";
import { Ledger } from "./delivery-ledger.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { SimClient } from "../../../../src/testing/simulator/sim-client.ts";
import { Simulation } from "../../../../src/testing/simulator/simulation.ts";
import { FAULTS, type FaultKind } from "./faults.ts";
import { shrink } from "./shrink.ts";
import { type Feature, FEATURES, isService, type Shape, SUBJECTS, System } from "./system.ts";

/** A feature or a kind of fault, which shrinking can remove from a run. */
type SwarmPart = Feature | FaultKind;

export interface SwarmInput {
  readonly seed: number;
  readonly shape?: Shape;
  /** Overrides the randomly chosen number of servers. */
  readonly servers?: number;
  /** The length of the fault phase, in virtual milliseconds. */
  readonly unrest?: number;
  /** Whether to inject exceptions into the core. By default the seed decides. */
  readonly defects?: boolean;
  readonly canary?: CanaryName;
  readonly without?: readonly SwarmPart[];
  /** The numbers of the steps to run. Default: all. */
  readonly steps?: readonly number[];
  readonly log?: (line: string) => void;
}

export interface SwarmReport {
  readonly seed: number;
  readonly servers: number;
  readonly published: number;
  readonly delivered: number;
  readonly certain: number;
  readonly faults: Readonly<Record<string, number>>;
}

/** The result of a run, whether it passed or failed. */
export interface SwarmOutcome {
  readonly input: SwarmInput;
  readonly report: SwarmReport;
  readonly error: Error | null;
  readonly parts: readonly SwarmPart[];
  readonly steps: readonly number[];
  /** What was done in each step, in words. */
  readonly history: readonly string[];
}

/** Runs one seed. If it fails, throws an error with the shortest history that still fails. */
export function runSwarm(input: SwarmInput): SwarmReport {
  const outcome = playSwarm(input);
  if (outcome.error === null) return outcome.report;
  throw shrink(outcome, playSwarm);
}

export function playSwarm(input: SwarmInput): SwarmOutcome {
  return new Swarm(input).play();
}

/** The numbers of steps in the quiet part begin here. */
const QUIET = 100_000;
const QUIET_STEPS = 60;
/** The mean time between two steps, in milliseconds. */
const STEP = 30;

class Swarm {
  readonly #input: SwarmInput;
  readonly #random: Random;
  readonly #sim: Simulation;
  readonly #system: System;
  readonly #ledger: Ledger;
  readonly #kinds: readonly FaultKind[];
  readonly #kept: ReadonlySet<number> | null;
  readonly #counts: Record<string, number> = {};
  readonly #steps: number[] = [];
  readonly #history: string[] = [];
  #inboxes = 0;

  constructor(input: SwarmInput) {
    this.#input = input;
    this.#kept = input.steps === undefined ? null : new Set(input.steps);
    const random = (this.#random = new Random(input.seed ^ 0x5eed));
    const without = new Set<SwarmPart>(input.without);
    const chosen = <T extends SwarmPart>(all: readonly T[], chance: (one: T) => number): T[] =>
      all.filter((one) => random.chance(chance(one)) && !without.has(one));
    const throws = input.defects ?? random.chance(0.15);
    const kinds = Object.keys(FAULTS) as FaultKind[];
    const faults = chosen(kinds, (kind) => (kind === "defect" ? Number(throws) : 0.5));
    const features = new Set(chosen(Object.keys(FEATURES) as Feature[], (one) => FEATURES[one]));
    this.#kinds = faults.filter((kind) => kind !== "reshape" || features.has("shaping"));
    if (throws) {
      // An exception can close a link with unknown interest, which these features' checks need.
      features.delete("sharing");
      features.delete("requests");
    }
    this.#sim = new Simulation(input);
    const { shape = "tree", servers = null } = input;
    this.#system = new System(this.#sim, random.part(0), { features, shape, servers });
    this.#ledger = new Ledger(this.#sim);
    this.#ledger.hasUrgent = features.has("shaping");
    this.#ledger.onRequest = (to, reply, exact) => this.#answer(to, reply, exact);
    const { onDelivery } = this.#sim;
    this.#sim.onDelivery = (sub, message) => {
      if (this.#system.crossings?.delivered(sub, message) !== true) onDelivery?.(sub, message);
    };
  }

  play(): SwarmOutcome {
    let error: Error | null = null;
    try {
      this.#run();
    } catch (caught) {
      if (!(caught instanceof Error)) throw caught;
      error = caught;
    }
    const { published, delivered, certain } = this.#ledger;
    const { seed } = this.#input;
    const servers = this.#sim.servers.size;
    return {
      input: this.#input,
      report: { seed, servers, published, delivered, certain, faults: this.#counts },
      error,
      parts: [...this.#system.features, ...this.#kinds],
      steps: this.#steps,
      history: this.#history,
    };
  }

  #run(): void {
    const sim = this.#sim;
    this.#unrest(this.#input.unrest ?? 20_000);
    this.#heal();
    this.#ledger.checkDeliveries();
    sim.checkConverged();
    this.#quiet();
    this.#ledger.checkDeliveries();
    sim.checkConverged();
    sim.checkTeardown();
  }

  /** Records that a step runs. Returns false if this replay omits it. */
  #takes(step: number): boolean {
    if (this.#kept?.has(step) === false) return false;
    this.#steps.push(step);
    return true;
  }

  #did(what: string): void {
    this.#history.push(`${this.#sim.clock.now.toFixed(1)} ${what}`);
  }

  #unrest(duration: number): void {
    const { clock } = this.#sim;
    const end = clock.now + duration;
    const between = this.#random.pick([200, 1000, 5000]);
    const steps = this.#random.part(1);
    for (let i = 0; clock.now < end; i++) {
      const random = steps.part(i);
      this.#sim.run(random.next() * 2 * STEP);
      this.#sim.checkMemory();
      if (i % 10 === 0) this.#sim.checkIfQuiet();
      if (!this.#takes(i)) continue;
      this.#act(random);
      if (this.#kinds.length === 0 || !random.chance(STEP / between)) continue;
      const kind = random.pick(this.#kinds);
      this.#counts[kind] = (this.#counts[kind] ?? 0) + 1;
      this.#did(FAULTS[kind](this.#sim, random));
    }
  }

  /** Performs one random client action. */
  #act(random: Random): void {
    if (random.chance(0.1)) this.#share(random);
    const client = random.pick(this.#sim.clients);
    const live = [...client.subs.values()].filter((sub) => !sub.ended);
    if (isService(client)) return;
    if (random.chance(0.15)) {
      if (live.length < 6) this.#did(this.#system.subscribe(client, random));
    } else if (random.chance(0.12)) {
      if (live.length === 0) return;
      const sub = random.pick(live);
      client.unsubscribe(sub);
      this.#did(`${client.name} unsubscribes from "${sub.subject}" ${sub.queue}`);
    } else {
      const burst = random.chance(0.1) ? 20 : random.between(1, 3);
      for (let i = 0; i < burst; i++) this.#publish(client, random, false);
    }
  }

  #share(random: Random): void {
    const { crossings } = this.#system;
    if (crossings !== null) this.#did(crossings.publish(random));
  }

  #publish(client: SimClient, random: Random, exact: boolean): void {
    const { features } = this.#system;
    const size = random.chance(0.02) ? 40_000 : random.below(60);
    const subject = random.pick(SUBJECTS);
    const isMapped = features.has("mappings") && (client.input.user ?? "") === "";
    const sentAs = isMapped && /^b\.\w$/.test(subject) ? subject.replace("b", "m") : subject;
    let reply = "";
    if (features.has("requests") && random.chance(0.2)) {
      reply = `_INBOX.${this.#inboxes++}`;
      const old = [...client.subs.values()].find((sub) => sub.subject.startsWith("_INBOX"));
      // In the quiet phase, keep subscriptions so that their deliveries can be checked exactly.
      if (old !== undefined && !exact) client.unsubscribe(old);
      client.subscribe(reply);
    }
    this.#did(`${client.name} publishes ${size} bytes on "${sentAs}" ${reply}`);
    this.#ledger.publish(client, subject, { size, exact, reply, sentAs });
  }

  /** Makes a service respond, and sometimes publish forbidden messages that must reach nobody. */
  #answer(to: SimClient, reply: string, exact: boolean): void {
    if (!isService(to)) return;
    this.#ledger.publish(to, reply, { exact });
    if (this.#sim.random.chance(0.7)) return;
    this.#ledger.publish(to, reply, { isForbidden: true });
    this.#ledger.publish(to, "a", { isForbidden: true });
  }

  /** Ends the faults, and waits until stale links are detected and all links are up again. */
  #heal(): void {
    for (const server of this.#sim.servers.values()) server.defects?.disarm();
    this.#sim.run(90_000);
    this.#sim.settle(60_000);
    this.#sim.run(3000);
    this.#sim.check();
  }

  #quiet(): void {
    const { clients } = this.#sim;
    const able = clients.filter((client) => !isService(client));
    for (const client of clients) {
      if (!client.isConnected) this.#sim.fault(`${client.name} is not connected`);
    }
    const steps = this.#random.part(2);
    for (let i = 0; i < QUIET_STEPS; i++) {
      const random = steps.part(i);
      if (this.#takes(QUIET + i)) {
        this.#publish(random.pick(able), random, true);
        this.#share(random);
      }
      this.#sim.run(random.below(20));
    }
    this.#sim.run(20_000);
  }
}
