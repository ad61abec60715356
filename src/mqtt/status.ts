/**
 * The `$SYS/broker/…` topics of one account, with Mosquitto's names. The values are written straight
 * to the MQTT subscribers, so they are not stored and cannot mix with those of a linked server.
 */
import {
  type Latin1,
  latin1Bytes,
  type Link,
  type Millis,
  type Procedure,
  type Task,
  type Timer,
} from "../core/index.ts";
import type { AccountBroker } from "./account-broker.ts";
import { subjectOfTopic } from "./messages/topic.ts";
import { RETAIN } from "./packets/codes.ts";
import type { Filter } from "./session/filter.ts";
import type { OutgoingClient } from "./session/outgoing.ts";
import { SESSIONS } from "./store/store.ts";

const INTERVAL: Millis = 10_000;
/** A sample visits every connection, so the subscriptions within this time share one. */
const SAMPLE_LIFETIME: Millis = 100;

class Traffic {
  inMsgs = 0;
  outMsgs = 0;
  inBytes = 0;
  outBytes = 0;

  add(other: Traffic | Link): this {
    this.inMsgs += other.inMsgs;
    this.outMsgs += other.outMsgs;
    this.inBytes += other.inBytes;
    this.outBytes += other.outBytes;
    return this;
  }
}

interface Sample {
  readonly at: Millis;
  readonly version: string;
  readonly uptime: Millis;
  readonly connected: number;
  readonly disconnected: number;
  readonly subscriptions: number;
  readonly traffic: Traffic;
}

const VALUES: Readonly<Record<string, (sample: Sample) => string | number>> = {
  version: ({ version }) => `frond version ${version}`,
  uptime: ({ uptime }) => `${Math.floor(uptime / 1000)} seconds`,
  "clients/connected": ({ connected }) => connected,
  "clients/active": ({ connected }) => connected,
  "clients/disconnected": ({ disconnected }) => disconnected,
  "clients/total": ({ connected, disconnected }) => connected + disconnected,
  "subscriptions/count": ({ subscriptions }) => subscriptions,
  "messages/received": ({ traffic }) => traffic.inMsgs,
  "messages/sent": ({ traffic }) => traffic.outMsgs,
  "publish/messages/received": ({ traffic }) => traffic.inMsgs,
  "publish/messages/sent": ({ traffic }) => traffic.outMsgs,
  "bytes/received": ({ traffic }) => traffic.inBytes,
  "bytes/sent": ({ traffic }) => traffic.outBytes,
};

const TOPICS = Object.entries(VALUES).map(([name, valueOf]) => {
  const subject = subjectOfTopic(`$SYS/broker/${name}`) as Latin1;
  return { subject, bytes: latin1Bytes(subject), valueOf };
});

const topicsOf = (filter: Filter): typeof TOPICS =>
  filter.text.startsWith("$SYS/")
    ? TOPICS.filter(({ bytes }) => filter.match(bytes, 0, bytes.length) !== null)
    : [];

export class BrokerStatus {
  readonly #account: AccountBroker;
  /** The filters that match a status topic, by their text. */
  readonly #subscribers = new Map<OutgoingClient, Map<Latin1, Filter>>();
  readonly #closedTraffic = new Traffic();
  readonly #timer: Timer;
  #sample: Sample | null = null;

  constructor(account: AccountBroker) {
    const { port } = account.context;
    this.#account = account;
    this.#timer = port.timer(() => port.start(this.#update()));
  }

  /** Sends the periodic updates to a new filter, if it matches any. */
  watch(client: OutgoingClient, filter: Filter): void {
    if (topicsOf(filter).length === 0) return;
    const filters = this.#subscribers.get(client) ?? new Map<Latin1, Filter>();
    this.#subscribers.set(client, filters.set(filter.text, filter));
    if (this.#timer.at === 0) this.#timer.set(this.#account.context.engine.now + INTERVAL);
  }

  /** Sends the current values to those of the filters that match them, as retained messages. */
  *sendRetained(client: OutgoingClient, filters: readonly Filter[]): Procedure {
    for (const filter of this.#subscribers.get(client)?.values() ?? [])
      if (filters.includes(filter)) this.#send(client, filter, yield* this.#current(), RETAIN);
  }

  closed(client: OutgoingClient): void {
    this.#closedTraffic.add(client.link);
    this.#subscribers.delete(client);
  }

  *#update(): Procedure {
    if (this.#subscribers.size === 0) return;
    const { context, store } = this.#account;
    this.#timer.set(context.engine.now + INTERVAL);
    yield* context.port.awaitJob(store.account, this.#sendToAll(yield* this.#current()));
  }

  *#sendToAll(sample: Sample): Task {
    for (const [client, filters] of this.#subscribers) {
      for (const filter of filters.values()) this.#send(client, filter, sample, 0);
      yield;
    }
  }

  #send(client: OutgoingClient, filter: Filter, sample: Sample, flags: number): void {
    const { encoder } = this.#account.context;
    const { link } = client;
    for (const { subject, valueOf } of topicsOf(filter)) {
      if (link.state !== "active" || link.permissions?.subscribe.denies(subject, "") === true)
        continue;
      encoder.loadRetained(subject, "", latin1Bytes(String(valueOf(sample))));
      encoder.send(client, flags, filter.id);
    }
  }

  *#current(): Procedure<Sample> {
    const { context, holders } = this.#account;
    const { engine, host } = context;
    const last = this.#sample;
    if (last?.connected === holders.size && engine.now < last.at + SAMPLE_LIFETIME) return last;
    let disconnected = yield* this.#countSessions();
    let subscriptions = 0;
    const traffic = new Traffic().add(this.#closedTraffic);
    for (const { link, session } of holders.values()) {
      traffic.add(link);
      subscriptions += session?.filterCount ?? 0;
      if (session?.isStored === true && disconnected > 0) disconnected--;
    }
    const { now: at } = engine;
    const counts = { connected: holders.size, disconnected, subscriptions, traffic };
    return (this.#sample = { at, version: host.version, uptime: at - host.started, ...counts });
  }

  /** A store on another server is not asked, so that a health check does not wait for a link. */
  *#countSessions(): Procedure<number> {
    const { store } = this.#account;
    if (!store.location.isLocal) return 0;
    return (yield* store.call(`STREAM.INFO.${SESSIONS.name}`, null)).state?.messages ?? 0;
  }
}
