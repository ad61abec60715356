/** The entry point of the MQTT layer: one broker serves all MQTT connections of an engine. */
import {
  type Account,
  deliverOrAnswer,
  type Engine,
  FeaturePort,
  identityOf,
  isBeyond,
  latin1,
  type Latin1,
  type Link,
  type LinkCodec,
  type Message,
  nuidOf,
  type Origin,
  type Procedure,
  replyOf,
  subjectOf,
} from "../core/index.ts";
import { AccountBroker } from "./account-broker.ts";
import { Connection, type ConnectionHost } from "./connection.ts";
import type { MqttHost } from "./host.ts";
import { Frames, Range } from "./messages/frames.ts";
import { encodeValue, factsOf, linesOf } from "./messages/headers.ts";
import { authorOf, type HeldMessage } from "./messages/publisher.ts";
import { PublishEncoder } from "./messages/publish-encoder.ts";
import { topicOfSubject } from "./messages/topic.ts";
import { Splitter } from "./packets/splitter.ts";

const NAME_LENGTH = 22;
const UPPER_N = 78;
const LF = 10;
const REQUEST_LINE = /^nmqtt-(qos|pub|retain):.*\r\n/gim;

export class Broker implements ConnectionHost {
  readonly host: MqttHost;
  readonly engine: Engine;
  readonly port: FeaturePort;
  readonly frames: Frames;
  readonly encoder: PublishEncoder;
  readonly splitter: Splitter;
  readonly #accounts = new Map<Account, AccountBroker>();
  isStopping = false;

  constructor(host: MqttHost) {
    const { engine } = host;
    this.host = host;
    this.engine = engine;
    this.port = new FeaturePort(engine, "MQTT");
    this.frames = new Frames(engine, this.port);
    this.encoder = new PublishEncoder(engine);
    this.splitter = new Splitter(engine);
  }

  /** The codec for a new link. Pass this function to `Engine.open` in the link's place. */
  readonly codec = (link: Link): LinkCodec => new Connection(this, link);

  randomName(): string {
    return nuidOf(this.engine.world.randomBytes(NAME_LENGTH));
  }

  accountOf({ account }: Link): AccountBroker {
    let broker = this.#accounts.get(account);
    if (broker === undefined)
      this.#accounts.set(account, (broker = new AccountBroker(this, account)));
    return broker;
  }

  /** A leaf link is up. An account whose store may be behind it catches up. */
  linkUp({ account, leaf }: Link): void {
    const broker = this.#accounts.get(account);
    if (broker === undefined || leaf === null) return;
    const { isLocal, domain } = broker.store.location;
    if (!isLocal && (leaf.solicited || leaf.remoteDomain === domain))
      this.port.start(broker.resync());
  }

  /** After a reload, clears the retained messages whose author may no longer publish them. */
  revokeRetained(mayPublish: (account: string, user: string, subject: Latin1) => boolean): void {
    for (const [{ name }, broker] of this.#accounts)
      broker.retained.revoke((user, subject) => mayPublish(name, user, subject), broker);
  }

  /** Closes all connections. Calls `done` when their wills and sessions are stored. */
  stop(done: () => void): void {
    for (const link of this.engine.links.values())
      if (link.codec !== null) this.engine.close(link, "Server Shutdown");
    for (const broker of this.#accounts.values()) broker.flushWills();
    this.isStopping = true;
    this.port.beforeFlush(() => {
      if (this.engine.scheduler.work.length > 0) return;
      if ([...this.#accounts.values()].every(({ isIdle }) => isIdle)) done();
    });
  }

  /**
   * Publishes the message of a NATS client that asks for a QoS or for retention, as if an MQTT
   * client had sent it. Returns false for any other message.
   */
  takesMessage(link: Link, m: Message): boolean {
    if (m.trace !== null || !hasOwnHeader(m)) return false;
    const start = m.payloadStart + m.headerLength;
    const block = latin1(m.bytes, m.payloadStart, start);
    const { qos: sentQos, requestedQos: qos, retain, hasResponseTopic } = factsOf(block, false);
    const subject = subjectOf(m);
    if (sentQos > 0 || (qos === 0 && !retain) || subject.startsWith("$MQTT.")) return false;
    const reply = m.replyEnd === 0 ? "" : replyOf(m);
    const payload = new Range().set(m, start, m.payloadStart + m.size);
    const lines = linesOf(block).replace(REQUEST_LINE, "") + (retain ? "Nmqtt-Retain:1\r\n" : "");
    const topic = reply === "" || hasResponseTopic ? null : topicOfSubject(reply);
    const storeLines = topic === null ? "" : `Nmqtt-Response-Topic:${encodeValue(topic)}\r\n`;
    const message = { subject, qos, retain, lines, storeLines, reply, author: authorOf(link) };
    const broker = this.accountOf(link);
    this.frames.setSubject(subject);
    if (isBeyond(link.maxPayload, broker.publisher.sizeOf(message, payload.length))) {
      this.engine.log("warn", link, "Not stored for MQTT: the stored copy exceeds max_payload");
      return false;
    }
    const live = broker.publisher.layOutLive(message, payload);
    deliverOrAnswer(this.engine, link, live, link.account.resolve(live));
    live.release();
    if (broker.store.isOpen) broker.publisher.store(link, message, payload, broker);
    else {
      const held = { ...message, payload: payload.copy() };
      const store = this.#storeWhenOpen(broker, identityOf(link), held);
      this.port.start(store, (error) => broker.store.warn(error));
    }
    return true;
  }

  *#storeWhenOpen(broker: AccountBroker, origin: Origin, message: HeldMessage): Procedure {
    yield* broker.open();
    this.frames.setSubject(message.subject);
    broker.publisher.store(origin, message, Range.of(message.payload), broker);
  }
}

/** HOT PATH (NATS messages with headers). Whether a header line begins with `Nm`, in any case. */
function hasOwnHeader({ bytes, payloadStart, headerLength }: Message): boolean {
  for (let i = payloadStart, end = payloadStart + headerLength - 2; i < end; i++) {
    if (bytes[i] !== LF) continue;
    const isN = ((bytes[i + 1] as number) & ~32) === UPPER_N;
    if (isN && ((bytes[i + 2] as number) & ~32) === UPPER_N - 1) return true;
  }
  return false;
}
