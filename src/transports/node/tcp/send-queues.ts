/**
 * Detects slow but steady readers, so that they do not hit `write_deadline`.
 *
 * The kernel accepts more output only when a third of its buffer is free, which can be over a
 * megabyte. A peer that reads 50 KB/s would therefore look stalled. Linux lists each socket's
 * unacknowledged bytes in `/proc/net/tcp`. That list is read asynchronously while any socket has
 * accepted nothing for a second. Other systems have no such list, so there only accepted writes
 * count as progress.
 */
import { createReadStream, readlinkSync } from "node:fs";
import { setTimeout, unref } from "../../timers.ts";
import { poolThreads } from "../threads.ts";

const CHECK_INTERVAL = 1000;
const LISTS = ["/proc/net/tcp", "/proc/net/tcp6"];
/** Captures a line's unacknowledged bytes (in hexadecimal) and its inode. */
const LINE = /^ *\d+: \S+ \S+ \S+ (\w+):\S+ \S+ \S+ +\d+ +\d+ (\d+) /;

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
}

const hasLists = process.platform === "linux";
const watched = new Map<SendQueue, Seen>();

/** Watches a socket's peer until the socket has no queued output. */
export function watchSendQueue(queue: SendQueue): void {
  if (!hasLists || watched.has(queue)) return;
  watched.set(queue, { taken: queue.taken, left: -1 });
  if (watched.size === 1) checkSoon();
}

function checkSoon(): void {
  unref(setTimeout(() => void check(), CHECK_INTERVAL));
}

async function check(): Promise<void> {
  const silent = new Map<string, SendQueue>();
  for (const [queue, seen] of watched) {
    const { taken } = queue;
    if (queue.queued === 0 || queue.descriptor < 0) watched.delete(queue);
    else if (taken === seen.taken) silent.set(inodeOf(queue), queue);
    else watched.set(queue, { taken, left: -1 });
  }
  if (silent.size > 0 && poolThreads() > 0) for (const list of LISTS) await read(list, silent);
  if (watched.size > 0) checkSoon();
}

function inodeOf({ descriptor }: SendQueue): string {
  try {
    return /\d+/.exec(readlinkSync(`/proc/self/fd/${descriptor}`))?.[0] ?? "";
  } catch {
    return "";
  }
}

async function read(list: string, silent: ReadonlyMap<string, SendQueue>): Promise<void> {
  let rest = "";
  try {
    for await (const piece of createReadStream(list, "latin1")) {
      const lines = (rest + String(piece)).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const [, left = "", inode = ""] = LINE.exec(line) ?? [];
        const queue = silent.get(inode);
        if (queue !== undefined) compare(queue, Number.parseInt(left, 16));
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
