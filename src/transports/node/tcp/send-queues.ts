/**
 * Whether peers read for whom output waits. A kernel takes more only once a third of its buffer is free, which is more than a
 * megabyte: of who reads 50 KB a second one would hear nothing for longer than `write_deadline`. Linux lists what each
 * socket's peer has not acknowledged. The list is read as long as some socket has taken nothing for a second, piece by piece, so
 * that nobody waits for it. Other systems have no such list, and there a slow reader is known by what the kernel takes alone.
 */
import { createReadStream, readlinkSync } from "node:fs";
import { setTimeout, unref } from "../../timers.ts";
import { poolThreads } from "../threads.ts";

const LOOK_EVERY = 1000;
const LISTS = ["/proc/net/tcp", "/proc/net/tcp6"];
/** Of a line: the unacknowledged bytes in hexadecimal digits, and the inode. */
const LINE = /^ *\d+: \S+ \S+ \S+ (\w+):\S+ \S+ \S+ +\d+ +\d+ (\d+) /;

/** A socket that may hold output back. */
export interface SendQueue {
  /** Bytes that wait for the kernel. */
  readonly queued: number;
  /** Bytes that the kernel has taken in all. */
  readonly taken: number;
  /** The file descriptor; -1 without one, as of a closed socket. */
  readonly descriptor: number;
  /** The peer has read some of what the kernel holds. */
  acknowledged(): void;
}

interface Seen {
  taken: number;
  /** What the peer had not acknowledged, or -1. */
  left: number;
}

const hasLists = process.platform === "linux";
const watched = new Map<SendQueue, Seen>();

/** Output waits for this socket's kernel: its peer is watched until none does. */
export function watchSendQueue(queue: SendQueue): void {
  if (!hasLists || watched.has(queue)) return;
  watched.set(queue, { taken: queue.taken, left: -1 });
  if (watched.size === 1) lookSoon();
}

function lookSoon(): void {
  unref(setTimeout(() => void look(), LOOK_EVERY));
}

async function look(): Promise<void> {
  const silent = new Map<string, SendQueue>();
  for (const [queue, seen] of watched) {
    const { taken } = queue;
    if (queue.queued === 0 || queue.descriptor < 0) watched.delete(queue);
    else if (taken === seen.taken) silent.set(inodeOf(queue), queue);
    else watched.set(queue, { taken, left: -1 });
  }
  if (silent.size > 0 && poolThreads() > 0) for (const list of LISTS) await read(list, silent);
  if (watched.size > 0) lookSoon();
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
