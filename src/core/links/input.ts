/**
 * HOT PATH (all rows). What peers send, on its way to the parser: at once, once it is known who they are, or when their
 * turn comes again.
 */
import { isOpen, type Link } from "../model/link/link.ts";
import { failed } from "../runtime/failure.ts";
import type { DeferredInput } from "../runtime/schedule/deferred-input.ts";
import { parseChunk } from "../protocol/parser.ts";
import type { LinksHost } from "./host.ts";
import { protocolOf, type Protocols } from "./protocols.ts";

interface InputHost extends LinksHost {
  readonly protocols: Protocols;
}

export class Input {
  readonly #engine: InputHost;
  readonly #deferredInput: DeferredInput;

  constructor(engine: InputHost) {
    this.#engine = engine;
    this.#deferredInput = engine.scheduler.deferredInput;
  }

  forget(link: Link): void {
    this.#engine.limits.preAuth.release(link);
    this.#deferredInput.closed(link);
  }

  /** With `owned`, the chunk's bytes stay as they are after the call. */
  feed(link: Link, chunk: Uint8Array, owned: boolean): void {
    if (!isOpen(link)) return;
    link.lastByte = this.#engine.now;
    const waits = this.#deferredInput.has(link) || this.#deferredInput.mustDefer(link);
    const taken = waits || link.state === "authenticating" ? 0 : this.#parse(link, chunk, owned);
    if (taken === chunk.length || !isOpen(link)) return;
    const rest = chunk.subarray(taken);
    if (link.state === "authenticating") this.#engine.limits.preAuth.buffer(link, rest);
    else if (waits || link.parse.rests) {
      this.#deferredInput.add(link, rest, owned);
      this.#engine.outlet.pause(link.id);
      // It was counted while it was packed.
      if (link.shutdown.transport === "unpacking" && !this.#deferredInput.chargeLastInput(link, 0))
        this.#engine.close(link, link.shutdown.disconnectReason);
    }
  }

  /** Its protocol takes each unit. Returns how many bytes were taken. */
  #parse(link: Link, chunk: Uint8Array, owned: boolean): number {
    const engine = this.#engine;
    const { scheduler, output, router } = engine;
    // What was received may open the link's window, or show that it tells nothing.
    if (link.paced?.isHeld === true && !link.dirty) output.markDirty(link);
    scheduler.current = link;
    router.incoming.begin(owned);
    let taken = chunk.length;
    try {
      taken = parseChunk(protocolOf(engine.protocols, link), link, chunk, output.pool);
    } catch (error) {
      router.reset();
      failed(engine, link, "receive", error);
    }
    router.run.close();
    scheduler.current = null;
    return taken;
  }
}
