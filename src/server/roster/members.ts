/**
 * Asks the other cluster members which devices they have, so that a device that has moved counts as
 * online. It asks only when somebody reads the roster, and only if a device is absent here.
 */
import {
  json,
  type Account,
  type InternalMessage,
  type Millis,
  utf8Text,
  utf8ToLatin1,
} from "../../core/index.ts";
import { now } from "../../runtime/clock.ts";
import type { SystemBus } from "../system/bus.ts";
import { Timer } from "../../runtime/timer.ts";
import type { Roster } from "./roster.ts";

const { listOf, readStruct, string, struct } = json;

/** A reader waits this long for the answers. A later answer serves the next reader. */
const TIMEOUT: Millis = 2000;
/** Answers are reused for a time that grows with their size. */
const MIN_REUSE: Millis = 500;
const REUSE_PER_DEVICE: Millis = 1;
/** Further readers get the earlier answers at once. */
const MAX_WAITING = 256;
/** A new member's subscriptions follow its route. The delay between looks doubles within this range. */
const FIRST_LOOK: Millis = 50;
const LAST_LOOK: Millis = 30_000;

const ANSWER = struct("answer", {
  data: struct("data", {
    leafs: listOf(struct("leaf", { name: string, account: string, login: string })),
  }),
});

export class MemberSightings {
  readonly #roster: Roster;
  readonly #bus: SystemBus;
  readonly #timer = new Timer(() => this.#release(), { unref: true });
  readonly #look = new Timer(() => this.#lookAgain(), { unref: true });
  #lookDelay = FIRST_LOOK;
  /** The members that have answered, by ID, with the number of their devices. */
  readonly #answered = new Map<string, number>();
  readonly #awaited = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #askedAt: Millis = -Infinity;
  #isSubscribed = false;

  constructor(roster: Roster, bus: SystemBus) {
    this.#roster = roster;
    this.#bus = bus;
  }

  /** Calls `done` when the roster has recent answers: at once, if there is nothing to ask. */
  whenCurrent(done: () => void): void {
    this.#noteHubs();
    if (!this.#timer.isSet) this.#ask();
    if (this.#awaited.size === 0 || this.#waiting.length >= MAX_WAITING) done();
    else this.#waiting.push(done);
  }

  /** The IDs of the other members that keep a roster. */
  get hubs(): string[] {
    const { account } = this.#bus;
    return [...this.#members().keys()].filter(
      (id) => account !== null && isServed(account, `$SYS.REQ.SERVER.${id}.FLEETZ`),
    );
  }

  routeUp(): void {
    this.#look.after((this.#lookDelay = FIRST_LOOK));
  }

  stop(): void {
    this.#look.cancel();
    this.#release();
  }

  #lookAgain(): void {
    this.#noteHubs();
    if ((this.#lookDelay *= 2) <= LAST_LOOK) this.#look.after(this.#lookDelay);
  }

  #noteHubs(): void {
    if (this.#bus.engine.options.route === null) return;
    const members = this.#members();
    this.#roster.members.update(this.hubs.map((id) => members.get(id) || id));
  }

  #members(): Map<string, string> {
    return new Map([...this.#bus.engine.cluster.members].map(({ id, name }) => [id, name]));
  }

  #ask(): void {
    const { account, engine } = this.#bus;
    const members = this.#members();
    let devices = 0;
    for (const [id, count] of this.#answered) {
      devices += count;
      if (members.has(id)) continue;
      this.#answered.delete(id);
      this.#roster.seenAt({ id, name: "" }, []);
    }
    if (account === null || members.size === 0 || this.#roster.absent === 0) return;
    if (now() - this.#askedAt < Math.max(MIN_REUSE, devices * REUSE_PER_DEVICE)) return;
    this.#askedAt = now();
    const inbox = `$SYS._INBOX_.${engine.options.serverId}.roster`;
    if (!this.#isSubscribed) this.#bus.subscribeToPeers(`${inbox}.*`, (one) => this.#read(one));
    this.#isSubscribed = true;
    for (const id of members.keys()) {
      // A Frond hub also names the devices that only their login identifies. nats-server does not.
      const subject = ["FLEETZ", "LEAFZ"]
        .map((service) => `$SYS.REQ.SERVER.${id}.${service}`)
        .find((one) => isServed(account, one));
      if (subject === undefined) continue;
      this.#awaited.add(id);
      this.#bus.ask(subject, `${inbox}.${id}`, () => ({ brief: true }));
    }
    if (this.#awaited.size > 0) this.#timer.after(TIMEOUT);
  }

  #read({ subject, payload }: InternalMessage): void {
    const id = subject.slice(subject.lastIndexOf(".") + 1);
    const name = this.#members().get(id);
    const read = readStruct(utf8Text(payload), ANSWER);
    if (name !== undefined && read.ok && read.value.data !== undefined) {
      const sightings = (read.value.data.leafs ?? []).flatMap((leaf) =>
        leaf.name && leaf.account
          ? { name: leaf.name, account: leaf.account, login: leaf.login ?? "" }
          : [],
      );
      this.#answered.set(id, sightings.length);
      this.#roster.seenAt({ id, name }, sightings);
    }
    // The readers must not run inside the engine's routing.
    if (this.#awaited.delete(id) && this.#awaited.size === 0) this.#timer.soon();
  }

  #release(): void {
    this.#timer.cancel();
    this.#awaited.clear();
    for (const done of this.#waiting.splice(0)) done();
  }
}

/** Whether a server has subscribed to exactly this subject. A wildcard only observes it. */
function isServed({ sublist }: Account, subject: string): boolean {
  const literal = utf8ToLatin1(subject);
  for (const { values } of sublist.buckets(literal))
    for (const sub of values) if (sub.subject === literal) return true;
  return false;
}
