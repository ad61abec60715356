/** What links sent before their verdict: kept, bounded per link and for all together. */
import { ByteAccumulator } from "../../bytes/byte-accumulator.ts";
import { heapBytes } from "../../model/heap-bytes.ts";
import { isOpen, type Link, USUAL_KEPT, USUAL_LOGIN } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

/** One link may hold this part of what all of them may. */
const SHARES = 64;

/** A link that holds more is not read any further. */
const READ_ON_BELOW = 4096;

/** Each byte of a long CONNECT takes so many while it waits, parsed. */
const PARSED_TIMES = 8;

/** A link that is in already is not weighed again for a handshake that leaves less. */
const SMALL_HANDSHAKE = 1024;

export class HeldInput {
  /** Memory, not payload: small pieces cost no more than large ones. */
  #total = 0;
  readonly #logins = new Map<Link, number>();
  readonly #host: OutputHost;

  constructor(host: OutputHost) {
    this.#host = host;
  }

  /** A link begins to wait. */
  begin(link: Link): void {
    link.enter("wait");
    this.#weigh(link);
  }

  /** A link is let in: its login counts here no more. */
  accept(link: Link): void {
    link.enter("accept");
    this.#forget(link);
  }

  /** A handshake is done: the link keeps the peer's certificates, its cookies, and other HTTP headers of this weight. */
  shookHands(link: Link, headerBytes = 0): void {
    link.handshakeBytes = headerBytes + heapBytes([link.tls, link.cookies], true);
    if (!isOpen(link)) return;
    if (link.state !== "active") this.#weigh(link);
    // Where nobody has to log in, it was in before its handshake.
    else if (link.weighedLogin !== null && link.handshakeBytes > SMALL_HANDSHAKE)
      this.#host.output.loginMemory.enter(link);
  }

  /** Long logins may take half of the room; beyond, the longest goes. */
  #weigh(link: Link): void {
    this.#forget(link);
    const said = PARSED_TIMES * Math.max(0, link.saidBytes - USUAL_LOGIN);
    // What a long CONNECT leaves is in `said`; several short ones, and the user of the last, may leave more.
    const kept = link.connected ? link.loginBytes - link.handshakeBytes - USUAL_KEPT : 0;
    const bytes = Math.max(said, kept) + Math.max(0, link.handshakeBytes - USUAL_LOGIN);
    if (bytes === 0) return;
    this.#logins.set(link, bytes);
    this.#total += bytes;
    if (this.#total <= this.#host.options.maxUnauthenticatedPending / 2) return;
    let [longest, most] = [link, bytes];
    for (const [other, weight] of this.#logins)
      if (weight > most) [longest, most] = [other, weight];
    this.#refuse(longest);
  }

  #forget(link: Link): void {
    this.#total -= this.#logins.get(link) ?? 0;
    this.#logins.delete(link);
  }

  /** Keeps a copy of `rest`, or ends a link that sends too much. */
  hold(link: Link, rest: Uint8Array): void {
    if (!this.#keep(link, rest)) this.#refuse(link);
    // As long as a link is read, we notice when its peer leaves.
    else if ((link.held?.length ?? 0) > READ_ON_BELOW) this.#host.outlet.pause(link.id);
  }

  #refuse(link: Link): void {
    this.#host.output.limitReports.tell("max_unauthenticated_pending", link.account.name);
    this.#host.close(link, "Slow Consumer (Pending Bytes)", false);
  }

  #keep(link: Link, rest: Uint8Array): boolean {
    const most = this.#host.options.maxUnauthenticatedPending;
    const held = (link.held ??= new ByteAccumulator());
    if (held.length + rest.length > most / SHARES) return false;
    const before = held.memory;
    held.add(rest);
    this.#total += held.memory - before;
    return this.#total <= most;
  }

  /** Hands over what was kept and forgets it. */
  release(link: Link): Uint8Array | null {
    this.#forget(link);
    const { held } = link;
    if (held === null) return null;
    link.held = null;
    this.#total -= held.memory;
    return held.take();
  }
}
