/** The client protocol: a handler for each client operation. Only `accept` is on the hot path. */
import { goQuote, latin1, type Latin1, parseSize, utf8Text } from "../../bytes/ascii.ts";
import type { AcceptedUser, AuthVerdict, Credentials } from "../../contract/contract.ts";
import { BaseProtocol, exceededLimit } from "../base-protocol.ts";
import type { LinksHost } from "../host.ts";
import { INFO } from "../../protocol/connect.ts";
import type { Message } from "../../model/message.ts";
import { Tokens } from "../../protocol/message.ts";
import { readMessageLine } from "../../protocol/message-line.ts";
import { InfoLines } from "../../protocol/info.ts";
import { readFields } from "../peer-fields.ts";
import { makeNonce } from "../nonce.ts";
import type { Protocol } from "../../protocol/parser.ts";
import { CLIENT_VERBS, type Verb } from "../../protocol/verbs.ts";
import { isPublishable, isValidInterest } from "../../subject/subject.ts";
import { TextMap } from "../../subject/text-map.ts";
import { map } from "../../routing/publish.ts";
import { clientInfo, type InfoOccasion } from "./client-info.ts";
import { ClientLogin } from "./login.ts";
import { refusalOf } from "./subscribe-check.ts";
import { gotPong, pingInterval } from "../../runtime/schedule/deadlines.ts";
import { isBeyond } from "../../model/account/limit.ts";
import type { Link } from "../../model/link/link.ts";
import { logPeerError } from "../../runtime/log/peer-text.ts";
import { traceMessage, traceText, traceOperation } from "../../runtime/log/protocol-trace.ts";
import { send, sendBytes, sendUtf8, sendError, sendOk, refuse } from "../../runtime/output/send.ts";
import {
  newSubscription,
  addSubscription,
  removeSubscription,
} from "../../registry/subscriptions.ts";
import type { LinkPlace } from "../../registry/link-origin.ts";
import { MAX_HASHED } from "../../subject/long-text-map.ts";

const HPUB = new Uint8Array([72, 80, 85, 66, 32]); // "HPUB "

export class ClientProtocol extends BaseProtocol implements Protocol {
  readonly verbs = CLIENT_VERBS;
  readonly fastVerb = new Uint8Array([80, 85, 66, 32]); // "PUB "
  readonly #engine: LinksHost;
  readonly #tokens = new Tokens();
  readonly #greetings = new InfoLines();
  readonly #connectInfos = new InfoLines();
  readonly #login: ClientLogin;

  constructor(engine: LinksHost) {
    super(engine);
    this.#engine = engine;
    this.#login = new ClientLogin(engine);
  }

  /** Sends the first INFO, checks the limit on connections, starts the timers. */
  opened(link: Link, place: LinkPlace): void {
    const engine = this.#engine;
    link.codec = place.codec?.(link) ?? null;
    engine.output.counters.clients++;
    engine.output.counters.totalClients++;
    link.account.clients.set(link.id, link);
    const { authenticator, options } = engine;
    const required = authenticator.required(link.connectionType);
    if (authenticator.needsNonce()) link.login.nonce = makeNonce(engine);
    engine.log("debug", link, "Client connection created");
    const { tlsOptional = false, addressPending = false } = place;
    const occasion = { tlsOptional, addressPending, first: true, ldm: false };
    if (link.codec === null) this.#sendInfo(link, this.#greetings, occasion);
    if (options.maxConnections < 0 || engine.output.counters.clients > options.maxConnections) {
      engine.limits.report("max_connections", link.account.name);
      refuse(engine, link, "maxConnections");
      return;
    }
    if (link.codec !== null) {
      link.deadlines.auth = engine.now + link.codec.connectTimeout;
      link.deadlines.schedule();
      return;
    }
    if (!required) {
      // Without authentication, the client is active at once and need not send CONNECT.
      if (!engine.limits.logins.enter(link)) return;
      link.enter("accept");
    } else {
      const websocket = link.connectionType === "WEBSOCKET" ? options.websocket : null;
      link.deadlines.auth = engine.now + (websocket?.authTimeout ?? options.authTimeout);
    }
    link.deadlines.ping = engine.now + pingInterval(engine, link);
    link.deadlines.schedule();
  }

  /** Nothing to do: the listener completes a client's TLS handshake. */
  tlsEstablished(): void {}

  mayComeFirst(link: Link, firstByte: number): boolean {
    if (link.state !== "awaitingConnect" || firstByte === 67 || firstByte === 99) return true;
    const engine = this.#engine;
    if (engine.authenticator.admitsWithoutConnect(link.connectionType)) {
      this.#login.withoutConnect(link);
      // While authentication is pending, the input stays unparsed.
      return this.#isActive(link);
    }
    return this.refuseFirst(link);
  }

  checkSize(link: Link, size: number, end: number): boolean {
    if (!isBeyond(link.maxPayload, size)) return true;
    const engine = this.#engine;
    engine.tracing?.traceOversized(engine, link, this.message, end);
    engine.log("error", link, `maximum payload exceeded: ${size} vs ${link.maxPayload}`);
    refuse(engine, link, "maxPayload");
    return false;
  }

  fastHeaderVerb(link: Link): Uint8Array | null {
    return link.headers ? HPUB : null;
  }

  accept(link: Link): void {
    const m = this.message;
    if (link.pedantic && !isPublishable(subjectText(m))) {
      refuse(this.#engine, link, "invalidPublishSubject");
    }
    if (m.headerEnd !== 0 && this.#engine.tracing?.mayAskForTrace(link, m))
      this.#acceptTraced(link, m);
    else accept(this.#engine, link, m);
  }

  #acceptTraced(link: Link, m: Message): void {
    const engine = this.#engine;
    engine.tracing?.acceptTraced(engine, link, m, (from, view) => accept(engine, from, view));
  }

  line(link: Link, verb: Verb, bytes: Uint8Array, start: number, end: number): boolean {
    switch (verb) {
      case "PUB":
        return this.#pub(link, bytes, start, end, false);
      case "HPUB":
        return this.#pub(link, bytes, start, end, true);
      case "SUB":
        this.#sub(link, bytes, start, end);
        return false;
      case "UNSUB":
        this.#unsub(link, bytes, start, end);
        return false;
      case "CONNECT":
        this.#connect(link, utf8Text(bytes, start, end));
        return false;
      case "INFO":
        if (typeof readFields(this.#engine, link, utf8Text(bytes, start, end), INFO) === "string") {
          this.violation(link, "invalid character in INFO");
        }
        return false;
      default:
        logPeerError(this.#engine, link, "Client", bytes, start, end);
        this.#engine.close(link, "Parse Error");
        return false;
    }
  }

  bare(link: Link, verb: Verb): void {
    const engine = this.#engine;
    if (engine.options.trace) traceOperation(engine, link, "<<-", verb);
    if (verb === "PONG") gotPong(engine, link);
    else if (verb === "PING") this.#ping(link);
  }

  decided(link: Link, verdict: AuthVerdict): void {
    this.#login.decided(link, verdict);
  }

  /** Logs in a client whose codec has read these credentials. */
  logIn(link: Link, credentials: Credentials): void {
    this.#login.withCredentials(link, credentials);
  }

  reauthorize(link: Link, isQuiet = false): void {
    this.#login.reauthorize(link, isQuiet);
  }

  userChanged(link: Link, user: AcceptedUser): void {
    this.#login.userChanged(link, user);
  }

  #isActive(link: Link): boolean {
    return link.state === "active";
  }

  #connect(link: Link, json: string): void {
    const fault = this.#login.connect(link, json);
    if (fault !== null) this.violation(link, fault);
  }

  #ping(link: Link): void {
    const engine = this.#engine;
    link.lastActivity = engine.now;
    link.deadlines.pingWatchers?.forEach((pinged) => pinged());
    const pong = (): void => this.#pong(link);
    const answer = (): void => {
      if (link.connectionType !== "IN_PROCESS" || !engine.output.heldPongs.hold(link, pong)) pong();
    };
    if (engine.hooks.holdsPong?.(link, answer) !== true) answer();
  }

  #pong(link: Link): void {
    const engine = this.#engine;
    send(engine, link, "PONG\r\n");
    if (engine.options.trace) traceOperation(engine, link, "->>", "PONG");
    link.login.firstPongSent = true;
    if (!link.hasConnect || link.login.sentConnectInfo) return;
    link.login.sentConnectInfo = true;
    if (link.login.protocol < 1) return;
    this.#sendInfo(link, this.#connectInfos, { tlsOptional: false, first: false, ldm: false });
  }

  #sendInfo(link: Link, lines: InfoLines, occasion: InfoOccasion): void {
    const engine = this.#engine;
    const own = lines.own(clientInfo(engine, link, occasion));
    sendBytes(engine, link, lines.before);
    sendUtf8(engine, link, own);
    sendBytes(engine, link, lines.behind);
  }

  #pub(link: Link, bytes: Uint8Array, start: number, end: number, headers: boolean): boolean {
    if (headers && !link.headers) return this.violation(link, "message headers not supported");
    const tokens = this.#tokens;
    const count = tokens.split(bytes, start, end);
    const names = count - (headers ? 2 : 1);
    const line = { first: 0, end, headers } as const;
    const fault =
      names === 1 || names === 2
        ? readMessageLine(this.message, this.hashKey, bytes, tokens, line)
        : "Parse Error";
    // A client's message goes to every queue group; only servers name specific groups.
    this.message.queues = null;
    if (fault === null) return true;
    const name = headers ? "processHeaderPub" : "processPub";
    return this.violation(link, `${name} ${fault}: ${goQuote(latin1(bytes, start, end))}`);
  }

  #sub(link: Link, bytes: Uint8Array, start: number, end: number): void {
    const engine = this.#engine;
    const tokens = this.#tokens;
    const count = tokens.split(bytes, start, end);
    const text = latin1(bytes, start, end);
    if (engine.options.trace) traceOperation(engine, link, "<<-", `SUB ${traceText(text)}`);
    if (count < 2 || count > 3) {
      this.violation(link, `processSub Parse Error: ${goQuote(text)}`);
      return;
    }
    link.lastActivity = engine.now;
    const token = (k: number): Latin1 => latin1(bytes, tokens.starts[k] ?? 0, tokens.ends[k] ?? 0);
    const subject = token(0);
    const queue = count === 3 ? token(1) : "";
    const sid = token(count - 1);
    // A disconnected client must not subscribe: it would take messages from its queue group.
    if (link.shutdown.isDisconnected) return;
    const refusal = refusalOf(engine, link, { subject, queue, sid });
    if (refusal !== null) {
      sendError(engine, link, refusal);
      return;
    }
    link.subs ??= new TextMap();
    // A SUB that reuses a SID is ignored, even if its subject differs.
    if (!link.subs.has(sid)) {
      const isLong =
        queue.length > engine.options.bounds.queueNameLength || sid.length > MAX_HASHED;
      if (!isValidInterest(subject) || isLong) {
        const limit =
          sid.length > MAX_HASHED
            ? "queue_name_length"
            : exceededLimit(engine, { subject, queue, sid });
        if (limit !== null) engine.limits.report(limit, link.account.name);
        refuse(engine, link, isLong ? "longQueueName" : "invalidSubject");
        return;
      }
      const sub = newSubscription(engine, link, { subject, queue, sid });
      link.subs.add(sid, sub);
      link.hasNewInterest = true;
      addSubscription(engine, sub);
    }
    if (link.verbose) sendOk(engine, link);
  }

  #unsub(link: Link, bytes: Uint8Array, start: number, end: number): void {
    const engine = this.#engine;
    const tokens = this.#tokens;
    const count = tokens.split(bytes, start, end);
    const text = latin1(bytes, start, end);
    if (engine.options.trace) traceOperation(engine, link, "<<-", `UNSUB ${traceText(text)}`);
    if (count < 1 || count > 2) {
      this.violation(link, `processUnsub Parse Error: ${goQuote(text)}`);
      return;
    }
    link.lastActivity = engine.now;
    const sid = latin1(bytes, tokens.starts[0] ?? 0, tokens.ends[0] ?? 0);
    const max = count === 2 ? parseSize(bytes, tokens.starts[1] ?? 0, tokens.ends[1] ?? 0) : 0;
    const sub = link.subs?.get(sid);
    if (sub !== undefined) {
      if (max > sub.delivered) {
        sub.max = max;
        link.account.touch(sub);
      } else {
        removeSubscription(engine, sub);
      }
    }
    if (link.verbose) sendOk(engine, link);
  }
}

/** Counts an incoming message, even one that is refused later, and starts routing it. */
function accept(engine: LinksHost, link: Link, m: Message): void {
  link.inMsgs++;
  link.inBytes += m.size;
  link.lastActivity = engine.now;
  if (engine.options.trace) traceMessage(engine, link, m, m.headerEnd === 0 ? "PUB" : "HPUB");
  map(engine, link, m);
}

function subjectText(m: Message): string {
  return latin1(m.bytes, m.subjectStart, m.subjectEnd);
}
