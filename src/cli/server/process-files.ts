/** Writes the PID file and the ports file, through which other programs find this process. */
import { closeSync, constants, unlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileErrorText } from "../../platform/os-error.ts";
import { openKeepingOwner } from "../../storage/node/ownership.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";

/** Writes the PID file, which is never removed, as in nats-server. Errors are fit to print. */
export function writePidFile(path: string): void {
  const { O_CREAT, O_TRUNC, O_WRONLY } = constants;
  explained("open", path, () => {
    const fd = openKeepingOwner(path, O_CREAT | O_TRUNC | O_WRONLY, 0o600);
    try {
      writeFileSync(fd, String(process.pid));
    } finally {
      closeSync(fd);
    }
  });
}

/** `<directory>/<program>_<pid>.ports`. */
export function portsFilePath(directory: string): string {
  const program = basename(process.argv[1] ?? "frond-server").replace(/\.[cm]?[jt]s$/, "");
  return join(directory, `${program}_${process.pid}.ports`);
}

/** URLs by kind of listener. */
export interface Ports {
  readonly nats: readonly string[];
  readonly monitoring: readonly string[];
  readonly cluster: readonly string[];
  readonly websocket: readonly string[];
  readonly leafnodes: readonly string[];
}

/**
 * Writes the URLs of the open listeners atomically. Throws an error whose message is fit to print.
 */
export function writePortsFile(path: string, ports: Ports): void {
  const { nats, monitoring, cluster, websocket, leafnodes } = ports;
  const kinds = Object.entries({ nats, monitoring, cluster, websocket, leafnodes });
  const open = Object.fromEntries(kinds.filter(([, urls]) => urls.length > 0));
  explained("open", path, () =>
    writeAtomicallySync(path, JSON.stringify(open), { mode: 0o666, syncs: "nothing" }),
  );
}

/** Throws an error whose message is fit to print. */
export function removePortsFile(path: string): void {
  explained("remove", path, () => unlinkSync(path));
}

function explained(operation: "open" | "remove", path: string, action: () => void): void {
  try {
    action();
  } catch (error) {
    throw new Error(fileErrorText(operation, path, error), { cause: error });
  }
}
