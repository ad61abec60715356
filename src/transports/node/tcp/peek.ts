/**
 * Reads the first bytes of a wire that has not started, and puts them back. This detects TLS or a
 * PROXY header before a protocol is chosen.
 */
import { readSync } from "node:fs";
import { ByteWriter } from "../../../core/bytes/byte-writer.ts";
import { RUNTIME } from "../runtime.ts";
import type { SocketWire } from "./socket-wire.ts";
import { startTimeout, type Timeout } from "../../timers.ts";

/** The length of the longest PROXY header, which is the most that any caller needs. */
const MAX_PEEK_BYTES = 16 + 0xffff;

/** The result of a peek. The first `skip` bytes are consumed and the rest is put back. */
export interface PeekResult<T> {
  readonly answer: T;
  readonly skip: number;
  /** Delays the result, without a timeout. The peek reads on, and so notices the end of the stream. */
  readonly wait?: Wait | undefined;
}

/** Calls `then` later. Returns the function that cancels the call. */
export type Wait = (then: () => void) => () => void;

/**
 * Calls `decide` with all bytes received so far until it returns a result. The bytes from index
 * `fresh` on are new. Resolves with the answer, with `"timeout"`, or with `"closed"` if the stream
 * ended or grew too long.
 */
export function peek<T>(
  wire: SocketWire,
  timeout: Timeout,
  decide: (bytes: Uint8Array, fresh: number) => PeekResult<T> | null,
): Promise<T | "timeout" | "closed"> {
  const socket = wire.lend();
  return new Promise((resolve) => {
    const seen = new ByteWriter();
    let isDecided = false;
    const finish = (answer: T | "timeout" | "closed", skip: number): void => {
      cancel();
      socket.removeListener("readable", onReadable);
      socket.removeListener("end", onClosed);
      socket.removeListener("close", onClosed);
      if (seen.length > skip && !socket.destroyed && !socket.readableEnded) {
        socket.unshift(seen.written().subarray(skip));
      }
      wire.giveBack(socket);
      resolve(answer);
    };
    const onClosed = (): void => finish("closed", 0);
    const onReadable = (): void => {
      const read = socket.read() as Buffer | null;
      if (read === null) return;
      if (wire.isEnding) return finish("closed", 0);
      seen.put(read);
      const result = isDecided ? null : decide(seen.written(), seen.length - read.length);
      if (result?.wait !== undefined) {
        isDecided = true;
        cancel();
        cancel = result.wait(() => finish(result.answer, result.skip));
      } else if (result !== null) finish(result.answer, result.skip);
      else if (seen.length > MAX_PEEK_BYTES) finish("closed", 0);
    };
    let cancel = startTimeout(timeout, () => finish("timeout", 0));
    socket.on("readable", onReadable);
    socket.on("end", onClosed);
    socket.on("close", onClosed);
  });
}

/**
 * Whether the peer of a newly accepted wire has closed it without sending anything. It asks the kernel
 * at once, and returns false on a platform that cannot tell.
 */
export function isAbandoned(wire: SocketWire): boolean {
  if (RUNTIME !== "Node") return false;
  const first = Buffer.alloc(1);
  try {
    if (readSync(wire.descriptor, first) === 0) return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ECONNRESET";
  }
  const socket = wire.lend();
  socket.unshift(first);
  wire.giveBack(socket);
  return false;
}
