/** What the route and gateway protocols share. Both link servers of one operator and carry many accounts. */
import { latin1Bytes } from "../bytes/ascii.ts";
import type { AcceptedUser } from "../contract/contract.ts";
import type { Link } from "../model/link/link.ts";
import type { Verb } from "../protocol/verbs.ts";
import { traceOperation } from "../runtime/log/protocol-trace.ts";
import { refuse, send } from "../runtime/output/send.ts";
import { gotPong } from "../runtime/schedule/deadlines.ts";
import { BaseProtocol } from "./base-protocol.ts";
import type { LinksHost } from "./host.ts";

/** The largest `max_payload` that a peer can have, plus room for the headers that it adds. */
const MAX_PAYLOAD = 65 * 1024 * 1024;
const UPPER_C = 67;
const LOWER_C = 99;

export abstract class TrustedProtocol extends BaseProtocol {
  /** Matches nothing. Each link gets its own, `RMSG <account> `, with its first message. */
  readonly fastVerb = latin1Bytes("R\n");
  readonly #engine: LinksHost;

  constructor(engine: LinksHost) {
    super(engine);
    this.#engine = engine;
  }

  tlsEstablished(): void {
    // The driver completes the TLS handshake before it opens the link.
  }

  userChanged(link: Link, user: AcceptedUser): void {
    link.user = user;
  }

  mayComeFirst(link: Link, firstByte: number): boolean {
    if (link.state !== "awaitingConnect" || firstByte === UPPER_C || firstByte === LOWER_C)
      return true;
    return this.refuseFirst(link);
  }

  /** Only a fixed maximum applies, because the peer has enforced its own `max_payload`. */
  checkSize(link: Link, size: number): boolean {
    if (size <= MAX_PAYLOAD) return true;
    refuse(this.#engine, link, "maxPayload");
    return false;
  }

  bare(link: Link, verb: Verb): void {
    const engine = this.#engine;
    if (engine.options.trace) traceOperation(engine, link, "<<-", verb);
    if (verb === "PONG") gotPong(engine, link);
    if (verb !== "PING") return;
    link.lastActivity = engine.now;
    send(engine, link, "PONG\r\n");
    if (engine.options.trace) traceOperation(engine, link, "->>", "PONG");
  }
}
