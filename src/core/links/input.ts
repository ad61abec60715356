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
    else if (waits || link.parse.isDeferred) {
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

/** A verb, a line end, and the PING that clients send along with CONNECT. */
const BESIDE_THE_LINE = 64;

/**
 * The most that a compressed block or message of a link may unpack to now, after `unpacked` bytes so far. Before
 * authentication that is a control line, and two in all: what is unpacked may be WebSocket frames, which never end a line.
 * 0: nothing before the transport's next `resume`.
 */
export function roomFor(engine: LinksHost, link: Link, unpacked: number): number {
  if (!isOpen(link) || link.state === "authenticating") return 0;
  // Only a WebSocket's own compression has messages for units; they follow the link's limit as it is now.
  if (link.state !== "awaitingConnect")
    return link.deflate && link.maxPayload > 0 ? link.maxPayload : Infinity;
  const line = engine.options.maxControlLine * link.kind.controlLines + BESIDE_THE_LINE;
  if (!link.kind.isServer && engine.authenticator.admitsWithoutConnect(link.connectionType))
    return Infinity;
  return Math.max(1, Math.min(line, 2 * line - unpacked));
}
