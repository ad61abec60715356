/** The output side that all links share: buffers, backpressure and the list of links to flush. */
import { BufferPool } from "../../bytes/buffer-pool.ts";
import type { LinkId, Millis } from "../../contract/contract.ts";
import { Counters } from "../../model/counters.ts";
import type { Link } from "../../model/link/link.ts";
import type { Batch } from "../../model/flow/outbox.ts";
import { Announcer } from "./interest-announcer.ts";
import { HeldPongs } from "./held-pongs.ts";
import type { OutputHost, SharedOutput } from "../host.ts";
import { send } from "./send.ts";
import { Stalls } from "./backpressure.ts";

/** Fits a read chunk of 256 KiB with the sids that are added to it. */
const POOL_BUFFER = 384 * 1024;

export class Output implements SharedOutput {
  readonly pool: BufferPool;
  readonly counters = new Counters();
  readonly announcer: Announcer;
  readonly heldPongs: HeldPongs;
  readonly stalls: Stalls;
  readonly dirtyLinks: Link[] = [];
  readonly batches: Batch[] = [];
  lameDuck = false;
  #linkId = 0;
  #subId = 0;

  constructor(host: OutputHost) {
    const timer = host.scheduler.timers.create("buffer pool", () => this.pool.releaseSurplus());
    const trimLater = (delay: Millis): void => timer.set(host.now + delay);
    this.pool = new BufferPool(POOL_BUFFER, (length) => host.world.allocate(length), trimLater);
    this.announcer = new Announcer(host);
    this.heldPongs = new HeldPongs(host);
    this.stalls = new Stalls(host);
  }

  nextLinkId(): LinkId {
    return ++this.#linkId;
  }

  nextSubId(): number {
    return ++this.#subId;
  }

  /** Marks the link to be flushed at the end of the current call. */
  markDirty(link: Link): void {
    link.dirty = true;
    this.dirtyLinks.push(link);
  }

  send(link: Link, text: string): void {
    send({ output: this }, link, text);
  }

  openBatch(batch: Batch): void {
    this.batches.push(batch);
  }
}
