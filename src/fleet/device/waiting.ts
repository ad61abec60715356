/**
 * Sorts the waiting commands by the connections that can handle them. A command without a handler, or
 * whose handlers are busy, then costs the dispatcher nothing.
 */
import {
  type Account,
  type Latin1,
  type Link,
  type Millis,
  readerOf,
  type Subscription,
} from "../../core/index.ts";
import type { Command } from "./queue.ts";
import { cannotAnswer, isHandler, subscribersOf } from "./subscribers.ts";

/** Each further handover that a subscription does not take doubles its pause. */
const [MIN_PAUSE, MAX_PAUSE]: readonly [Millis, Millis] = [1000, 600_000];

export interface WaitingOwner {
  now(): Millis;
  mayDeliver(subject: Latin1): boolean;
  /** The subject on which programs get a command. */
  localSubject(subject: Latin1): Latin1;
}

/** All commands of a subject are in one group, oldest first. */
export interface Group {
  readonly links: Set<Link>;
  readonly commands: Set<Command>;
  /** The number of commands on each subject. */
  readonly subjects: Map<Latin1, number>;
}

interface Subject {
  readonly subs: readonly Subscription[];
  group?: Group;
  /** One of its commands has no handler, and holds up the later ones. */
  isStuck?: true;
  /** Its requests that no subscriber can answer. */
  unanswerable?: Command[];
  /** The sequence of its last request that needs no answer and has a subscriber. */
  lastWithoutAnswer?: number;
}

interface Refusal {
  readonly until: Millis;
  readonly pause: Millis;
  readonly permissions: Link["permissions"];
}

export class WaitingCommands {
  /** The waiting subjects that the owner does not allow. */
  readonly refused = new Set<Latin1>();
  /** A request that waits although a client has subscribed to it, because that client cannot answer. */
  unanswerable: Command | undefined;
  /** Such requests that hold up one that needs no answer. The dispatcher takes them out. */
  readonly replaced: Command[] = [];
  readonly #owner: WaitingOwner;
  readonly #subjects = new Map<Latin1, Subject>();
  readonly #groups = new Map<string, Group>();
  readonly #refusals = new WeakMap<Command, WeakMap<Subscription, Refusal>>();

  constructor(owner: WaitingOwner) {
    this.#owner = owner;
  }

  get subjectCount(): number {
    return this.#subjects.size;
  }

  /** The group with the oldest command comes first. */
  get groups(): Group[] {
    const oldest = ({ commands: [first] }: Group): number => first?.seq ?? 0;
    return [...this.#groups.values()].sort((a, b) => oldest(a) - oldest(b));
  }

  /** Looks up all subscribers again. */
  rebuild(account: Account, commands: Iterable<Command>): void {
    this.#subjects.clear();
    this.#groups.clear();
    this.refused.clear();
    this.unanswerable = undefined;
    this.replaced.length = 0;
    for (const command of commands) this.add(account, command);
  }

  add(account: Account, command: Command): void {
    const subject = this.#subjectOf(account, command.subject);
    const links = this.handlersOf(account, command).map((sub) => readerOf(sub).link);
    if (links.length === 0) {
      subject.isStuck = true;
      if (command.request?.needsAnswer === true && subject.subs.some(cannotAnswer)) {
        this.unanswerable ??= command;
        (subject.unanswerable ??= []).push(command);
      }
    } else if (command.request?.needsAnswer === false) {
      subject.lastWithoutAnswer = command.seq;
      this.replaced.push(...(subject.unanswerable?.splice(0) ?? []));
    }
    if (subject.isStuck) return;
    const group = (subject.group ??= this.#groupOf(links));
    for (const link of links) group.links.add(link);
    group.commands.add(command);
    group.subjects.set(command.subject, (group.subjects.get(command.subject) ?? 0) + 1);
  }

  delete({ commands, subjects }: Group, command: Command): void {
    const left = (subjects.get(command.subject) ?? 0) - 1;
    commands.delete(command);
    if (left > 0) subjects.set(command.subject, left);
    else subjects.delete(command.subject);
  }

  /** Whether this command or a later one of its subject is a request that needs no answer. */
  leadsToNoAnswer({ subject, seq }: Command): boolean {
    return seq <= (this.#subjects.get(subject)?.lastWithoutAnswer ?? 0);
  }

  subscribersOf(account: Account, subject: Latin1): readonly Subscription[] {
    return this.#subjectOf(account, subject).subs;
  }

  handlersOf(account: Account, command: Command): Subscription[] {
    const refusals = this.#refusals.get(command);
    return this.subscribersOf(account, command.subject).filter((sub) => {
      const refusal = refusals?.get(sub);
      const isPaused =
        refusal?.permissions === readerOf(sub).link.permissions &&
        this.#owner.now() < refusal.until;
      return isHandler(command, sub) && !isPaused;
    });
  }

  /** A handover has reached none of these. Each further one would write its attempt to the disk. */
  notTaken(command: Command, subs: readonly Subscription[]): void {
    const refusals = this.#refusals.get(command) ?? new WeakMap<Subscription, Refusal>();
    this.#refusals.set(command, refusals);
    for (const sub of subs) {
      const { permissions, codec, kind } = readerOf(sub).link;
      // Only its permissions keep a message from a NATS client. Other links can be congested.
      const isDenied = permissions?.subscribe.hasDeny === true && codec === null && !kind.isServer;
      const pause = Math.min(MAX_PAUSE, 2 * (refusals.get(sub)?.pause ?? 0) || MIN_PAUSE);
      refusals.set(sub, {
        pause,
        permissions,
        until: isDenied ? Infinity : this.#owner.now() + pause,
      });
    }
  }

  #groupOf(links: readonly Link[]): Group {
    const key = [...new Set(links.map(({ id }) => id))].join();
    const group = this.#groups.get(key) ?? {
      links: new Set(),
      commands: new Set(),
      subjects: new Map(),
    };
    this.#groups.set(key, group);
    return group;
  }

  #subjectOf(account: Account, text: Latin1): Subject {
    let subject = this.#subjects.get(text);
    if (subject !== undefined) return subject;
    if (!this.#owner.mayDeliver(text)) this.refused.add(text);
    const local = this.#owner.localSubject(text);
    subject = { subs: this.refused.has(text) ? [] : subscribersOf(account, local) };
    this.#subjects.set(text, subject);
    return subject;
  }
}
