/**
 * The handshake of a leaf link, from both sides:
 *
 *     accepting                                soliciting
 *     INFO #1 {nonce, leafnode_urls …}   ->
 *     [                                  <-    INFO {compression}        S2 from here on
 *     INFO #1' (the same, in S2)         ->  ]
 *                                        <-    CONNECT {…}
 *     INFO #2 {connect_info, import …}   ->
 *     LS+ …                              <->   LS+ …
 *
 * The two sides are in `leaf-acceptor.ts` and `leaf-solicitor.ts`.
 */
import type { AuthVerdict } from "../../contract/contract.ts";
import type { LinksHost } from "../host.ts";
import { readFields } from "../peer-fields.ts";
import { INFO } from "../../protocol/connect.ts";
import { levelForRtt, S2_MODES } from "./compression.ts";
import { LeafAcceptor } from "./acceptor.ts";
import { endHandshake } from "./handshake-common.ts";
import { LeafSolicitor } from "./solicitor.ts";
import type { Link } from "../../model/link/link.ts";
import type { RemoteSpec } from "../../contract/remote-spec.ts";
import { flushNow } from "../../runtime/output/flush.ts";
import { describeInfo } from "../../runtime/log/peer-text.ts";
import { traceOperation } from "../../runtime/log/protocol-trace.ts";

export class LeafHandshake {
  readonly #engine: LinksHost;
  readonly #acceptor: LeafAcceptor;
  readonly #solicitor: LeafSolicitor;

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.#acceptor = new LeafAcceptor(engine);
    this.#solicitor = new LeafSolicitor(engine);
  }

  /** A leaf dialled us. */
  opened(link: Link): void {
    this.#acceptor.opened(link);
  }

  /** Leaves that dialled this server hear where else they may connect. */
  tellUrls(): void {
    for (const link of this.#engine.links.values())
      if (link.leaf?.registered === true && !link.leaf.solicited) this.#acceptor.tellUrls(link);
  }

  awaitsNegotiation(link: Link): boolean {
    return this.#acceptor.awaitsNegotiation(link);
  }

  connect(link: Link, json: string): void {
    this.#acceptor.connect(link, json);
  }

  decided(link: Link, verdict: AuthVerdict): void {
    this.#acceptor.decided(link, verdict);
  }

  /** We dialled a hub. */
  dialled(link: Link, remote: RemoteSpec): void {
    this.#solicitor.dialled(link, remote);
  }

  tlsDone(link: Link): void {
    this.#solicitor.tlsDone(link);
  }

  info(link: Link, json: string): void {
    const engine = this.#engine;
    const fields = readFields(engine, link, json, INFO);
    if (engine.options.trace) traceOperation(engine, link, "<<-", describeInfo(fields));
    if (typeof fields === "string") endHandshake(engine, link, fields);
    else if (link.leaf?.solicited === true) this.#solicitor.info(link, fields);
    else this.#acceptor.info(link, fields);
  }

  /** A PONG came: with `s2_auto`, another RTT may call for another level. */
  rttChanged(link: Link): void {
    const engine = this.#engine;
    const leaf = link.leaf;
    if (leaf === null || !S2_MODES.includes(leaf.compression)) return;
    const own = leaf.remote?.compression ?? engine.options.leaf.compression;
    if (own !== "s2_auto") return;
    const thresholds = leaf.remote?.rttThresholds ?? engine.options.leaf.rttThresholds;
    const mode = levelForRtt(link.rtt, thresholds);
    if (mode === leaf.compression) return;
    leaf.compression = mode;
    flushNow(engine, link);
    engine.outlet.compress(link.id, "write", mode);
  }
}
