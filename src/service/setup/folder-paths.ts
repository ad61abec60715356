/**
 * Resolves relative paths in a service's configuration against its folder, not the working
 * directory.
 */
import { resolve } from "node:path";
import type { ConfigHost } from "../../config/index.ts";

/** Options that name files or folders. */
const PATHS: readonly string[] = [
  "certFile",
  "keyFile",
  "caFile",
  "credentials",
  "logFile",
  "pidFile",
  "portsFileDir",
  "storeDir",
  "dir",
];

/** The same value with its paths made absolute. */
export function withPathsBelow<T>(root: string, value: T): T {
  if (Array.isArray(value)) {
    return value.map((item: unknown) => withPathsBelow(root, item)) as T;
  }
  if (value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const members = Object.entries(value as object).map(([name, member]: [string, unknown]) => {
    const isPath = PATHS.includes(name) && typeof member === "string" && member !== "";
    return [name, isPath ? resolve(root, member) : withPathsBelow(root, member)];
  });
  return Object.fromEntries(members) as T;
}

/** A `ConfigHost` that resolves paths against the folder. */
export function hostBelow(root: string, host: ConfigHost): ConfigHost {
  return {
    ...host,
    readFile: (path) => host.readFile(resolve(root, path)),
    checkTls: (tls, isSound) => host.checkTls?.(withPathsBelow(root, tls), isSound) ?? [],
    makeDirectory: (path) => host.makeDirectory?.(resolve(root, path)) ?? null,
  };
}
