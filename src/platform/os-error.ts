/**
 * Formats system errors as nats-server prints them: in Go's words, without Node's codes and quotes.
 */
import { messageOf } from "../core/index.ts";
import { joinHostPort } from "../transports/address-format.ts";
import { isError } from "../core/bytes/error-text.ts";

/** The errors for which libuv's text differs from the system's. */
const TEXTS: Readonly<Record<string, string>> = {
  EISDIR: "is a directory",
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "cannot assign requested address",
  EACCES: "permission denied",
  ECONNREFUSED: "connection refused",
  ESRCH: "no such process",
  EPERM: "operation not permitted",
  ENOSPC: "no space left on device",
  EROFS: "read-only file system",
  ETIMEDOUT: "connection timed out",
  EMFILE: "too many open files",
};

/** The reason alone: `no such file or directory`. */
export function osErrorText(error: unknown): string {
  if (!isError(error)) return String(error);
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  // Node writes `ENOENT: no such file or directory, open 'x'`.
  const said = /^[A-Z0-9]+: (.*?), \w+/.exec(error.message)?.[1];
  return TEXTS[code] ?? said ?? error.message;
}

/** The reason with its operation: `open x: no such file or directory`. */
export function fileErrorText(operation: string, path: string, error: unknown): string {
  return `${operation} ${path}: ${osErrorText(error)}`;
}

/** The text for a failed listen. Newer versions of Node report the system call as `bind`. */
export function listenErrorText(host: string, port: number, error: unknown): string {
  if (port > 65_535) return `listen tcp: address ${port}: invalid port`;
  const { syscall } = error as NodeJS.ErrnoException;
  if (syscall === "getaddrinfo") return `listen tcp: lookup ${host}: no such host`;
  if (syscall !== "listen" && syscall !== "bind") return messageOf(error);
  return `listen tcp ${joinHostPort(host, port)}: bind: ${osErrorText(error)}`;
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return isError(error) && "code" in error && codes.includes(String(error.code));
}
