/** The file through which `frond spool resend` asks a server to send a period again. It may wait for the next start. */
import { json } from "../../core/index.ts";
import { readFile, StorageError, textOf } from "../../storage/index.ts";
import type { QueuePlace, SpoolHost } from "../queue.ts";
import type { Period } from "./kept-reader.ts";
import type { Resent } from "./resends.ts";

export const RESEND_FILE = "resend";
const VERSION = 1;

export const resendRequestText = ({ since, until }: Period): string =>
  `${JSON.stringify({ version: VERSION, since: Math.floor(since), until: Math.ceil(until) })}\n`;

const REQUEST = json.record("resend", { version: json.int, since: json.int, until: json.int });

function periodOf(text: string): Period | null {
  const read = json.readStruct(text, REQUEST);
  return read.ok && read.value.version === VERSION ? read.value : null;
}

export class ResendRequest {
  readonly #host: SpoolHost;
  readonly #place: QueuePlace;
  /** The request that is running, or that could not be removed. */
  #taken = "";

  constructor(host: SpoolHost, place: QueuePlace) {
    this.#host = host;
    this.#place = place;
  }

  /** The file is removed when the copies are on the disk. */
  check(resend: (period: Period, done: Resent) => void): void {
    const { disk, folder, label } = this.#place;
    const path = `${folder}/${RESEND_FILE}`;
    const read = (): string => {
      try {
        return textOf(readFile(disk, path) ?? new Uint8Array());
      } catch (error) {
        if (!(error instanceof StorageError)) throw error;
        this.#host.log("debug", `Cannot look for a request to resend ${label}: ${error.message}`);
        return "";
      }
    };
    const text = read();
    if (text === "" || text === this.#taken) return;
    this.#taken = text;
    const period = periodOf(text);
    if (period === null)
      return this.#host.log("warn", `Ignoring ${disk.describe(path)}: unknown format`);
    resend(period, (error) => {
      if (error === null && read() === text)
        disk.remove(path, (failure) => {
          if (failure === null) this.#taken = "";
          disk.syncFolder(folder, () => {});
        });
    });
  }
}
