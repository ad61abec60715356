/**
 * HOT PATH (all rows). What peers send, on its way to the parser: at once, once it is known who they are, or when their
 * turn comes again.
 */
import { isOpen, type Link } from "../model/link/link.ts";
import { failed } from "../runtime/failure.ts";
import type { DeferredInput } from "../runtime/schedule/deferred-input.ts";
import { parseChunk } from "../protocol/parser.ts";
import { hasRoomForLast } from "../registry/close.ts";
import type { LinksHost } from "./host.ts";
import { protocolOf, type Protocols } from "./protocols.ts";

interface InputHost extends LinksHost {
  readonly protocols: Protocols;
}

export class Input {
  readonly #engine: InputHost;
  readonly #turns: DeferredInput;

  constructor(engine: InputHost) {
    this.#engine = engine;
    this.#turns = engine.output.deferredInput;
  }

  /** Somebody waits for a turn. */
  get isBehind(): boolean {
    return !this.#turns.isEmpty;
  }

  isWaiting(link: Link): boolean {
    return this.#turns.has(link);
  }

  /** Whose turn it is, with what it sent. */
  next(): [Link, Uint8Array] | null {
    return this.#turns.next();
  }

  forget(link: Link): void {
    this.#engine.output.heldInput.release(link);
    this.#turns.closed(link);
  }

  /** With `owned`, the chunk's bytes stay as they are after the call. */
  feed(link: Link, chunk: Uint8Array, owned: boolean): void {
    if (!isOpen(link)) return;
    link.lastByte = this.#engine.now;
    const waits = this.isWaiting(link) || this.#turns.putsBy(link);
    const taken = waits || link.state === "authenticating" ? 0 : this.#parse(link, chunk, owned);
    if (taken === chunk.length || !isOpen(link)) return;
    const rest = chunk.subarray(taken);
    if (link.state === "authenticating") this.#engine.output.heldInput.hold(link, rest);
    else if (waits || link.parse.rests) {
      this.#turns.add(link, rest, owned);
      this.#engine.outlet.pause(link.id);
      // It was counted while it was packed.
      if (link.hasPacked && !hasRoomForLast(this.#engine, link, 0))
        this.#engine.close(link, link.gone ?? "Read Error");
    }
  }

  /** Its protocol takes each unit. Returns how many bytes were taken. */
  #parse(link: Link, chunk: Uint8Array, owned: boolean): number {
    const engine = this.#engine;
    const { output, router } = engine;
    // What was received may open the link's window, or show that it tells nothing.
    if (link.paced?.isHeld === true && !link.dirty) output.markDirty(link);
    output.current = link;
    router.incoming.begin(owned);
    let taken = chunk.length;
    try {
      taken = parseChunk(protocolOf(engine.protocols, link), link, chunk, output.pool);
    } catch (error) {
      router.reset();
      failed(engine, link, "receive", error);
    }
    router.run.close();
    output.current = null;
    return taken;
  }
}
