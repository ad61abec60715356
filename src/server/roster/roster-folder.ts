/**
 * The roster's folder in `store_dir`. Only the server writes the log. `frond fleet forget` leaves a
 * request file, which the server applies at once or at its next start.
 */
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, rmSync, watch } from "node:fs";
import { join } from "node:path";
import { json } from "../../core/index.ts";
import type { StorageHost } from "../../storage/index.ts";
import { nodeHost, openNodeDisk } from "../../storage/node/index.ts";
import { makeFolders } from "../../storage/node/ownership.ts";
import { RosterStore } from "./store.ts";
import { Timer } from "../../runtime/timer.ts";
import { writeAnew, writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { querySystem } from "../../platform/system-query.ts";

const REQUESTS = "forget";
const REQUEST = json.struct("request", {
  format: json.int,
  name: json.string,
  account: json.string,
});
/** Applies only where the file system cannot be watched. */
const POLL_INTERVAL = 1000;

interface ForgetRequest {
  readonly file: string;
  readonly name: string;
  /** "" for all accounts. */
  readonly account: string;
  remove(): void;
  /** Leaves the cause beside the request, for the command that waits. */
  fail(cause: string): void;
}

export interface RosterFolder {
  readonly store: RosterStore;
  requests(): ForgetRequest[];
  /** Calls `changed` whenever there may be a new request. */
  watch(changed: () => void): void;
  /** Stops watching and releases the lock. The log must be closed first. */
  close(): void;
}

/** Creates and locks the folder. Rejects with an error whose message is fit for the log. */
export async function openRosterFolder(
  path: string,
  log: StorageHost["log"],
): Promise<RosterFolder> {
  const disk = await openNodeDisk(path, (text) => log("error", text));
  let unwatch = (): void => {};
  try {
    const requests = join(path, REQUESTS);
    makeFolders(requests);
    return {
      store: new RosterStore(disk, nodeHost(log)),
      requests: () => readRequests(path),
      watch(changed) {
        unwatch = watchFolder(requests, changed);
      },
      close() {
        unwatch();
        disk.close();
      },
    };
  } catch (error) {
    disk.close();
    throw error;
  }
}

function watchFolder(folder: string, changed: () => void): () => void {
  const timer = new Timer(changed, { unref: true });
  const poll = (): void => void timer.every(POLL_INTERVAL);
  const watcher = querySystem(() => watch(folder, { persistent: false }, changed), null);
  if (watcher === null) poll();
  else watcher.on("error", poll);
  return () => {
    timer.cancel();
    watcher?.close();
  };
}

/** The valid requests in a roster's folder. */
function readRequests(path: string): ForgetRequest[] {
  const folder = join(path, REQUESTS);
  return querySystem(() => readdirSync(folder), []).flatMap((file) => {
    if (!file.endsWith(".json")) return [];
    const request = join(folder, file);
    const text = querySystem(() => readFileSync(request, "utf8"), "");
    const read = json.readStruct(text, REQUEST);
    if (!read.ok || read.value.format !== 1) return [];
    const { name = "", account = "" } = read.value;
    return {
      file,
      name,
      account,
      remove: () => removeRequest(request),
      fail: (cause) =>
        querySystem(
          () => writeAnew(failureFile(request), cause, { mode: 0o666, syncs: "nothing" }),
          undefined,
        ),
    };
  });
}

const failureFile = (request: string): string => request.replace(/\.json$/, ".error");

/** Why the server could not apply a request, or null. A full disk can leave the text empty. */
export const readFailure = (request: string): string | null =>
  querySystem(() => readFileSync(failureFile(request), "utf8"), null);

export function removeRequest(request: string): void {
  for (const file of [request, failureFile(request)]) querySystem(() => rmSync(file), undefined);
}

/** Returns the request's file, which the server removes when it has stored the result. */
export function writeRequest(path: string, name: string, account: string): string {
  const file = join(path, REQUESTS, `${randomUUID()}.json`);
  // The command may run as root, and the server as another user.
  writeAtomicallySync(file, JSON.stringify({ format: 1, name, account }), {
    mode: 0o644,
    keepsOwner: true,
  });
  return file;
}
