/**
 * Describes how `--healthcheck` reaches a server. An image's health check cannot know the server's
 * command line, so a server writes this description to the file that `FROND_HEALTH_FILE` names.
 */
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Options } from "../../config/index.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { certFilesOf, monitoringUrl } from "../own-address.ts";

export interface HealthTarget {
  /** Null without a fixed monitoring port. */
  readonly monitor: string | null;
  readonly certFiles: readonly string[];
  readonly host: string;
  readonly port: number;
  /** False if the server waits for a TLS handshake or a PROXY header before it sends `INFO`. */
  readonly greets: boolean;
}

export function healthTarget(options: Options): HealthTarget {
  const { host, port, tls, proxyProtocol } = options;
  const greets = !proxyProtocol && tls?.handshakeFirst.enabled !== true;
  // The check may run in another directory than the server.
  const certFiles = certFilesOf(options).map((file) => resolve(file));
  return { monitor: monitoringUrl(options), certFiles, host, port, greets };
}

const healthFile = (): string => process.env["FROND_HEALTH_FILE"] ?? "";

export function writeHealthFile(options: Options): void {
  const path = healthFile();
  if (path !== "")
    writeAtomicallySync(path, JSON.stringify(healthTarget(options)), {
      mode: 0o644,
      syncs: "nothing",
    });
}

export function readHealthFile(): HealthTarget | null {
  const path = healthFile();
  return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as HealthTarget) : null;
}
