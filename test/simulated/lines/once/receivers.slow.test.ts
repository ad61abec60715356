/**
 * Random faults of lines, servers and disks between a machine, its sites and their hubs. Each receiver
 * must get each of its messages. It may get one again only if that was unconfirmed at a fault below
 * it, and a site's subscribers must not wait for a server above them.
 */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../../support/seeds.ts";
import type { Tally } from "../client.ts";
import { HOUR, MINUTE, SECOND } from "../site.ts";
import { clock, run, runUntil, seedMathRandom } from "../virtual-time.ts";
import { type Hop, type Node, type Place, Tree } from "./tree.ts";

const STEPS = 14;
/** A message crosses two LANs in this time. */
const AT_ONCE = 500;

function placesOf(random: Random): Place[] {
  const sites = random.pick([
    [],
    ["site"],
    ["site"],
    ["site"],
    ["inner", "site"],
    ["inner", "site"],
  ]);
  const hubs = sites.length > 0 && random.chance(0.3) ? ["hub", "backup"] : ["hub"];
  const levels = [...["machine", ...sites].map((name) => [name]), hubs];
  const mapper = random.pick([...sites, "hub"]);
  return levels.flatMap((names, level) =>
    names.map((name): Place => {
      const isSite = sites.includes(name);
      const hasStoreDir = !isSite || random.chance(0.6);
      const hasStream = hubs.includes(name) || (isSite && hasStoreDir && random.chance(0.3));
      const ofSite = isSite && hasStoreDir && random.chance(0.25) ? ["t.>"] : [];
      return {
        name,
        above: levels[level + 1] ?? [],
        hasStoreDir,
        spooled: level === 0 ? ["t.>", "u.>", "m.>", "l.>"] : ofSite,
        stream: hasStream ? random.pick(["own", "own", "stream", "service"] as const) : null,
        maps: name === mapper,
        allowsInbox: random.chance(0.7),
      };
    }),
  );
}

class History {
  readonly steps: string[] = [];
  readonly problems: string[] = [];
  readonly #tree: Tree;
  readonly #random: Random;
  /** The subject of each message, by its number. */
  readonly #subjects = new Map<number, string>();
  /** How often each message may be repeated at each server. */
  readonly #allowed: Map<Node, Map<number, number>>;
  /** Until then, a LAN may be silent, or a site's stream may refuse, after an earlier fault. */
  #settledAt = 0;

  constructor(tree: Tree, random: Random) {
    this.#tree = tree;
    this.#random = random;
    this.#allowed = new Map(tree.nodes.map((node) => [node, new Map()]));
    // A frozen server reads its old connection after it has accepted the new one.
    tree.accepted = (hop) => this.#allowRepeats(hop.upper, 1, hop.upper.isHub ? 200 : 0);
  }

  async step(): Promise<void> {
    const [tree, random] = [this.#tree, this.#random];
    const hop = random.pick(tree.hops);
    const { line, upper } = hop;
    const node = random.pick(tree.nodes);
    const time = random.pick([SECOND, 20 * SECOND, 5 * MINUTE]);
    const restart = (how: "stop" | "crash" | "power") => () =>
      tree.restart(node, how, () => this.#meanwhile(node, time));
    const faults: Record<string, () => Promise<void>> = {
      outage: async () => {
        line.isOn = false;
        line.reset();
        await this.#meanwhile(upper, time);
        line.isOn = true;
      },
      silence: () => (line.forget(), this.#meanwhile(upper, time)),
      freeze: async () => {
        line.pauseHub();
        await this.#meanwhile(upper, Math.min(time, MINUTE));
        line.resumeHub();
      },
      handshakes: () => this.#failHandshakes(hop),
      stop: restart("stop"),
      crash: restart("crash"),
      power: restart("power"),
      slowSyncs: async () => {
        tree.disks.syncTimes.set(upper.dir, random.pick([300, 2 * SECOND, 8 * SECOND]));
        await this.#meanwhile(upper, Math.min(time, 20 * SECOND));
        if (random.chance(0.5))
          await tree.restart(upper, "power", async () => tree.disks.syncTimes.clear());
        tree.disks.syncTimes.clear();
      },
      failingSyncs: () => this.#failDisk(upper, tree.disks.failing, Math.min(time, MINUTE)),
      fullDisk: () => this.#failDisk(upper, tree.disks.full, Math.min(time, MINUTE)),
    };
    const fault = random.pick(Object.keys(faults));
    await this.#publish(random.pick([1, 20, 300]));
    await run(random.pick([0, 15, random.between(50, 1500)]));
    const where = ["stop", "crash", "power"].includes(fault) ? node : upper;
    const at = (clock.now / SECOND).toFixed(3);
    this.steps.push(`${at} after ${this.#subjects.size}: ${fault} ${where.place.name} ${time}`);
    await faults[fault]?.();
    await run(random.pick([0, SECOND, 5 * SECOND, 30 * SECOND]));
  }

  async check(): Promise<void> {
    const { nodes, shared } = this.#tree;
    const spools = () => nodes.flatMap(({ server }) => server.spools.service?.views() ?? []);
    await run(SECOND);
    if (!(await runUntil(() => spools().every(({ spool }) => spool.queue.count === 0), HOUR)))
      this.problems.push(`stuck: ${JSON.stringify(spools().map(({ state }) => state))}`);
    await run(10 * SECOND);
    for (const node of nodes.slice(1)) {
      const { stream } = node.place;
      const isMapped = this.#tree.upTo(node).some(({ place }) => place.maps);
      const stored = isMapped ? "tm" : "t";
      this.#count(node, "subscriber", node.plain, node.isHub ? "tum" : "tuml");
      this.#count(node, "queue group", node.group, "u");
      this.#count(node, "import", node.imported, stream === "stream" ? stored : "u");
      // A stream that cannot answer drops a repeat only within its duplicate window.
      if (stream !== null)
        this.#count(node, "stream", await node.stored(), stored, stream === "own");
    }
    // The member that is nearest to the machine gets all jobs.
    this.#count(nodes[1] as Node, "shared queue group", shared, "u");
  }

  async #publish(count: number): Promise<void> {
    const { machine, nodes } = this.#tree;
    const subjects = ["t.a", "t.b", "u.a", "m.a", ...(nodes.length > 2 ? ["l.a"] : [])];
    for (let i = 0; i < count; i++) {
      const subject = this.#random.pick(subjects);
      this.#subjects.set(this.#subjects.size + 1, subject);
      machine.app.publish(subject, `{"n":${this.#subjects.size}}`);
    }
    let isFlushed = false;
    machine.app.flush(() => (isFlushed = true));
    ok(await runUntil(() => isFlushed, MINUTE));
  }

  /** Publishes while `node` has a fault, which the subscribers below it must not notice. */
  async #meanwhile(node: Node, time: number): Promise<void> {
    if (node === this.#tree.machine) return run(time);
    const sites = this.#tree.upTo(node).slice(1, -1);
    const haveAll = (): boolean => sites.every(({ plain }) => plain.count === this.#subjects.size);
    await this.#publish(20);
    await run(time / 2);
    // The links below may still be recovering from an earlier fault.
    if (await runUntil(haveAll, 5 * MINUTE)) await run(Math.min(time / 2, 10 * SECOND));
    await this.#publish(20);
    await run(AT_ONCE);
    const hops = this.#tree.hops.filter(({ upper }) => sites.includes(upper));
    const isSettled = clock.now > this.#settledAt && hops.every((hop) => this.#tree.isUp(hop));
    if (!haveAll() && (isSettled || !(await runUntil(haveAll, 5 * MINUTE))))
      this.problems.push(`waits: a site lacks messages at ${this.steps.at(-1)}`);
    await run(time / 2);
    if (!node.isHub) this.#settledAt = clock.now + 5 * MINUTE;
  }

  async #failHandshakes(hop: Hop): Promise<void> {
    const { line } = hop;
    line.reset();
    for (let round = 0; round < 4; round++) {
      const { length } = line.dials;
      await runUntil(() => line.dials.length > length, MINUTE);
      await run(line.roundTrip * this.#random.between(1, 4));
      await this.#publish(5);
      await run(line.roundTrip * this.#random.between(0, 2));
      line.reset();
    }
    line.isHubStuck = true;
    await this.#meanwhile(hop.upper, SECOND);
    line.isHubStuck = false;
  }

  async #failDisk(node: Node, folders: Set<string>, time: number): Promise<void> {
    folders.add(node.dir);
    await this.#meanwhile(node, time);
    const hasStream = node.place.stream !== null;
    // Subscribers also get each retry of a message that a stream refuses.
    if (hasStream) this.#allowRepeats(node, Infinity, 0);
    // After a failed sync, a stream takes nothing more until its server restarts.
    if ((hasStream && folders === this.#tree.disks.failing) || this.#random.chance(0.3))
      await this.#tree.restart(node, "power", async () => folders.clear());
    folders.clear();
    // A store notices within seconds that its disk works again.
    await run(10 * SECOND);
    if (hasStream) this.#allowRepeats(node, Infinity, 0);
  }

  /** The messages that `node` has got, and that a spool below it still holds, may come again. */
  #allowRepeats(node: Node, times: number, delay: number): void {
    const below = this.#tree.upTo(node).slice(0, -1);
    // A site may hold a message twice, after a fault below it.
    const held = new Map<number, number>();
    for (const one of below)
      for (const [number, { length }] of Map.groupBy(one.spooled(), (number) => number))
        held.set(number, Math.max(length, held.get(number) ?? 0));
    clock.after(delay, () => {
      for (const one of this.#tree.from(node)) {
        const allowed = this.#allowed.get(one) as Map<number, number>;
        for (const [number, copies] of held)
          if (node.plain.arrivals.has(number))
            allowed.set(number, (allowed.get(number) ?? 0) + copies * times);
      }
    });
  }

  /** `letters` are the first letters of the subjects that the receiver must get. */
  #count(node: Node, receiver: string, tally: Tally, letters: string, isExact = false): void {
    const copies = new Map<number, number>();
    for (const { body } of tally.messages) {
      const { n } = JSON.parse(body) as { n: number };
      copies.set(n, (copies.get(n) ?? 0) + 1);
    }
    const [lost, repeated]: [number[], number[]] = [[], []];
    for (const [number, subject] of this.#subjects) {
      const wanted = Number(letters.includes(subject.charAt(0)));
      const spare = isExact ? 0 : (this.#allowed.get(node)?.get(number) ?? 0);
      const count = copies.get(number) ?? 0;
      if (count < wanted) lost.push(number);
      else if (count > (wanted && 1 + spare)) repeated.push(number);
    }
    for (const [what, numbers] of Object.entries({ lost, repeated })) {
      const examples = numbers.slice(0, 5).map((one) => `${one} ${this.#subjects.get(one)}`);
      if (numbers.length > 0)
        this.problems.push(
          `${what}: ${numbers.length} at the ${receiver} of ${node.place.name} (${examples.join(", ")})`,
        );
    }
  }
}

for (const seed of seedsOf(30))
  test(`each receiver gets each message (seed ${seed})`, async (t) => {
    const random = new Random(seed);
    seedMathRandom(seed);
    const places = placesOf(random);
    const tree = new Tree(t, places, random.pick([64, 2000]));
    await tree.start();
    const history = new History(tree, random);
    for (let step = 0; step < STEPS; step++) await history.step();
    await history.check();
    const report = [
      ...history.problems,
      ...places.map((one) => JSON.stringify(one)),
      ...history.steps,
    ];
    deepEqual(history.problems, [], report.join("\n"));
  });
