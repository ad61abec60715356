/**
 * Random MQTT clients that are slow, skip an acknowledgement, hang, unsubscribe, die or reconnect. Jobs go to a
 * `$share` group and to one plain subscriber. These must hold:
 *
 * 1. No job reaches two connected members.
 * 2. Once the faulty members have left, every job is done.
 * 3. After a quiet time, each working member of a server gets new jobs.
 * 4. A reconnect repeats exactly the open messages.
 * 5. The plain subscriber gets every job, and only skipped ones that block its feed twice.
 *
 * Another client changes its subscriptions and its session's lifetime, and so do the members of a group:
 *
 * 6. A filter gets each message that was queued for it once, unless it was removed before the message was sent.
 * 7. A reconnect repeats exactly the open deliveries, with their identifiers, whatever has become of their filters.
 * 8. A session is present, and a group has its queue, for as long as the last expiry interval says.
 * 9. In the end, the store holds no message.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { Client, Login, Received } from "../../unit/server/mqtt/client.ts";
import { FIRST_SEED, seedsOf } from "../../support/seeds.ts";
import { slowTest } from "../../support/slow.ts";
import { MqttSite, type Worker } from "./mqtt-site.ts";
import { MINUTE, SECOND } from "./site.ts";
import { run, seedMathRandom } from "./virtual-time.ts";

const { bytes, field, packet, PUBACK, sized, u16, u32 } =
  await import("../../unit/server/mqtt/client.ts");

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

/** The filters overlap, and their positions are their subscription identifiers minus 1. */
const FILTERS = ["a/job", "+/job", "b/#"];
const MATCHES: Record<string, number[]> = { "a/job": [1, 2], "b/job": [2, 3] };
const LIFETIMES = [100, 1000, 10_000];
const lifetime = (seconds: number): string => bytes(0x11) + u32(seconds);

/** An MQTT 5 client, and what it must get. A copy is named by its message and its subscription identifier. */
class Changer {
  readonly site: MqttSite;
  readonly random: Random;
  readonly place: string;
  /** The QoS of each subscription identifier. */
  readonly qos = new Map<number, number>();
  readonly owed = new Set<string>();
  /** The packet identifiers of the unacknowledged copies. */
  readonly open = new Map<string, number>();
  /** Unsent copies of removed filters. One may still come if another copy of its message was sent. */
  readonly optional = new Set<string>();
  readonly seen = new Set<string>();
  /** The open copies that this connection has not repeated yet. */
  unrepeated = new Set<string>();
  client: Client | null = null;
  expiry = 0;

  constructor(site: MqttSite, random: Random, place: string) {
    this.site = site;
    this.random = random;
    this.place = place;
  }

  async connect(isPresent: boolean): Promise<void> {
    this.expiry = this.random.pick(LIFETIMES);
    const properties = lifetime(this.expiry) + bytes(0x21) + u16(this.random.pick([3, 20, 500]));
    const login = { id: "changer", v5: true, resume: true, properties };
    this.client = await this.site.connect(this.place, login);
    equal(this.client.received.charCodeAt(2), Number(isPresent), "the session is present");
    if (!isPresent) for (const state of [this.qos, this.owed, this.open]) state.clear();
    this.unrepeated = new Set(this.open.keys());
    await this.read();
  }

  async read(): Promise<void> {
    await run(3 * SECOND);
    while (this.client?.hasMessage === true) this.take(await this.client.message());
  }

  take({ payload, properties, qos, id, dup }: Received): void {
    const copy = `${payload}${properties.charCodeAt(1)}`;
    if (this.unrepeated.delete(copy)) deepEqual([id, dup], [this.open.get(copy), true], copy);
    else
      ok(this.owed.delete(copy) || this.optional.delete(copy), `${copy} is unexpected or repeated`);
    this.seen.add(payload);
    if (qos > 0) this.open.set(copy, id);
  }

  async publish(): Promise<void> {
    const topic = this.random.pick(Object.keys(MATCHES));
    for (const job of await this.site.publish(this.random.pick([1, 8, 300]), 0, topic))
      for (const id of MATCHES[topic] ?? [])
        if (this.qos.get(id) === 1 || (this.qos.has(id) && this.client !== null))
          this.owed.add(`<${job}>${id}`);
  }

  acknowledge(share: number): void {
    for (const [copy, id] of this.open) {
      if (this.unrepeated.has(copy) || !this.random.chance(share)) continue;
      this.client?.ack(PUBACK, id);
      this.open.delete(copy);
    }
  }

  change(id: number, qos: number | null): void {
    const filter = field(FILTERS[id - 1] ?? "");
    if (qos !== null) {
      this.client?.send(packet(0x82, u16(1) + sized(bytes(0x0b, id)) + filter + bytes(qos)));
      return void this.qos.set(id, qos);
    }
    this.client?.send(packet(0xa2, u16(1) + sized("") + filter));
    this.qos.delete(id);
    for (const copy of this.owed)
      if (copy.endsWith(`>${id}`) && this.owed.delete(copy) && this.seen.has(copy.slice(0, -1)))
        this.optional.add(copy);
  }

  async leaveAndReturn(): Promise<void> {
    const { random } = this;
    if (random.chance(0.5)) {
      this.expiry = random.pick(LIFETIMES);
      this.client?.send(packet(0xe0, bytes(0) + sized(lifetime(this.expiry))));
    } else this.client?.drop();
    this.client = null;
    await run(3 * SECOND);
    if (random.chance(0.5)) await this.publish();
    const isInTime = random.chance(0.85);
    await run((isInTime ? random.pick([0.05, 0.8]) : 1.1) * this.expiry * SECOND);
    await this.connect(isInTime);
  }

  async step(): Promise<void> {
    const { random } = this;
    const action = random.below(10);
    if (action < 4) this.change(random.between(1, 3), random.pick([0, 1, 1, null]));
    else if (action < 7) await this.publish();
    else if (action < 9) await this.leaveAndReturn();
    else this.acknowledge(random.pick([0.3, 1]));
    await this.read();
  }

  async finish(): Promise<void> {
    while (this.open.size > this.unrepeated.size) {
      this.acknowledge(1);
      await this.read();
    }
    deepEqual([...this.owed, ...this.unrepeated], [], "every queued or open message arrives");
    for (const id of this.qos.keys()) this.change(id, 0);
    await this.read();
    await this.publish();
    await this.read();
    deepEqual([[...this.owed], this.open.size], [[], 0], "later messages arrive at QoS 0");
    equal(this.site.stored("$MQTT_msgs"), 0, "the store holds nothing for filters at QoS 0");
  }
}

/** Members with random lifetimes join at once and leave. The one with the longest returns late. */
async function checkGroupLifetime(site: MqttSite, random: Random, places: string[]): Promise<void> {
  const first = [random.pick([2, 5000]), random.pick([0, 2, 100]), random.pick([0, 2, 100])];
  const logins = first.map((seconds, i) => ({
    id: `m${i}`,
    v5: true,
    resume: true,
    properties: lifetime(seconds),
  }));
  const clients = [];
  for (const login of logins) clients.push(await site.connect(random.pick(places), login));
  const subscribe = (qos: number): string =>
    packet(0x82, u16(1) + sized("") + field("$share/late/c/job") + bytes(qos));
  for (const client of clients) client.send(subscribe(1));
  await run(3 * SECOND);
  for (const [i, client] of clients.entries())
    client.send(packet(0xe0, bytes(0) + sized(i === 0 ? lifetime(5000) : "")));
  await run(3 * SECOND);
  const jobs = await site.publish(40, 0, "c/job");
  await run(4000 * SECOND);
  const properties = lifetime(5000) + bytes(0x21) + u16(5);
  const back = await site.connect(random.pick(places), { ...logins[0], properties });
  if (random.chance(0.5)) back.send(subscribe(0));
  const got = [];
  for (await run(3 * SECOND); back.hasMessage; await run(3 * SECOND))
    while (back.hasMessage) got.push(Number((await back.acknowledged()).payload.slice(1, -1)));
  deepEqual(sorted(got), jobs, "the group's queue lasts as long as its longest session");
}

for (const seed of seedsOf(12))
  for (const places of [["hub"], ["hub", "a"]])
    (seed === FIRST_SEED ? test : slowTest)(
      `changes of subscriptions and lifetimes lose nothing on ${places.join(" and ")}, seed ${seed}`,
      async (t: TestContext) => {
        const random = new Random(2 * seed + places.length);
        seedMathRandom(seed);
        const site = await MqttSite.start(t, places);
        const changer = new Changer(site, random, places.at(-1) as string);
        await changer.connect(false);
        for (let step = 0; step < 3 * STEPS; step++) await changer.step();
        await changer.finish();
        await checkGroupLifetime(site, random, places);
      },
    );

const away = (id: string, seconds: number): Login => ({
  id,
  v5: true,
  resume: true,
  properties: lifetime(seconds),
});
const isPresent = ({ received }: Client): boolean => received.charCodeAt(2) === 1;

test("the sessions of a crashed leaf node expire, and those of another do not", async (t) => {
  const site = await MqttSite.start(t, ["hub", "a", "b"]);
  await site.connect("a", away("brief", 100));
  await site.connect("a", away("lasting", 10_000));
  await site.connect("b", away("elsewhere", 100));
  await site.crash("a");
  await run(200 * SECOND);
  const present = [];
  for (const id of ["brief", "lasting", "elsewhere"])
    present.push(isPresent(await site.connect("a", away(id, 100))));
  deepEqual(present, [false, true, true]);
});

test("a session expires although the line was down at its disconnect", async (t) => {
  const site = await MqttSite.start(t, ["hub", "a"]);
  const client = await site.connect("a", away("brief", 100));
  const line = site.lineOf("a");
  line.isBadGateway = true;
  line.reset();
  client.drop();
  await run(5 * MINUTE);
  equal(site.stored("$MQTT_sess"), 1);
  line.isBadGateway = false;
  await run(10 * MINUTE);
  equal(site.stored("$MQTT_sess"), 0);
});
