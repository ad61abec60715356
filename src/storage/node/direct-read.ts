/** Compares a file in the page cache with what its device holds. */
import * as fs from "node:fs";
import { codeOf, withDescriptor } from "./open-files.ts";

const CHUNK_BYTES = 1024 * 1024;
/** A direct read takes whole blocks. */
const BLOCK_BYTES = 64 * 1024;

/** The file system has no direct reads. One in user space or on a network may say so in any of these ways. */
const isUnsupported = (error: unknown): boolean =>
  ["EINVAL", "ENOTSUP", "ENOSYS"].some((code) => code === codeOf(error));

/**
 * Whether the two differ. A direct read first writes the file's dirty pages, so only pages that a
 * failed sync has marked as clean can differ. Linux alone has such reads, and alone keeps such pages.
 */
export function differsFromDevice(path: string, size: number, read: CachedRead): boolean {
  if (!("O_DIRECT" in fs.constants)) return false;
  const length = Math.min(CHUNK_BYTES, Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES);
  // A resizable buffer starts at a page boundary, which a direct read needs, and can be freed at once.
  const memory = new ArrayBuffer(2 * length, { maxByteLength: 2 * length });
  const [stored, cached] = [
    new Uint8Array(memory, 0, length),
    new Uint8Array(memory, length, length),
  ];
  let fd = -1;
  try {
    fd = withDescriptor(() => fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT));
    for (let at = 0; at < size; at += length) {
      const count = read(at, cached);
      if (count >= 0 && !hasSame(fd, at, stored, cached.subarray(0, count))) return true;
    }
    return false;
  } catch (error) {
    if (isUnsupported(error)) return false;
    throw error;
  } finally {
    if (fd >= 0) fs.closeSync(fd);
    memory.resize(0);
  }
}

/** Returns the number of bytes, or -1 if the range cannot be read. */
type CachedRead = (position: number, into: Uint8Array) => number;

function hasSame(fd: number, position: number, into: Uint8Array, cached: Uint8Array): boolean {
  try {
    const count = fs.readSync(fd, into, 0, into.length, position);
    return Buffer.compare(into.subarray(0, count), cached) === 0;
  } catch (error) {
    if (isUnsupported(error)) throw error;
    // The device has failed to write or to read what the cache has.
    return false;
  }
}
