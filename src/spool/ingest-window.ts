/**
 * HOT PATH. Limits how far a sender runs ahead of the streams at its peer. A nats-server answers a
 * PING before its streams have stored the messages, and drops what exceeds their ingest queues.
 *
 * A probe waits in the same queue as the message before it, so its answer shows that the stream has
 * got so far. The sender does not know which stream takes a subject. It probes after messages that
 * are chosen at random, so each stream gets probes in proportion to its traffic.
 *
 * Amounts are in units: one per message and one per KiB. A stream queues about 100,000 by default.
 */
import type { Latin1, Millis } from "../core/index.ts";

/** Probes are between one and three times this far apart. */
const MIN_GAP = 256;
/** The most that is sent after an unanswered probe. */
const MAX_AHEAD = 32_768;
/** The limit once a PONG shows that the probe waits at the peer. Many senders may share a stream. */
const MAX_AHEAD_OF_QUEUED = 1024;
/** A full queue drops probes too, so an unanswered one is repeated. */
const RETRY_DELAY: Millis = 1000;
/** The repeats of one probe during which no probe is answered. */
const MAX_RETRIES = 30;

export interface ProbeLink {
  /** The peer has processed the link's output up to this position. */
  readonly confirmed: number;
  /** Returns the position after the probe. */
  sendProbe(id: number, subject: Latin1): number;
}

interface Probe {
  readonly subject: Latin1;
  /** The units that were sent before it. This is also its ID. */
  readonly sent: number;
  readonly position: number;
  /** The servers that have answered, by hop, each with its next hops. The peer itself is "". */
  readonly answers: Map<string, readonly string[]>;
  retryAt: Millis;
  retries: number;
}

export class IngestWindow {
  readonly #link: ProbeLink;
  readonly #random: () => number;
  /** The unanswered probes, oldest first. */
  readonly #probes: Probe[] = [];
  #sent = 0;
  #probeAt = MIN_GAP;

  constructor(link: ProbeLink, random: () => number) {
    this.#link = link;
    this.#random = random;
  }

  get isFull(): boolean {
    const oldest = this.#probes[0];
    if (oldest === undefined) return false;
    const isQueued = oldest.position <= this.#link.confirmed;
    return this.#sent - oldest.sent > (isQueued ? MAX_AHEAD_OF_QUEUED : MAX_AHEAD);
  }

  get isProbeDue(): boolean {
    return this.#sent >= this.#probeAt;
  }

  /** Records a message of `size` bytes. */
  sent(size: number): void {
    this.#sent += 1 + (size >> 10);
  }

  /** Sends a probe on the subject of the last message. */
  probe(subject: Latin1): void {
    const sent = this.#sent;
    this.#probeAt = sent + MIN_GAP + Math.floor(2 * MIN_GAP * this.#random());
    const position = this.#link.sendProbe(sent, subject);
    this.#probes.push({
      subject,
      sent,
      position,
      answers: new Map(),
      retryAt: Infinity,
      retries: 0,
    });
  }

  /** The server at `hop` has processed a probe, and has passed it on to the servers at `next`. */
  answered(id: number, hop: string, next: readonly string[]): void {
    const index = this.#probes.findIndex(({ sent }) => sent === id);
    const answers = this.#probes[index]?.answers;
    if (answers === undefined) return;
    // The latest answer counts, because a repeat takes another way after a server has failed.
    answers.set(hop, next);
    if (!isComplete(answers)) return;
    this.#probes.splice(index, 1);
    // The stream makes progress, so the other probes only wait further back in its queue.
    for (const probe of this.#probes) probe.retries = 0;
  }

  /** Repeats the probes that are late. Returns false if the peer has stopped answering. */
  retry(now: Millis): boolean {
    for (const probe of this.#probes) {
      if (probe.position > this.#link.confirmed) break;
      if (now >= probe.retryAt) {
        if (++probe.retries > MAX_RETRIES) return false;
        this.#link.sendProbe(probe.sent, probe.subject);
      } else if (probe.retryAt < Infinity) continue;
      probe.retryAt = now + RETRY_DELAY;
    }
    return true;
  }
}

/** Whether every server on a probe's way has answered. */
function isComplete(answers: Probe["answers"]): boolean {
  const hops = new Set([""]);
  for (const hop of hops) {
    const next = answers.get(hop);
    if (next === undefined) return false;
    for (const other of next) hops.add(other);
  }
  return true;
}
