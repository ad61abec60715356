/**
 * One MQTT connection. To the engine it is a client link with its own codec, so logins, limits,
 * backpressure and monitoring work as for NATS clients.
 */
import { StoreFull } from "./errors.ts";
import {
  type ClosedState,
  isBeyond,
  isOpen,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type LinkCodec,
  type Message,
  messageOf,
  type Procedure,
  type Subscription,
  type Timer,
  traceOperation,
} from "../core/index.ts";
import { type AccountBroker, type Holder, keyOf } from "./account-broker.ts";
import type { Context } from "./host.ts";
import { PLAIN_HEADER_SIZE } from "./messages/publisher.ts";
import { topicOfSubject } from "./messages/topic.ts";
import { withOwnResponseTopic } from "./messages/responses.ts";
import { type KeptWill, willMessage } from "./messages/wills.ts";
import * as codes from "./packets/codes.ts";
import {
  CONNACK_311,
  malformed,
  PacketError,
  REASON,
  REASON_OF_STATE,
  violation,
} from "./packets/codes.ts";
import {
  type Connect,
  type Level,
  readConnect,
  readVersion,
  type Will,
} from "./packets/connect.ts";
import { OversizedPacket, quoted, tooLarge } from "./packets/oversized.ts";
import { PROPERTY } from "./packets/properties.ts";
import type { PacketReader } from "./packets/reader.ts";
import {
  checkFlags,
  PACKET_NAMES,
  readAck,
  readDisconnect,
  readSubscribe,
  readUnsubscribe,
} from "./packets/requests.ts";
import type { PacketHandler, Splitter } from "./packets/splitter.ts";
import { byte, field, sendPacket, uint16, uint32, varint, varintSize } from "./packets/writer.ts";
import type { Filter } from "./session/filter.ts";
import { FilterRequests } from "./session/filter-requests.ts";
import { Incoming, MAX_TOPIC_ALIAS, RECEIVE_MAXIMUM } from "./session/incoming.ts";
import { type Granted, Session } from "./session/session.ts";
import { NO_MEMORY } from "./store/store.ts";

/** The longest CONNECT. It has room for a will of the greatest size and for a JWT. */
const MAX_CONNECT = 96 * 1024;
/** A packet may exceed `max_payload` by a topic and a packet identifier. */
const MAX_OVERHEAD = 2 + codes.MAX_STRING + 2;
const KEEP_ALIVE_MILLIS = 1500;
/** How long the close for an oversized PUBLISH waits for the topic, which the log names. */
const TOPIC_TIMEOUT = 200;

/** The maximum packet size for MQTT 5. The NATS header counts against `max_payload` too. */
const maxPacketOf = ({ maxPayload }: Link): number =>
  maxPayload >= 0 ? Math.max(1, maxPayload - PLAIN_HEADER_SIZE) : Infinity;

export interface ConnectionHost extends Context {
  readonly splitter: Splitter;
  accountOf(link: Link): AccountBroker;
}

export class MqttConnection implements LinkCodec, PacketHandler, Holder {
  readonly link: Link;
  clientId: Latin1 = "";
  isV5 = false;
  isBridge = false;
  receiveMaximum: number = codes.MAX_PACKET_ID;
  maxPacketSize = Infinity;
  /** Null until CONNACK has been sent. */
  session: Session | null = null;
  onRead: ((isRead: boolean) => void) | null = null;
  readonly #host: ConnectionHost;
  /** The CONNECT, until it has been answered. */
  #connect: Connect | null = null;
  #account: AccountBroker | null = null;
  #key = "";
  #level: Level = 4;
  #oversized: OversizedPacket | null = null;
  #will: KeptWill | null = null;
  #incoming: Incoming | null = null;
  /** Set only while a chunk is parsed. */
  #filterRequests: FilterRequests | null = null;
  /** Closes the connection: for its keep-alive, or after an oversized packet. */
  #timeout: Timer | null = null;
  /** Why the connection is closed, if the link's closed state does not say. */
  #error: PacketError | null = null;
  #hasMoved = false;
  #hasNewExpiry = false;

  constructor(host: ConnectionHost, link: Link) {
    this.#host = host;
    this.link = link;
  }

  get id(): string {
    return latin1ToUtf8(this.clientId);
  }

  get connectTimeout(): number {
    return this.#host.host.settings.authTimeout;
  }

  get isDiscarding(): boolean {
    return this.#oversized !== null;
  }

  parse(chunk: Uint8Array): number {
    try {
      const at = this.isDiscarding ? 0 : this.#host.splitter.split(this, chunk);
      if (this.#filterRequests !== null) this.#changeFilters();
      const oversized = this.#oversized;
      if (oversized === null) return at;
      if (oversized.read(chunk, at)) this.#fail(oversized.error(this.link.maxPayload));
    } catch (error) {
      if (!(error instanceof PacketError)) throw error;
      if (this.#filterRequests === null) this.#fail(error);
      else this.#changeFilters(error);
    }
    return chunk.length;
  }

  deliver(source: Link | null, m: Message, sub: Subscription): number {
    return this.session?.deliveries.live(source, m, sub, this.onRead) ?? 0;
  }

  answersBy(sub: Subscription): "reply" | "acknowledgement" | "nothing" {
    if (this.isV5) return "reply";
    return this.session?.deliveries.filters.get(sub)?.qos === 0 ? "nothing" : "acknowledgement";
  }

  checkHeader(first: number, length: number): void {
    const { link } = this;
    if (this.session !== null) {
      const type = first >> 4;
      if (type !== codes.PUBLISH) checkFlags(first, this.#level);
      const isOversized =
        this.isV5 && type === codes.PUBLISH
          ? 1 + varintSize(length) + length > maxPacketOf(link)
          : link.maxPayload >= 0 && length > link.maxPayload + MAX_OVERHEAD;
      if (isOversized) this.#discard(type, 1 + varintSize(length) + length + PLAIN_HEADER_SIZE);
      return;
    }
    if (first >> 4 !== codes.CONNECT) throw violation("the first packet should be a CONNECT");
    if (length > MAX_CONNECT)
      throw new PacketError(REASON.tooLarge, `CONNECT of ${length} bytes exceeds ${MAX_CONNECT}`);
    link.login.longestLine = length;
    this.#host.engine.limits.preAuth.chargeLogin(link);
  }

  packet(first: number, reader: PacketReader, isRepeated: boolean): void {
    const { session, link } = this;
    const { engine } = this.#host;
    const type = first >> 4;
    if (engine.options.trace)
      traceOperation(engine, link, "<<-", `${PACKET_NAMES[type]} size=${reader.end - reader.at}`);
    if (session === null) this.#readVersion(first & 15, reader);
    if (reader.isPadded && this.isV5) throw malformed("padded remaining length");
    if (session === null) this.#logIn(reader);
    else if (type === codes.PUBLISH) this.#incomingOf(session).publish(first & 15, reader);
    else if (type <= codes.PUBCOMP) this.#acknowledgement(session, type, reader);
    else this.#request(session, type, reader, isRepeated);
  }

  /** The login has been accepted. CONNACK follows when the session is loaded. */
  accepted(): void {
    const connect = this.#connect;
    if (connect === null || !isOpen(this.link)) return;
    this.#account = this.#host.accountOf(this.link);
    this.#key = keyOf(this.clientId);
    this.exclusively(this.#start(this.#account, connect));
  }

  closing(state: ClosedState): void {
    this.#sendReason(state);
    this.#timeout?.cancel();
    this.#incoming?.close();
    this.#connect = this.#incoming = null;
    const { session } = this;
    const account = this.#account;
    if (account?.holders.get(this.#key) === this) account.holders.delete(this.#key);
    const delay = this.#willDelay(session);
    const will = this.#takeWill();
    if (account === null || session === null) return;
    this.session = null;
    account.status.closed(this);
    if (!this.#hasMoved) session.queueLocally(account.publisher.localQueues);
    const mayHaveConsumer = session.close();
    if (will !== null) account.wills.publishAfter(delay, session.key, this.link, will);
    if (this.#hasMoved && session.isStored) return;
    const end = account.turns.run(this.#key, this.#end(account, session, mayHaveConsumer));
    this.#host.port.start(end, (error) => account.store.warn(error));
  }

  takenOver(isRemote: boolean): void {
    // The will is due as at any other disconnect. Only the session's new server could cancel a
    // delayed one, so it is cancelled here.
    if (isRemote && this.#willDelay(this.session) > 0) this.#takeWill();
    this.#hasMoved = isRemote;
    const { engine } = this.#host;
    engine.log(
      "warn",
      this.link,
      `Closing because a new connection has the same client ID ${quoted(this.clientId)}`,
    );
    engine.close(this.link, "Duplicate Client ID");
  }

  filterAdded(filter: Filter): void {
    this.#account?.status.watch(this, filter);
  }

  storeFailed(error: unknown): void {
    const reason = error instanceof StoreFull ? REASON.quota : REASON.unavailable;
    const failure = new PacketError(reason, `MQTT store: ${messageOf(error)}`);
    this.#host.port.defer(() => this.#fail(failure));
  }

  /** Runs a procedure, and reads no further packet until it ends. */
  exclusively(procedure: Procedure): void {
    const { port } = this.#host;
    const resume = port.pause(this.link);
    port.start(procedure, (error) => {
      if (error === null) resume();
      else this.storeFailed(error);
    });
  }

  #incomingOf(session: Session): Incoming {
    return (this.#incoming ??= new Incoming(this.#account as AccountBroker, this, session));
  }

  #discard(type: number, size: number): void {
    const { engine, port } = this.#host;
    const packet = (this.#oversized = new OversizedPacket(type, size));
    const fail = (): void => this.#fail(packet.error(this.link.maxPayload));
    this.#timeout?.cancel();
    this.#timeout = port.timer(fail);
    this.#timeout.set(engine.now + TOPIC_TIMEOUT);
  }

  #readVersion(flags: number, reader: PacketReader): void {
    const { level, isBridge } = readVersion(reader);
    if (flags !== 0 && level > 3) throw malformed("invalid fixed header for CONNECT");
    this.#level = level;
    this.isV5 = level === 5;
    this.isBridge = isBridge;
  }

  #logIn(reader: PacketReader): void {
    const { engine, host } = this.#host;
    const connect = (this.#connect = readConnect(reader, this.#level));
    if (connect.will?.qos === 2 && host.settings.rejectQos2Publish)
      throw new PacketError(REASON.unsupportedQos, "server does not accept QoS2 for Will messages");
    this.clientId = connect.clientId || (this.#host.randomName() as Latin1);
    this.receiveMaximum = connect.receiveMaximum;
    this.maxPacketSize = connect.maxPacketSize;
    const pass = latin1ToUtf8(connect.password);
    // The `jwt` credential appears in events, so an ordinary password must not be put there.
    const jwt = host.takesJwts && pass.startsWith("eyJ") ? pass : "";
    const user = latin1ToUtf8(connect.user);
    const credentials = { user, pass, authToken: pass, jwt, nkey: "", sig: "", proxySig: "" };
    engine.protocols.client.logIn(this.link, credentials);
  }

  *#start(account: AccountBroker, connect: Connect): Procedure {
    if (!isOpen(this.link)) return;
    const error = connect.will === null ? null : this.#keepWill(account, connect.will);
    if (error !== null) return this.#fail(error);
    account.claim(this.#key, this);
    // The disconnect of the connection that was taken over gets its turn first.
    yield (resume) => resume();
    yield* account.turns.run(this.#key, this.#openSession(account, connect));
  }

  *#openSession(account: AccountBroker, connect: Connect): Procedure {
    const { link } = this;
    if (!isOpen(link)) return;
    const earlier = yield* account.load(this.clientId, this.#key, connect.cleanStart);
    // Subscribers must get the will of an earlier connection before this one's first message.
    yield* account.awaitWrites();
    const session = new Session(account.store, this, this.#key, connect.sessionExpiry, earlier);
    if (!isOpen(link)) return;
    if (session.isStored) yield* session.isPresent ? session.saveProgress() : session.save();
    if (!isOpen(link)) {
      // The record now says that the client is connected.
      if (session.isStored && !this.#hasMoved) yield* this.#end(account, session, session.close());
      return;
    }
    this.session = session;
    this.#connect = null;
    if (connect.keepAlive > 0) this.#watchKeepAlive(connect.keepAlive * KEEP_ALIVE_MILLIS);
    this.#sendConnack(session, connect);
    yield* session.restore(account.retained, account.publisher.localQueues);
  }

  #sendConnack(session: Session, connect: Connect): void {
    const { host } = this.#host;
    const maxPacket = maxPacketOf(this.link);
    let properties = byte(PROPERTY.topicAliasMaximum) + uint16(MAX_TOPIC_ALIAS);
    if (maxPacket < Infinity) properties += byte(PROPERTY.maximumPacketSize) + uint32(maxPacket);
    properties += byte(PROPERTY.receiveMaximum) + uint16(RECEIVE_MAXIMUM);
    if (host.settings.rejectQos2Publish) properties += byte(PROPERTY.maximumQos) + byte(1);
    if (connect.clientId === "")
      properties += byte(PROPERTY.assignedClientId) + field(this.clientId);
    const rest = this.isV5 ? varint(properties.length) + properties : "";
    // MQTT 3.1 has no Session Present flag.
    const flags = session.isPresent && this.#level > 3 ? 1 : 0;
    this.#send(codes.CONNACK, byte(flags) + byte(0) + rest);
  }

  #watchKeepAlive(limit: number): void {
    const { engine, port } = this.#host;
    const { link } = this;
    const timer = port.timer(() => {
      const { now } = engine;
      // The server is not reading from a paused link, so its silence means nothing.
      const isPaused = link.stalled || engine.scheduler.deferredInput.has(link);
      const due = (isPaused || link.deadlines.heldRequests > 0 ? now : link.lastByte) + limit;
      if (due > now) return timer.set(due);
      engine.output.counters.staleConnections.clients++;
      engine.close(link, "Stale Connection");
    });
    timer.set(engine.now + limit);
    this.#timeout = timer;
  }

  #acknowledgement(session: Session, type: number, reader: PacketReader): void {
    const id = reader.packetId();
    const isRefusal = readAck(reader, type, this.isV5) >= REASON.unspecified;
    if (type === codes.PUBREL) return this.#incomingOf(session).release(id);
    const { outgoing } = session.deliveries;
    if (!outgoing.accepts(type, id))
      throw violation(`${PACKET_NAMES[type]} is the wrong acknowledgement for packet ${id}`);
    if (type === codes.PUBACK) outgoing.acknowledged(id, 1);
    else if (type === codes.PUBREC && isRefusal) outgoing.acknowledged(id, 2);
    else if (type === codes.PUBREC) outgoing.received(id);
    else if (outgoing.completed(id)) session.saveSoon(() => {});
  }

  #request(session: Session, type: number, reader: PacketReader, isRepeated: boolean): void {
    const { engine } = this.#host;
    const { link, isV5 } = this;
    link.lastActivity = engine.now;
    if (type === codes.SUBSCRIBE || type === codes.UNSUBSCRIBE) {
      const requests = this.#filterRequests ?? new FilterRequests();
      if (type === codes.SUBSCRIBE) requests.subscribes.push(readSubscribe(reader, isV5));
      else
        requests.unsubscribes.push({
          packetId: reader.packetId(),
          filters: readUnsubscribe(reader, isV5),
        });
      this.#filterRequests = requests;
      if (!isRepeated || requests.isFull) this.#changeFilters();
    } else if (type === codes.PINGREQ) {
      reader.expectEnd();
      sendPacket(engine, link, codes.PINGRESP);
    } else {
      const { reason, expiry = session.expiry } = readDisconnect(reader, isV5);
      if (session.expiry === 0 && expiry > 0)
        throw violation("DISCONNECT cannot make a session persistent");
      this.#hasNewExpiry = expiry !== session.expiry;
      session.expiry = expiry;
      if (reason === REASON.success) this.#takeWill();
      engine.close(link, "Client Closed");
    }
  }

  /** `error` is that of the next packet, and closes the connection after the answers. */
  #changeFilters(error?: PacketError): void {
    const [requests, { session }] = [this.#filterRequests, this];
    this.#filterRequests = null;
    if (requests !== null && session !== null)
      this.exclusively(this.#apply(session, requests, error));
  }

  *#apply(session: Session, requests: FilterRequests, error?: PacketError): Procedure {
    yield* requests.apply(session, {
      job: (task) => this.#host.port.awaitJob(this.link.account, task),
      subscribed: (id, granted) => this.#subscribed(session, id, granted),
      unsubscribed: (id, results) => this.#sendCodes(codes.UNSUBACK, id, this.isV5 ? results : []),
    });
    if (error !== undefined) this.#fail(error);
  }

  *#subscribed(session: Session, id: number, granted: Granted): Procedure {
    const { status, retained } = this.#account as AccountBroker;
    const shown = granted.codes.map((code) =>
      this.isV5 ? code : Math.min(code, REASON.unspecified),
    );
    this.#sendCodes(codes.SUBACK, id, shown);
    yield* status.sendRetained(this, granted.wantRetained);
    yield* session.sendRetained(retained, granted.wantRetained);
  }

  #sendCodes(type: number, id: number, results: readonly number[]): void {
    const body = uint16(id) + (this.isV5 ? varint(0) : "") + results.map(byte).join("");
    if (isOpen(this.link)) this.#send(type, body);
  }

  /** Sends an answer. If it exceeds the client's maximum packet size, the connection closes. */
  #send(type: number, body: string): void {
    const { engine } = this.#host;
    if (1 + varintSize(body.length) + body.length <= this.maxPacketSize)
      return sendPacket(engine, this.link, type, body);
    engine.log(
      "error",
      this.link,
      `${PACKET_NAMES[type]} exceeds the client's maximum packet size`,
    );
    engine.close(this.link, "Protocol Violation");
  }

  #fail(error: PacketError): void {
    const { engine } = this.#host;
    if (!isOpen(this.link)) return;
    this.#error = error;
    const client = this.clientId === "" ? "" : ` (client ID ${quoted(this.clientId)})`;
    engine.log("error", this.link, error.message + client);
    const isTooLarge = error.reason === REASON.tooLarge;
    engine.close(this.link, isTooLarge ? "Maximum Message Payload Exceeded" : "Protocol Violation");
  }

  /** Sends the CONNACK or DISCONNECT that tells the client why it is closed, if there is one. */
  #sendReason(state: ClosedState): void {
    const { engine, host } = this.#host;
    let reason = this.#error?.reason ?? REASON_OF_STATE[state];
    if (reason === undefined) return;
    if (reason === REASON.shuttingDown && host.isLameDuck) reason = REASON.useAnotherServer;
    if (this.session === null) {
      const isOfDisconnect = [REASON.shuttingDown, REASON.takenOver].some((one) => one === reason);
      const code5 = isOfDisconnect ? REASON.unavailable : reason;
      const code = this.isV5 ? code5 : CONNACK_311.get(reason);
      if (code !== undefined)
        sendPacket(engine, this.link, codes.CONNACK, uint16(code) + (this.isV5 ? varint(0) : ""));
    } else if (this.isV5) {
      // Two codes are defined for CONNACK only.
      if (reason === REASON.badLogin) reason = REASON.notAuthorized;
      if (reason === REASON.unavailable) reason = REASON.implementationError;
      sendPacket(engine, this.link, codes.DISCONNECT, byte(reason));
    }
  }

  #willDelay(session: Session | null): number {
    const seconds = this.#will?.properties.numbers.get(PROPERTY.willDelay) ?? 0;
    return Math.min(seconds, session?.expiry ?? 0) * 1000;
  }

  #takeWill(): KeptWill | null {
    const will = this.#will;
    if (will !== null) this.#account?.wills.release(will);
    this.#will = null;
    return will;
  }

  /** Returns the error if the will is refused. */
  #keepWill({ publisher, wills }: AccountBroker, will: Will): PacketError | null {
    const properties = withOwnResponseTopic(this.#host, this.link, will.properties);
    this.#will = wills.keep(this.link, { ...will, properties }, this.isV5);
    if (this.#will === null) return new PacketError(REASON.quota, `Will message: ${NO_MEMORY}`);
    const message = willMessage(this.#host, this.#will);
    this.#host.frames.setSubject(will.subject);
    const size = publisher.sizeOf(message, message.payload.length);
    const { maxPayload } = this.link;
    if (!isBeyond(maxPayload, size)) return null;
    return tooLarge("the Will message", topicOfSubject(will.subject) ?? "", size, maxPayload);
  }

  /** Stores a persistent session after the disconnect, and erases any other. */
  *#end(account: AccountBroker, session: Session, mayHaveConsumer: boolean): Procedure {
    const { world, now } = this.#host.engine;
    if (session.expiry === 0) {
      yield* account.erase(
        session.key,
        mayHaveConsumer ? session.consumer : null,
        session.isStored,
      );
      return;
    }
    const closed = Math.floor(world.date(now));
    yield* account.expiry.begin(session.key, session, now, session.save(closed));
    yield* session.updateAfterDisconnect(closed, this.#hasNewExpiry);
  }
}
