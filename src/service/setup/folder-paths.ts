/**
 * Resolves relative paths in a service's configuration against its folder, not the working
 * directory.
 */
import { resolve } from "node:path";
import type { ConfigHost } from "../../config/index.ts";
import { mapPaths } from "../../config/path-options.ts";
import { block, type Schema } from "../../config/tables/rows.ts";
import { TLS } from "../../config/tables/tls.ts";

/** The same block with its paths made absolute. */
export const withPathsBelow = <T>(root: string, schema: Schema<T>, value: T): T =>
  mapPaths(block(schema), value, ({ path }) => resolve(root, path));

/** A `ConfigHost` that resolves paths against the folder. */
export function hostBelow(root: string, host: ConfigHost): ConfigHost {
  return {
    ...host,
    readFile: (path) => host.readFile(resolve(root, path)),
    checkTls: (tls, isSound) => host.checkTls?.(withPathsBelow(root, TLS, tls), isSound) ?? [],
    makeDirectory: (path) => host.makeDirectory?.(resolve(root, path)) ?? null,
  };
}
