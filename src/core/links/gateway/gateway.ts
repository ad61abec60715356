/**
 * The gateway protocol after parsing: RMSG and HMSG on inbound connections, and RS+, RS-, A+ and A-
 * on outbound ones. As on a route, `link.account` is the account that the last message named.
 */
import {
  goQuote,
  latin1,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  utf8Text,
} from "../../bytes/ascii.ts";
import type { AuthVerdict } from "../../contract/contract.ts";
import type { Account } from "../../model/account/account.ts";
import { GatewayState } from "../../model/link/gateway-state.ts";
import type { Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { Tokens } from "../../protocol/message.ts";
import { describeFault, NO_QUEUES, readMessageLine } from "../../protocol/message-line.ts";
import type { Protocol } from "../../protocol/parser.ts";
import { GATEWAY_VERBS, type Verb } from "../../protocol/verbs.ts";
import type { LinkPlace } from "../../registry/link-origin.ts";
import { takePrefixed } from "../../routing/replies/gateway-prefixes.ts";
import { isForgedReply } from "../../routing/replies/reply-prefixes.ts";
import { takeFromPeer } from "../../routing/rewrite/stored-subject.ts";
import { acceptTraced, mayAskForTrace } from "../../routing/trace/trace-request.ts";
import { logPeerError } from "../../runtime/log/peer-text.ts";
import { traceMessage, traceOperation, traceText } from "../../runtime/log/protocol-trace.ts";
import { refuse } from "../../runtime/output/send.ts";
import { GATEWAY_PREFIX, shortHash } from "../../subject/gateway-reply.ts";
import type { DialledSpec, LinksHost } from "../host.ts";
import { announceAccount, refuseAccount, refuseIfUnwanted } from "./announce.ts";
import { GatewayHandshake } from "./handshake.ts";
import { RemoteInterest } from "./remote-interest.ts";
import { TrustedProtocol } from "../trusted-protocol.ts";

export class GatewayProtocol extends TrustedProtocol implements Protocol {
  readonly verbs = GATEWAY_VERBS;
  readonly #engine: LinksHost;
  readonly #interest: RemoteInterest;
  readonly #handshake: GatewayHandshake;
  readonly #tokens = new Tokens();

  constructor(engine: LinksHost) {
    super(engine);
    this.#engine = engine;
    this.#interest = new RemoteInterest(engine, (link, names) =>
      this.addPeerInterest(link, names, 1),
    );
    this.#handshake = new GatewayHandshake(engine, this.#interest);
    const { gateway, serverId } = engine.options;
    if (gateway === null) return;
    const { gateways } = engine.cluster;
    const prefix = `${GATEWAY_PREFIX}${shortHash(gateway.name)}.${shortHash(serverId)}.`;
    gateways.replyPrefix = prefix as Latin1;
    gateways.onAccount = (account) => this.#accountCreated(account);
  }

  opened(link: Link, _place: LinkPlace, remote: DialledSpec | null): void {
    const spec = remote !== null && "gateway" in remote ? remote : null;
    link.gateway = new GatewayState(spec);
    this.#handshake.opened(link, spec);
  }

  /** Call when a route is registered, or with null when one has closed. */
  membersChanged(newRoute: Link | null): void {
    this.#handshake.membersChanged(newRoute);
  }

  decided(link: Link, verdict: AuthVerdict): void {
    this.#handshake.decided(link, verdict.ok);
  }

  protected take(link: Link): void {
    const m = this.message;
    const { gateway } = link;
    if (gateway === null) return;
    m.queues ??= NO_QUEUES;
    if (gateway.isOfUnknown) gateway.isOfUnknown = false;
    else if (m.headerEnd !== 0 && mayAskForTrace(link, m)) this.#acceptTraced(link, m);
    else this.#deliver(link, m);
  }

  #acceptTraced(link: Link, m: Message): void {
    acceptTraced(this.#engine, link, m, (from, view) => this.#deliver(from, view));
  }

  #deliver(link: Link, m: Message): void {
    const engine = this.#engine;
    const { account } = link;
    link.inMsgs++;
    link.inBytes += m.size;
    link.lastActivity = engine.now;
    if (engine.options.trace)
      traceMessage(engine, link, m, `${m.headerEnd === 0 ? "RMSG" : "HMSG"} ${account.wireName}`);
    if (takePrefixed(engine, link, m) || isForgedReply(link, m)) return;
    const match = account.resolve(m);
    if (link.state !== "active") refuseIfUnwanted(engine, link, m, match);
    takeFromPeer(engine, link, m, match);
  }

  line(link: Link, verb: Verb, bytes: Uint8Array, start: number, end: number): boolean {
    const engine = this.#engine;
    const { gateway } = link;
    if (gateway === null) return false;
    if (verb === "CONNECT") this.#handshake.connect(link, gateway, utf8Text(bytes, start, end));
    else if (verb === "INFO") this.#handshake.info(link, gateway, utf8Text(bytes, start, end));
    else if (verb === "-ERR") {
      const text = logPeerError(engine, link, "Gateway", bytes, start, end);
      if (this.isFatal(link, text)) {
        gateway.lastError = text;
        engine.close(link, "Parse Error");
      }
    } else if (link.state !== "active" && !isBeforeInfo(link))
      refuse(engine, link, "authorization");
    else if (verb === "RMSG" || verb === "HMSG")
      return this.#messageLine(link, gateway, verb === "HMSG", bytes, start, end);
    else this.#interestLine(link, gateway, verb, latin1(bytes, start, end));
    return false;
  }

  #messageLine(
    link: Link,
    gateway: GatewayState,
    headers: boolean,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    const tokens = this.#tokens;
    tokens.split(bytes, start, end);
    const line = { first: 1, end, headers };
    const fault = readMessageLine(this.message, this.hashKey, bytes, tokens, line);
    if (fault !== null) {
      const text = describeFault(fault, latin1(bytes, start, end));
      const parser = headers ? "processRoutedHeaderMsgArgs" : "processRoutedMsgArgs";
      return this.violation(link, `${parser} ${fault}: ${text}`);
    }
    if (gateway.spec !== null)
      return this.violation(link, "Received RMSG from gateway on outbound connection");
    this.#selectAccount(link, gateway, latin1(bytes, tokens.starts[0] ?? 0, tokens.ends[0] ?? 0));
    // `take` resets the flag, so the next line must set it again.
    if (gateway.isOfUnknown) this.message.isRepeatable = false;
    return true;
  }

  #selectAccount(link: Link, gateway: GatewayState, name: Latin1): void {
    const engine = this.#engine;
    gateway.isOfUnknown = false;
    if (name === link.account.wireName && link.parse.fastVerb !== null) return;
    const account = engine.accounts.get(latin1ToUtf8(name));
    if (account !== undefined) {
      link.account = account;
      link.parse.fastVerb = latin1Bytes(`RMSG ${name} `);
      return;
    }
    gateway.isOfUnknown = true;
    const { bytes, subjectStart, subjectEnd } = this.message;
    const subject = goQuote(latin1(bytes, subjectStart, subjectEnd));
    const text = `Unknown account ${goQuote(name)} for gateway message on subject: ${subject}`;
    engine.log("debug", link, text);
    refuseAccount(engine, link, gateway, name);
  }

  #interestLine(link: Link, gateway: GatewayState, verb: Verb, line: Latin1): void {
    const engine = this.#engine;
    if (engine.options.trace) traceOperation(engine, link, "<<-", `${verb} ${traceText(line)}`);
    link.lastActivity = engine.now;
    const words = line.split(/[ \t\r]+/).filter((word) => word !== "") as Latin1[];
    const [name = "", subject = "", queue = ""] = words;
    const scope = { link, gateway, name };
    if (verb === "RS+" && words.length !== 2 && words.length !== 4)
      this.violation(link, `processGatewaySubjectSub Parse Error: '${traceText(line)}'`);
    else if (verb === "RS-" && words.length !== 2 && words.length !== 3)
      this.violation(link, `processGatewaySubjectUnsub parse error: '${traceText(line)}'`);
    else if (gateway.spec === null)
      this.violation(link, `Received ${verb} from gateway on inbound connection`);
    else if (verb === "RS+") this.#interest.subscribe(scope, subject, queue);
    else if (verb === "RS-") this.#interest.unsubscribe(scope, subject, queue);
    else this.#interest.setWanted(scope, verb === "A+");
  }

  #accountCreated(account: Account): void {
    const engine = this.#engine;
    const { inbound, outbound } = engine.cluster.gateways;
    for (const link of outbound.values()) this.#interest.adopt(link, account);
    for (const link of inbound)
      engine.scheduler.jobs.add(account, announceAccount(engine, link, account));
  }
}

/** An authenticated peer may send messages before its INFO, as it may to nats-server. */
function isBeforeInfo({ state, gateway }: Link): boolean {
  return state === "awaitingInfo" && gateway?.spec === null;
}
