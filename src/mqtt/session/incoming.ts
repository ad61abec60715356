/**
 * Handles a client's PUBLISH and PUBREL packets. A message at QoS 2 is held until its PUBREL: in
 * memory, and for a persistent session also in the store. HOT PATH for QoS 0 without properties or
 * the retain flag.
 */
import {
  copyOf,
  effort,
  isBeyond,
  type Latin1,
  latin1ToUtf8,
  type Procedure,
  waitFor,
} from "../../core/index.ts";
import type { AccountBroker } from "../account-broker.ts";
import { Range } from "../messages/frames.ts";
import { agedLines, propertyLines } from "../messages/headers.ts";
import { authorOf, type HeldMessage, heldSize, type Publication } from "../messages/publisher.ts";
import { withOwnResponseTopic } from "../messages/responses.ts";
import { responseSubjectOf, topicOfSubject } from "../messages/topic.ts";
import {
  DUP,
  malformed,
  PacketError,
  PUBACK,
  PUBCOMP,
  PUBREC,
  REASON,
  RETAIN,
  violation,
} from "../packets/codes.ts";
import { tooLarge } from "../packets/oversized.ts";
import { NO_PROPERTIES, type Properties, PROPERTY, readProperties } from "../packets/properties.ts";
import { isMqttText, type PacketReader } from "../packets/reader.ts";
import { QueueMemory } from "../queue-memory.ts";
import { heldHeader, heldMessageOf } from "../store/held-message.ts";
import { ITEM_BYTES, SESSIONS, writeError } from "../store/store.ts";
import { type Ack, type AckClient, PublishAcks } from "./acks.ts";
import type { Session } from "./session.ts";

export const MAX_TOPIC_ALIAS = 128;
/** It is high because some clients ignore it. At QoS 1, backpressure applies long before. */
export const RECEIVE_MAXIMUM = 32_768;

export interface IncomingClient extends AckClient {
  /** Runs a procedure, and reads no further packet until it ends. */
  exclusively(procedure: Procedure): void;
}

/** Both are reused for every packet. */
const payload = new Range();
const publication: Publication = {
  qos: 0,
  retain: false,
  lines: "",
  storeLines: "",
  reply: "",
  author: "",
};

export class Incoming {
  readonly #account: AccountBroker;
  readonly #client: IncomingClient;
  readonly #session: Session;
  readonly #acks: PublishAcks;
  #aliases: Map<number, Uint8Array> | null = null;
  /** By packet identifier. Null while a released message is being removed from the store. */
  #held: Map<number, HeldMessage | null> | null = null;
  /** Counts the held messages and the topic aliases. */
  readonly #memory: QueueMemory;

  constructor(account: AccountBroker, client: IncomingClient, session: Session) {
    this.#account = account;
    this.#client = client;
    this.#session = session;
    this.#memory = new QueueMemory(account.context.engine, account.store.account, 1);
    this.#acks = new PublishAcks(account.context, client);
  }

  publish(flags: number, reader: PacketReader): void {
    const { engine, host } = this.#account.context;
    const { link, isV5 } = this.#client;
    const qos = (flags >> 1) & 3;
    if (qos === 3 || (qos === 0 && (flags & DUP) !== 0)) throw malformed("invalid PUBLISH flags");
    if (qos === 2 && host.settings.rejectQos2Publish)
      throw new PacketError(REASON.unsupportedQos, "QoS 2 is disabled for PUBLISH messages");
    const topicStart = reader.skip(reader.uint16());
    const topicEnd = reader.at;
    const id = qos === 0 ? 0 : reader.packetId();
    const properties = isV5 ? readProperties(reader, "publish") : NO_PROPERTIES;
    this.#setTopic(reader.bytes, topicStart, topicEnd, properties);
    payload.set(reader, reader.at, reader.end);
    const message = this.#describe(qos, (flags & RETAIN) !== 0, properties);
    const { publisher } = this.#account;
    const size = publisher.sizeOf(message, payload.length);
    if (isBeyond(link.maxPayload, size)) {
      const topic = topicOfSubject(this.#account.context.frames.subjectText) ?? "";
      throw tooLarge("PUBLISH", topic, size, link.maxPayload);
    }
    link.inMsgs++;
    link.inBytes += payload.length;
    link.lastActivity = engine.now;
    if (qos === 2) this.#hold(id, message);
    else if (qos === 0 && !message.retain) publisher.publish(link, message, payload, this.#account);
    else {
      const ack = this.#acks.add(qos === 0 ? 0 : PUBACK, id);
      if (!publisher.publish(link, message, payload, ack)) ack.reason = REASON.notAuthorized;
      if (qos > 0) this.#acks.awaitSpools(ack);
      ack.done();
    }
  }

  close(): void {
    this.#memory.close();
  }

  /** Handles PUBREL. */
  release(id: number): void {
    const ack = this.#acks.add(PUBCOMP, id);
    const held = this.#held?.get(id);
    if (held === undefined && this.#session.isPresent)
      return this.#client.exclusively(this.#releaseStored(id, ack));
    if (held === undefined) ack.reason = REASON.unknownPacketId;
    if (held === undefined || held === null) return ack.done();
    this.#memory.add(-heldSize(held, held.payload.length));
    this.#deliver(id, held, ack);
  }

  #setTopic(bytes: Uint8Array, start: number, end: number, properties: Properties): void {
    const { frames } = this.#account.context;
    const alias =
      properties === NO_PROPERTIES ? undefined : properties.numbers.get(PROPERTY.topicAlias);
    if (alias === 0 || (alias ?? 0) > MAX_TOPIC_ALIAS)
      throw new PacketError(REASON.badAlias, `topic alias ${alias} is out of range`);
    if (start === end) {
      const topic = this.#aliases?.get(alias ?? 0);
      if (topic === undefined) throw violation("topic cannot be empty");
      // A packet of a few bytes can stand for a topic of 64 KiB.
      effort.steps += topic.length >> 3;
      frames.setTopic(topic, 0, topic.length);
    } else if (!frames.setTopic(bytes, start, end)) {
      if (!isMqttText(bytes, start, end)) throw malformed("invalid UTF-8 in topic");
      throw new PacketError(REASON.badTopic, "wildcard or unsupported character in topic");
    } else if (alias !== undefined) {
      const known = this.#aliases?.get(alias);
      this.#charge(end - start + (known === undefined ? ITEM_BYTES : -known.length));
      (this.#aliases ??= new Map()).set(alias, copyOf(bytes, start, end));
    }
  }

  #charge(bytes: number): void {
    this.#memory.add(bytes);
    const limit = this.#memory.exceeded;
    if (limit === null) return;
    throw new PacketError(
      REASON.quota,
      `topic aliases and unreleased QoS 2 messages exceed ${limit}`,
    );
  }

  #describe(qos: number, retain: boolean, given: Properties): Publication {
    const { link, isV5 } = this.#client;
    const session = this.#session;
    const message = publication;
    message.qos = qos;
    message.retain = retain;
    message.author = retain ? authorOf(link) : "";
    message.storeLines = qos > 0 && session.hasNoLocal ? `Nmqtt-From:${session.key}\r\n` : "";
    message.lines = isV5 && retain ? "Nmqtt-Retain:1\r\n" : "";
    message.reply = "";
    if (given === NO_PROPERTIES) return message;
    const properties = withOwnResponseTopic(this.#account.context, link, given);
    const { engine } = this.#account.context;
    message.lines += propertyLines(properties, engine.world.date(engine.now));
    const subject = responseSubjectOf(properties);
    if (subject !== "")
      message.reply = this.#account.responses.open(
        link,
        subject,
        properties.texts.get(PROPERTY.correlation),
      );
    return message;
  }

  #hold(id: number, message: Publication): void {
    const { context, publisher, store } = this.#account;
    const { link } = this.#client;
    const ack = this.#acks.add(PUBREC, id);
    if (this.#held?.get(id)) return ack.done();
    if (this.#client.isV5 && (this.#held?.size ?? 0) >= RECEIVE_MAXIMUM)
      throw new PacketError(
        REASON.receiveMaximum,
        `more than ${RECEIVE_MAXIMUM} QoS 2 messages wait for PUBREL`,
      );
    const subject = context.frames.subjectText;
    // Only MQTT 5 can be told of a refusal. Permissions are checked again at the release.
    // The check would use up an answer that `allow_responses` permits.
    const isAnswer = link.replies?.get(subject) !== undefined;
    if (this.#client.isV5 && !isAnswer && publisher.admit(link, subject) === null) {
      ack.reason = REASON.notAuthorized;
      return ack.done();
    }
    const unique = this.#session.isStored ? context.releaseIds.nextLine() : "";
    const held = {
      ...message,
      storeLines: message.storeLines + unique,
      subject,
      payload: payload.copy(),
    };
    this.#charge(heldSize(held, held.payload.length));
    (this.#held ??= new Map()).set(id, held);
    if (!this.#session.isStored) return ack.done();
    const save = store.save(this.#heldSubject(id), heldHeader(held), Range.of(held.payload));
    this.#finish(ack, this.#afterRelease(id, save));
  }

  /** Releases a message that an earlier connection of the session has left in the store. */
  *#releaseStored(id: number, ack: Ack): Procedure {
    const load = this.#account.store.load(SESSIONS, this.#heldSubject(id));
    const stored = yield* this.#afterRelease(id, load);
    if (stored === null) {
      ack.reason = REASON.unknownPacketId;
      ack.done();
    } else if (this.#client.link.state === "active") {
      const held = heldMessageOf(stored.header, stored.payload, authorOf(this.#client.link));
      this.#deliver(id, held, ack, true);
    }
  }

  /** An earlier connection of the session may still be releasing a message with this identifier. */
  *#afterRelease<T>(id: number, procedure: Procedure<T>): Procedure<T> {
    const waiters = this.#account.releases.get(this.#heldSubject(id));
    if (waiters !== undefined) yield* waitFor<null>((done) => waiters.push(done));
    return yield* procedure;
  }

  #deliver(id: number, message: HeldMessage, ack: Ack, mayRepeat = false): void {
    const { publisher, context } = this.#account;
    const { engine } = context;
    const held =
      message.lines === ""
        ? message
        : { ...message, lines: agedLines(message.lines, engine.world.date(engine.now)) };
    const { link } = this.#client;
    if (!this.#session.isStored) {
      this.#held?.delete(id);
      publisher.publishHeld(link, held, ack);
      this.#acks.awaitSpools(ack);
      return ack.done();
    }
    (this.#held ??= new Map()).set(id, null);
    const writes = new Writes();
    context.releaseIds.during(held.storeLines, mayRepeat, () =>
      publisher.publishHeld(link, held, writes),
    );
    this.#acks.awaitSpools(writes, true);
    this.#account.releases.getOrInsert(this.#heldSubject(id), []);
    this.#finish(ack, this.#forget(id, writes));
  }

  /** Removes a held message from the store, once the streams and spools have committed its copies. */
  *#forget(id: number, writes: Writes): Procedure {
    const { store, releases } = this.#account;
    const subject = this.#heldSubject(id);
    try {
      yield* writes.all();
      yield* store.call(`STREAM.PURGE.${SESSIONS.name}`, {
        filter: latin1ToUtf8(subject as Latin1),
      });
    } finally {
      const waiters = releases.get(subject) ?? [];
      releases.delete(subject);
      for (const done of waiters) done(null);
    }
    if (this.#held?.get(id) === null) this.#held.delete(id);
  }

  #finish(ack: Ack, procedure: Procedure<unknown>): void {
    this.#account.context.port.start(procedure, (error) =>
      error === null ? ack.done() : this.#client.storeFailed(error),
    );
  }

  #heldSubject(id: number): string {
    return `${this.#session.subject}.${id}`;
  }
}

/** Collects the answers to the writes of one message. */
class Writes {
  #waiting = 0;
  #error: string | null = null;
  #onDone: ((value: null) => void) | null = null;

  expect(): void {
    this.#waiting++;
  }

  answered(error: string | null): void {
    this.#error ??= error;
    if (--this.#waiting === 0) this.#onDone?.(null);
  }

  *all(): Procedure {
    if (this.#waiting > 0) yield* waitFor<null>((done) => (this.#onDone = done));
    if (this.#error !== null) throw writeError(this.#error);
  }
}
