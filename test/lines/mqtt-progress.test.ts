/**
 * Random MQTT clients that are slow, skip an acknowledgement, hang, unsubscribe, die or reconnect. Jobs go to a
 * `$share` group and to one plain subscriber. These must hold:
 *
 * 1. No job reaches two connected members.
 * 2. Once the faulty members have left, every job is done.
 * 3. After a quiet time, each working member of a server gets new jobs.
 * 4. A reconnect repeats exactly the open messages.
 * 5. The plain subscriber gets every job, and only skipped ones that block its feed twice.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Random } from "../../src/testing/simulator/random.ts";
import type { Login } from "../server/mqtt/client.ts";
import { FIRST_SEED, seedsOf } from "../support/seeds.ts";
import { slowTest } from "../support/slow.ts";
import { MqttSite, type Worker } from "./mqtt-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { run, seedMathRandom } from "./virtual-time.ts";

const { bytes, u16, u32 } = await import("../server/mqtt/client.ts");

const NO_REPEATS = 'server_metadata { "frond.mqtt_repeat": "false" }';
const GROUP = "$share/workers/job";
const KEPT = bytes(0x11) + u32(86_400);
const READ_AHEAD = 256;
/** It is below every window, because a client whose window is full of skipped jobs gets no more. */
const MAX_SKIPS = 3;
const STEPS = 20;

const sorted = (jobs: number[]): number[] => jobs.toSorted((a, b) => a - b);
const repeated = (jobs: number[]): number[] =>
  sorted(jobs).filter((job, at, all) => job === all[at - 1]);

/** One connection of a client. */
interface Peer {
  readonly worker: Worker;
  readonly place: string;
  readonly login: Login;
  skipped: number;
  state: "subscribed" | "unsubscribed" | "gone";
}

class Trial {
  readonly jobs: number[] = [];
  readonly members: Peer[] = [];
  /** The connections of the plain subscriber. The last one is open. */
  readonly readers: Peer[] = [];
  readonly site: MqttSite;
  readonly random: Random;
  readonly places: string[];
  /** The number of messages that fill the plain subscriber's feed. */
  readonly feed: number;
  readonly hasRepeats: boolean;

  constructor(site: MqttSite, random: Random, places: string[], window: number, repeats: boolean) {
    this.site = site;
    this.random = random;
    this.places = places;
    this.feed = window + READ_AHEAD;
    this.hasRepeats = repeats;
  }

  static async start(t: TestContext, seed: number, hasLeaf: boolean): Promise<Trial> {
    const random = new Random(2 * seed + Number(hasLeaf));
    seedMathRandom(seed);
    const places = hasLeaf ? random.pick([["a"], ["hub", "a"], ["hub", "a", "b"]]) : ["hub"];
    const [window, hasRepeats] = [random.pick([8, 32, 64, 1024]), random.chance(0.25)];
    const block = `max_ack_pending: ${window}`;
    const site = await MqttSite.start(t, places, block, hasRepeats ? "" : NO_REPEATS);
    const trial = new Trial(site, random, places, window, hasRepeats);
    const login = { id: "reader", resume: true, v5: random.chance(0.3), properties: KEPT };
    trial.readers.push(await trial.connect("job", random.pick([0, 100]), login));
    await trial.join(0);
    await trial.join(100);
    return trial;
  }

  get present(): Peer[] {
    return this.members.filter(({ state }) => state !== "gone");
  }

  get reader(): Peer {
    return this.readers.at(-1) as Peer;
  }

  /** The jobs that the group has done, with repeats. */
  get done(): number[] {
    return this.members.flatMap(({ worker }) => worker.done);
  }

  async connect(filter: string, pace: number, login: Login): Promise<Peer> {
    const place = this.random.pick(this.places);
    const worker = await this.site.worker(place, filter, pace, login);
    return { worker, place, login, skipped: 0, state: "subscribed" };
  }

  async join(pace: number): Promise<void> {
    const { random } = this;
    const session = random.chance(0.5) ? { id: `w${this.members.length}`, resume: true } : null;
    const limit = random.chance(0.5) ? bytes(0x21) + u16(random.between(5, 30)) : "";
    const properties = limit + (session === null ? "" : KEPT);
    const login = { ...session, v5: random.chance(0.6), properties };
    this.members.push(await this.connect(GROUP, pace, login));
  }

  async publish(count: number): Promise<void> {
    this.jobs.push(...(await this.site.publish(count)));
  }

  /** The first member has no faults, so the group's queue always exists. */
  async step(): Promise<void> {
    const { random } = this;
    const others = this.present.slice(1);
    const one = others.length === 0 ? null : random.pick(others);
    const action = one === null ? 0 : random.below(12);
    if (one === null || action < 2) await this.join(random.pick([0, 100, 2 * SECOND, Infinity]));
    else if (action === 2) one.worker.pace = Infinity;
    else if (action === 3) leave(one);
    else if (action === 4) await this.rejoin(one);
    else if (action === 5) await this.reconnectReader();
    else if (action === 6) {
      await this.publish(10);
      if (one.state === "subscribed") one.worker.unsubscribe(GROUP);
      else one.worker.subscribe(GROUP);
      one.state = one.state === "subscribed" ? "unsubscribed" : "subscribed";
    } else {
      for (const peer of [one, this.reader])
        if (random.chance(0.5) && peer.skipped++ < MAX_SKIPS) peer.worker.skips++;
      await this.publish(random.pick([1, 10, 80]));
    }
    await run(random.pick([SECOND, 15 * SECOND, 45 * SECOND]));
  }

  async rejoin(member: Peer): Promise<void> {
    leave(member);
    const next = await this.connect(GROUP, member.worker.pace, member.login);
    if (member.login.resume === true) next.worker.subscribe(GROUP);
    this.members.push(next);
  }

  async reconnectReader(): Promise<void> {
    const { worker, login } = this.reader;
    const { open } = worker;
    const seen = new Set(this.readers.flatMap((one) => one.worker.got));
    leave(this.reader);
    await run(SECOND);
    this.readers.push(await this.connect("job", worker.pace, login));
    await run(3 * SECOND);
    const again = this.reader.worker.held.filter((job) => seen.has(job));
    deepEqual(again, sorted(open), "a reconnect repeats exactly the open messages");
  }

  checkRepeats(): void {
    const held = this.present.flatMap(({ worker }) => (this.hasRepeats ? worker.held : worker.got));
    deepEqual(repeated(held), [], "no job reaches two connected members, or one twice");
    if (this.hasRepeats) return;
    const twice = repeated(this.reader.worker.got);
    ok(twice.length <= this.reader.skipped, "the plain subscriber gets only skipped jobs twice");
    const hadRoom = twice.filter((job) => job + this.feed - 1 > this.jobs.length);
    deepEqual(hadRoom, [], "nothing is repeated while the feed has room");
  }

  /** A server prefers its own members, so a server may get no jobs at all. */
  async checkTurns(): Promise<void> {
    const working = this.present.filter(({ worker }) => worker.pace < Infinity);
    const before = new Map(working.map((one) => [one, one.worker.got.length]));
    const newJobsOf = (one: Peer): number => one.worker.got.length - (before.get(one) ?? 0);
    const subscribed = working.filter(({ state }) => state === "subscribed");
    const first = this.jobs.length;
    await this.publish(40 * subscribed.length);
    await this.settle();
    for (const one of working) {
      const peers = subscribed.filter(({ place }) => place === one.place);
      const total = peers.reduce((sum, peer) => sum + newJobsOf(peer), 0);
      const hasNew = one.worker.got.some((job) => job > first);
      if (one.state === "unsubscribed") ok(!hasNew, "an unsubscribed member gets no job");
      else if (total >= 20 * peers.length) ok(hasNew, "each working member gets new jobs");
    }
  }

  /** Waits until no client has received or finished a job for two minutes. */
  async settle(): Promise<void> {
    const count = (): number =>
      [...this.members, ...this.readers].reduce(
        (sum, { worker }) => sum + worker.held.length + worker.done.length,
        0,
      );
    for (let before = -1; before < count(); await run(2 * MINUTE)) before = count();
  }

  async checkAllDone(): Promise<void> {
    const faulty = (): Peer[] =>
      this.present
        .slice(1)
        .filter(({ worker }) => worker.pace === Infinity || worker.open.length > 0);
    // A member can skip a job that it takes over from one that has left.
    do {
      faulty().forEach(leave);
      await this.settle();
    } while (faulty().length > 0);
    this.checkRepeats();
    const { done } = this;
    // With repeats, a slow client may finish a job whose second copy is on its way.
    deepEqual(sorted(this.hasRepeats ? [...new Set(done)] : done), this.jobs, "every job is done");
  }

  async checkReader(): Promise<void> {
    const missing = (): number[] => {
      const got = new Set(this.readers.flatMap(({ worker }) => worker.got));
      return this.jobs.filter((job) => !got.has(job));
    };
    const { worker, login } = this.reader;
    if (login.v5 === true && missing().length > 0) {
      equal(missing()[0], Math.min(...worker.open) + this.feed, "MQTT 5 stops only at its limit");
      ok(this.site.logged('client "reader" gets no more messages').length > 0, "the log names it");
    } else deepEqual(missing(), [], "the plain subscriber gets every job");
    await this.reconnectReader();
    await this.settle();
    deepEqual([missing(), this.reader.worker.open], [[], []], "a reconnect completes every job");
  }
}

function leave(peer: Peer): void {
  peer.worker.leave();
  peer.state = "gone";
}

for (const seed of seedsOf(12))
  for (const hasLeaf of [false, true])
    (seed === FIRST_SEED ? test : slowTest)(
      `random clients keep getting jobs ${hasLeaf ? "with a leaf" : "on one server"}, seed ${seed}`,
      async (t: TestContext) => {
        const trial = await Trial.start(t, seed, hasLeaf);
        for (let step = 0; step < STEPS; step++) {
          await trial.step();
          trial.checkRepeats();
        }
        await trial.settle();
        await trial.checkTurns();
        trial.checkRepeats();
        await trial.checkAllDone();
        await trial.checkReader();
      },
    );
