/**
 * Reads what the kernel knows about the output of sockets. Linux lists each socket's unacknowledged
 * bytes in `/proc/net/tcp`. That list is read asynchronously, at most once a second. Other systems
 * have no such list, so there only accepted writes count as progress.
 *
 * - The kernel accepts more output only when a third of its buffer is free, which can be over a
 *   megabyte. A peer that reads 50 KB/s would therefore look stalled, and hit `write_deadline`.
 * - A leaf link whose PONG is overdue asks for reports, to tell a dead line from a slow one.
 */
import { createReadStream, readlinkSync } from "node:fs";
import type { SendQueueReport } from "../../../core/index.ts";
import { performanceNow, setTimeout, unref } from "../../timers.ts";
import { poolThreads } from "../threads.ts";

const CHECK_INTERVAL = 1000;
/** TLS queues a second write until the next turn. That must not cause a read of the whole list. */
const MIN_QUEUED_TIME = 100;
const LISTS = ["/proc/net/tcp", "/proc/net/tcp6"];
/** Captures a line's unacknowledged bytes and retransmissions (in hexadecimal), and its inode. */
const LINE = /^ *\d+: \S+ \S+ \S+ (\w+):\S+ \S+ (\w+) +\d+ +\d+ (\d+) /;

/** A socket that may have queued output. */
export interface SendQueue {
  /** Bytes that wait for the kernel. */
  readonly queued: number;
  /** The total bytes that the kernel has accepted. */
  readonly taken: number;
  /** The file descriptor; -1 if there is none, for example after a close. */
  readonly descriptor: number;
  /** Called when the peer has read some of the kernel's buffer. */
  acknowledged(): void;
}

interface Seen {
  taken: number;
  /** The unacknowledged bytes at the last check; -1 if unknown. */
  left: number;
  readonly since: number;
}

const hasLists = process.platform === "linux";
const watched = new Map<SendQueue, Seen>();

/** The sockets whose report is wanted, and the last report of each. */
const asked = new Set<SendQueue>();
const reports = new WeakMap<SendQueue, SendQueueReport>();
let isChecking = false;

/** Watches a socket's peer until the socket has no queued output. */
export function watchSendQueue(queue: SendQueue): void {
  if (!hasLists || watched.has(queue)) return;
  watched.set(queue, { taken: queue.taken, left: -1, since: performanceNow() });
  checkSoon();
}

/** Returns the last report on a socket, and asks for a new one. */
export function reportOn(queue: SendQueue): SendQueueReport | null {
  if (!hasLists) return null;
  asked.add(queue);
  checkSoon();
  return reports.get(queue) ?? null;
}

function checkSoon(): void {
  if (!isChecking) unref(setTimeout(() => void check(), CHECK_INTERVAL));
  isChecking = true;
}

/** A socket, and what the kernel had accepted before the list was read. */
type Wanted = ReadonlyMap<string, { readonly queue: SendQueue; readonly taken: number }>;

async function check(): Promise<void> {
  for (const [queue, seen] of watched) {
    const { taken } = queue;
    if (queue.queued === 0 || queue.descriptor < 0) watched.delete(queue);
    else if (taken !== seen.taken) watched.set(queue, { ...seen, taken, left: -1 });
    else if (performanceNow() - seen.since >= MIN_QUEUED_TIME) asked.add(queue);
  }
  const wanted = new Map(
    [...asked].map((queue) => [inodeOf(queue), { queue, taken: queue.taken }]),
  );
  asked.clear();
  if (wanted.size > 0 && poolThreads() > 0) for (const list of LISTS) await read(list, wanted);
  isChecking = false;
  if (watched.size + asked.size > 0) checkSoon();
}

function inodeOf({ descriptor }: SendQueue): string {
  try {
    return /\d+/.exec(readlinkSync(`/proc/self/fd/${descriptor}`))?.[0] ?? "";
  } catch {
    return "";
  }
}

async function read(list: string, wanted: Wanted): Promise<void> {
  let rest = "";
  try {
    for await (const piece of createReadStream(list, "latin1")) {
      const lines = (rest + String(piece)).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const [, hex = "", retries = "", inode] = LINE.exec(line) ?? [];
        const found = inode === undefined ? undefined : wanted.get(inode);
        if (found === undefined) continue;
        const left = Number.parseInt(hex, 16);
        const isRetrying = Number.parseInt(retries, 16) > 0;
        const isDelivered = left === 0 && found.queue.queued === 0;
        reports.set(found.queue, { acknowledged: found.taken - left, isRetrying, isDelivered });
        compare(found.queue, left);
      }
    }
  } catch {
    // A container may hide the list.
  }
}

function compare(queue: SendQueue, left: number): void {
  const seen = watched.get(queue);
  if (seen === undefined || queue.taken !== seen.taken) return;
  if (left < seen.left) queue.acknowledged();
  seen.left = left;
}
