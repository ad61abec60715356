/**
 * Enforces `max_unauthenticated_pending`: the memory that links take before they are accepted, for
 * large logins and for input buffered while authentication is pending.
 */
import { ByteWriter } from "../../bytes/byte-writer.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";
import { heapBytes } from "../../model/heap-bytes.ts";
import { isOpen, type Link, USUAL_KEPT, USUAL_LOGIN } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

/** One link may buffer 1/64 of the limit. */
const SHARES = 64;
/** Reading pauses for a link that has buffered more. */
const PAUSE_ABOVE = 4096;
/** Parsed, a long CONNECT takes this many times its length. */
const PARSED_FACTOR = 8;
/** An accepted link is not charged again for a handshake that leaves less than this. */
const SMALL_HANDSHAKE = 1024;

export class PreAuthMemory {
  /** Counts allocated memory, not payload, so many small chunks cannot exceed it. */
  readonly #budget: MemoryBudget<Link>;
  readonly #host: OutputHost;

  constructor(host: OutputHost) {
    this.#host = host;
    this.#budget = new MemoryBudget(
      () => host.options.maxUnauthenticatedPending,
      (account) => host.limits.report("max_unauthenticated_pending", account),
    );
  }

  /** Charges the certificates, cookies and HTTP headers of a handshake. May close a link. */
  chargeHandshake(link: Link, headerBytes = 0): void {
    const { login } = link;
    login.handshakeBytes = headerBytes + heapBytes([link.tls, login.cookies], true);
    if (!isOpen(link)) return;
    if (link.state !== "active") this.chargeLogin(link);
    // Without authentication, a client is accepted before its TLS handshake.
    else if (login.charge !== null && login.handshakeBytes > SMALL_HANDSHAKE)
      this.#host.limits.logins.enter(link);
  }

  /** Charges a larger login than usual. Above half of the limit, the largest login is closed. */
  chargeLogin(link: Link): void {
    const budget = this.#budget;
    const { longestLine, handshakeBytes } = link.login;
    const parsed = PARSED_FACTOR * Math.max(0, longestLine - USUAL_LOGIN);
    // Several short CONNECTs, and the user of the last one, may take more than one long CONNECT.
    const kept = link.hasConnect ? link.loginBytes - handshakeBytes - USUAL_KEPT : 0;
    const bytes = Math.max(parsed, kept) + Math.max(0, handshakeBytes - USUAL_LOGIN);
    budget.setCharge(link, bytes);
    if (bytes > 0 && budget.used > budget.limit / 2) this.#refuse(budget.largestHolder(link));
  }

  /** The login of an accepted link is charged to `max_connection_memory` instead. */
  releaseLogin(link: Link): void {
    this.#budget.setCharge(link, 0);
  }

  /** Keeps a copy of `input`, or closes a link that sends too much. */
  buffer(link: Link, input: Uint8Array): void {
    const buffered = (link.login.bufferedInput ??= new ByteWriter());
    if (!this.#append(buffered, input)) this.#refuse(link);
    // Reading goes on as long as possible, because only then is a disconnect noticed.
    else if (buffered.length > PAUSE_ABOVE) this.#host.outlet.pause(link.id);
  }

  /** Releases all that a link is charged for, and returns its buffered input. */
  release(link: Link): Uint8Array | null {
    this.releaseLogin(link);
    const buffered = link.login.bufferedInput;
    if (buffered === null) return null;
    link.login.bufferedInput = null;
    this.#budget.release(buffered.memory);
    return buffered.take();
  }

  #append(buffered: ByteWriter, input: Uint8Array): boolean {
    const budget = this.#budget;
    if (buffered.length + input.length > budget.limit / SHARES) return false;
    const before = buffered.memory;
    buffered.put(input);
    budget.charge(buffered.memory - before);
    return budget.fits();
  }

  #refuse(link: Link): void {
    this.#budget.report(link.account.name);
    this.#host.close(link, "Slow Consumer (Pending Bytes)", false);
  }
}
