/** What a device of a fleet reads from files, apart from its command queue. */
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import type { TlsOptions } from "../../../config/index.ts";
import { isFolderName, nameOfFolder } from "../../../storage/index.ts";
import { querySystem } from "../system-query.ts";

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
