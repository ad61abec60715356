/** Core NATS for one account, reduced to what JetStream's `Bus` needs. */
import {
  FeatureMemory,
  isSubset,
  latin1,
  type Latin1,
  latin1Bytes,
  type MemoryShare,
  type Task,
} from "../../../src/core/index.ts";
import { subjectOf } from "../../../src/jetstream/base/messaging.ts";
import {
  type Bus,
  type Closable,
  copyOfMessage,
  type Handler,
  type Inbound,
  type MessageQueue,
  type Outbound,
  type Target,
} from "../../../src/jetstream/index.ts";

/** All members have one character per byte. */
export interface Routed {
  readonly subject: string;
  readonly reply: string;
  readonly header: string;
  readonly body: string;
}

interface Subscription {
  readonly subject: Latin1;
  readonly queue: string;
  readonly receive: (message: Routed) => void;
}

export class MemoryBus implements Bus {
  readonly accountName: string;
  /** Whether the sender of a message can be paused, and how many are. */
  canPause = true;
  paused = 0;
  isLeafLinked = false;
  /** The limits that have taken effect. */
  readonly reached = new Set<string>();
  readonly #budget: FeatureMemory;
  readonly #defer: (task: () => void) => void;
  readonly #subscriptions = new Set<Subscription>();
  readonly #watchers = new Set<() => void>();
  #drained: (() => void)[] | null = null;

  constructor(
    accountName: string,
    defer: (task: () => void) => void,
    budget = new FeatureMemory(() => Infinity),
  ) {
    this.#budget = budget;
    this.accountName = accountName;
    this.#defer = defer;
  }

  get subscriptionCount(): number {
    return this.#subscriptions.size;
  }

  /** While the bus is congested, all of its targets are. */
  setCongested(isCongested: boolean): void {
    if (!isCongested) this.#drained?.forEach((drained) => this.#defer(drained));
    this.#drained = isCongested ? (this.#drained ?? []) : null;
  }

  listen(subject: string, receive: (message: Routed) => void, queue = ""): Closable {
    const subscription = { subject: subject as Latin1, queue, receive };
    this.#subscriptions.add(subscription);
    this.#watchers.forEach((watcher) => this.#defer(watcher));
    return {
      close: () => {
        this.#subscriptions.delete(subscription);
        this.#watchers.forEach((watcher) => this.#defer(watcher));
      },
    };
  }

  /** Queues the message for each plain subscription and for one member of each group. */
  route(message: Routed, to = message.subject): boolean {
    const groups = new Set<string>();
    const matches = this.#matches(to);
    for (const subscription of matches) {
      if (groups.has(subscription.queue)) continue;
      if (subscription.queue !== "") groups.add(subscription.queue);
      this.#defer(() => this.#subscriptions.has(subscription) && subscription.receive(message));
    }
    return matches.length > 0;
  }

  subscribeIf(pattern: Latin1, accepts: (subject: Latin1) => boolean, handler: Handler): Closable {
    return this.subscribe(pattern, (message) => {
      if (accepts(subjectOf(message))) handler(message);
    });
  }

  subscribe(subject: Latin1, handler: Handler, queue = ""): Closable {
    const receive = ({ subject, reply, header, body }: Routed): void => {
      const bytes = latin1Bytes(subject + reply + header + body);
      const payloadStart = subject.length + reply.length;
      handler({
        bytes,
        subjectStart: 0,
        subjectEnd: subject.length,
        replyStart: subject.length,
        replyEnd: payloadStart,
        payloadStart,
        headerLength: header.length,
        size: header.length + body.length,
      });
      // The bytes were only borrowed.
      bytes.fill(0);
    };
    return this.listen(subject, receive, queue);
  }

  capture(subject: Latin1, handler: Handler): Closable {
    return this.subscribe(subject, handler);
  }

  publish(message: Outbound): void {
    this.route(copyOf(message));
  }

  hasInterest(subject: string): boolean {
    return this.#matches(subject).length > 0;
  }

  hasLeafLinks(): boolean {
    return this.isLeafLinked;
  }

  hasExactInterest(subject: Latin1): boolean {
    return this.#matches(subject).some((sub) => sub.subject === subject);
  }

  target(subject: Latin1, queue?: string): Target {
    const hasInterest = (): boolean =>
      this.#matches(subject).some(
        (sub) => queue === undefined || (sub.subject === subject && sub.queue === queue),
      );
    return {
      subject,
      hasInterest,
      deliver: (message) => this.route(copyOf(message), subject),
      watchInterest: (changed) => {
        let had = hasInterest();
        const watcher = (): void => {
          if (this.#watchers.has(watcher) && had !== hasInterest()) changed((had = !had));
        };
        this.#watchers.add(watcher);
        return { close: () => void this.#watchers.delete(watcher) };
      },
      isCongested: () => this.#drained !== null,
      whenDrained: (drained) => void (this.#drained?.push(drained) ?? this.#defer(drained)),
    };
  }

  pauseSender(): (() => void) | null {
    if (!this.canPause) return null;
    this.paused++;
    return () => void this.paused--;
  }

  canPauseSender(): boolean {
    return this.canPause;
  }

  job(task: Task): void {
    this.#defer(() => {
      if (task.next().done !== true) this.job(task);
    });
  }

  senderMay(): boolean {
    return true;
  }

  postpone(message: Inbound, handler: Handler): () => void {
    const copy = copyOfMessage(message);
    return () => handler(copy);
  }

  queue(handler: Handler): MessageQueue {
    const copies: Inbound[] = [];
    return {
      get length() {
        return copies.length;
      },
      get bytes() {
        return copies.reduce((sum, { bytes }) => sum + bytes.length, 0);
      },
      add: (message) => void copies.push(copyOfMessage(message)),
      drain: () => copies.splice(0).forEach((copy) => handler(copy)),
    };
  }

  memory(guaranteed: number): MemoryShare {
    return this.#budget.share(this.accountName, guaranteed);
  }

  reportLimit(name: string): void {
    this.reached.add(name);
  }

  /** The time since the sender's previous message, if it is a leaf link. */
  leafPause = 0;

  noteLeafPublish(): number {
    return this.leafPause;
  }

  /** Stands for the link of the next messages, while `isLeafLinked` is set. */
  leafLink = {};

  returnPath = (): null => null;
  leafName = (): string => "";

  leafSender(): object | null {
    return this.isLeafLinked ? this.leafLink : null;
  }

  /** The ID of the newest leaf link, which has interest in every subject. */
  newestLeaf = 0;

  newestLeafFor(): number {
    return this.newestLeaf;
  }

  #matches(subject: string): Subscription[] {
    return [...this.#subscriptions].filter((sub) => isSubset(subject as Latin1, sub.subject));
  }
}

function copyOf(message: Outbound): Routed {
  return {
    subject: latin1(message.subject, message.subjectStart, message.subjectEnd),
    reply: latin1(message.reply, message.replyStart, message.replyEnd),
    header: latin1(message.header, message.headerStart, message.headerEnd),
    body: latin1(message.body, message.bodyStart, message.bodyEnd),
  };
}
