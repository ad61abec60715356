/**
 * HOT PATH (all benchmarks). Passes a link's input to the parser. Input is buffered instead while
 * authentication is pending or after the link has used up its time slice.
 */
import { isOpen, type Link } from "../model/link/link.ts";
import { failed } from "../runtime/failure.ts";
import type { DeferredInput } from "../runtime/schedule/deferred-input.ts";
import { parseChunk } from "../protocol/parser.ts";
import type { LinksHost } from "./host.ts";
import { connectLineOf, type WireKind } from "../model/link/kinds.ts";
import type { BaseProtocols, LinkProtocol } from "./protocols.ts";

interface InputHost extends LinksHost {
  readonly protocols: BaseProtocols;
}

export class Input {
  isStopped = false;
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

  /** `owned` means that the caller will not overwrite the chunk after the call. */
  feed(link: Link, chunk: Uint8Array, owned: boolean): void {
    if (!isOpen(link) || this.isStopped) return;
    link.lastByte = this.#engine.now;
    const waits = this.#deferredInput.has(link) || this.#deferredInput.mustDefer(link);
    const taken = waits || link.state === "authenticating" ? 0 : this.#parse(link, chunk, owned);
    if (taken === chunk.length || !isOpen(link)) return;
    const rest = chunk.subarray(taken);
    if (link.state === "authenticating") this.#engine.limits.preAuth.buffer(link, rest);
    else if (waits || link.parse.isDeferred) {
      this.#deferredInput.add(link, rest, owned);
      this.#engine.outlet.pause(link.id);
      // These bytes were already charged in their compressed form, so only check the limit.
      if (link.shutdown.transport === "unpacking" && !this.#deferredInput.chargeLastInput(link, 0))
        this.#engine.close(link, link.shutdown.disconnectReason);
    }
  }

  /** Parses the chunk with the link's protocol. Returns the number of bytes consumed. */
  #parse(link: Link, chunk: Uint8Array, owned: boolean): number {
    const engine = this.#engine;
    const { scheduler, output, router } = engine;
    // Input may open the link's send window, or show that the peer does not acknowledge.
    if (link.paced?.isHeld === true && !link.dirty) output.markDirty(link);
    if (engine.cluster.members.size > 0) scheduler.routeShare.inputBegins(link, engine.now);
    scheduler.current = link;
    router.incoming.begin(owned);
    let taken = chunk.length;
    try {
      taken =
        link.codec?.parse(chunk) ??
        parseChunk(protocolOf(engine.protocols, link), link, chunk, output.pool);
    } catch (error) {
      router.reset();
      failed(engine, link, "receive", error);
    }
    router.run.close();
    scheduler.current = null;
    return taken;
  }
}

/** Extra bytes allowed for the verb, the line end, and the PING that clients send with CONNECT. */
const LINE_OVERHEAD = 64;

/**
 * The maximum size to which the link's next compressed block or message may inflate, after
 * `unpacked` bytes so far. Before authentication that is one control line, and two in total,
 * because the output may be WebSocket frames that never end a line. 0 means that the transport must
 * wait for `resume`.
 */
export function roomFor(engine: LinksHost, link: Link, unpacked: number): number {
  if (!isOpen(link) || link.state === "authenticating") return 0;
  // Only WebSocket compression inflates whole messages, which the current `max_payload` limits.
  if (link.state !== "awaitingConnect")
    return link.deflate && link.maxPayload > 0 ? link.maxPayload : Infinity;
  const line =
    Math.max(engine.options.maxControlLine, connectLineOf(engine.options, link.kind)) +
    LINE_OVERHEAD;
  if (
    !link.kind.isServer &&
    link.codec === null &&
    engine.authenticator.admitsWithoutConnect(link.connectionType)
  )
    return Infinity;
  return Math.max(1, Math.min(line, 2 * line - unpacked));
}

export function protocolOf(protocols: BaseProtocols, link: Link): LinkProtocol {
  return protocols[link.kind.name as WireKind] as LinkProtocol;
}
