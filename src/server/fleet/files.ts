/** What a device of a fleet reads from its machine, apart from its command queue. */
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import type { TlsOptions } from "../../config/index.ts";
import { isLoopback, parseAddress, plainAddress } from "../../core/index.ts";
import { isFolderName, nameOfFolder } from "../../storage/index.ts";
import { querySystem } from "../../platform/system-query.ts";

/** The name of the only device that has a queue in a directory, or null. */
export function soleDeviceIn(directory: string): string | null {
  const [folder, other] = querySystem(() => readdirSync(directory), []).filter(isFolderName);
  if (folder === undefined || other !== undefined) return null;
  const name = nameOfFolder(folder);
  return name === folder ? null : name;
}

/** When a remote's client certificate expires, in seconds since 1970, or 0. */
export function certificateExpiry(tls: TlsOptions | null): number {
  const file = tls?.certFile ?? tls?.certs[0]?.certFile;
  if (file === undefined) return 0;
  return querySystem(() => Date.parse(new X509Certificate(readFileSync(file)).validTo) / 1000, 0);
}

/** Whether a client's address belongs to this machine. A client in this process has none. */
export function isOwnAddress(host: string): boolean {
  if (isLoopback(host) || parseAddress(host) === null) return true;
  const own = Object.values(querySystem(networkInterfaces, {})).flat();
  return own.some((one) => one?.address === plainAddress(host));
}
