/** What the route and gateway protocols share. Both link servers of one operator and carry many accounts. */
import { latin1Bytes } from "../bytes/ascii.ts";
import type { AcceptedUser } from "../contract/contract.ts";
import type { Link } from "../model/link/link.ts";
import type { Verb } from "../protocol/verbs.ts";
import { logFailure } from "../runtime/failure.ts";
import { traceOperation } from "../runtime/log/protocol-trace.ts";
import { refuse, send } from "../runtime/output/send.ts";
import { largestMessage } from "../runtime/output/server-limits.ts";
import { gotPong } from "../runtime/schedule/deadlines.ts";
import { BaseProtocol } from "./base-protocol.ts";
import type { LinksHost } from "./host.ts";

/** The errors about one account's message or interest. Their sender keeps the link open. */
const ACCOUNT_ERROR = /^'(?:Permissions Violation for Publish |Invalid Subscription')/;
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

  /** Only a wide maximum applies, because the peer has enforced its own `max_payload`. */
  checkSize(link: Link, size: number): boolean {
    if (size <= largestMessage(this.#engine)) return true;
    refuse(this.#engine, link, "maxPayload");
    return false;
  }

  /** HOT PATH. An exception costs only this message, because other accounts need the link. */
  accept(link: Link): void {
    try {
      this.take(link);
    } catch (error) {
      const { message } = this;
      this.#engine.router.reset();
      message.begin(message.owned);
      logFailure(this.#engine, link, "receive", error);
    }
  }

  /** Delivers the complete message in `this.message`. */
  protected abstract take(link: Link): void;

  /** Whether the peer's `-ERR` must close the link. */
  protected isFatal(link: Link, text: string): boolean {
    return link.state !== "active" || !ACCOUNT_ERROR.test(text);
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
