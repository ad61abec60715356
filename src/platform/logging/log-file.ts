/**
 * A log file with rotation. Above a size limit the file is renamed with a timestamp and a new one
 * is started; only the newest backups are kept. It can also be reopened after another program moved
 * it.
 */
import { closeSync, constants, fstatSync, readdirSync, renameSync, unlinkSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { LogLevel } from "../../core/index.ts";
import { openKeepingOwner } from "../../storage/node/ownership.ts";
import { formatLine, type LineFormat, type LineWriter } from "../../runtime/logger.ts";
import { STDERR, writeFully } from "./standard-error.ts";
import { fileErrorText, osErrorText } from "../os-error.ts";

export interface LogFileSettings {
  /** The size in bytes above which the file is rotated; 0 disables rotation. */
  readonly sizeLimit: number;
  /** How many files are kept, the current one included; 0: all. */
  readonly maxFiles: number;
  /** The format of the log lines about rotation. */
  readonly format: LineFormat;
}

const MODE = 0o640;

export class LogFile implements LineWriter {
  readonly path: string;
  readonly #settings: LogFileSettings;
  #limit: number;
  #fd: number | null;
  #size = 0;

  /** Opens the file; throws an error whose message is fit to print. */
  constructor(path: string, settings: LogFileSettings) {
    this.path = path;
    this.#settings = settings;
    this.#limit = settings.sizeLimit;
    this.#fd = this.#open();
    if (this.#limit > 0 && this.#size > this.#limit) {
      const entry = { level: "notice", label: "", text: "Rotating logfile..." } as const;
      this.write(`${formatLine(entry, settings.format)}\n`);
    }
  }

  write(line: string): void {
    this.#append(line);
    if (this.#limit > 0 && this.#size > this.#limit && this.#fd !== null) this.#rotate(this.#fd);
  }

  /** Continues in a file of the same name: a new one if the old one was moved away. */
  reopen(): void {
    const fresh = this.#open();
    if (this.#fd !== null) closeSync(this.#fd);
    this.#fd = fresh;
    this.#limit = this.#settings.sizeLimit;
  }

  close(): void {
    if (this.#fd !== null) closeSync(this.#fd);
    this.#fd = null;
  }

  #open(): number {
    try {
      const { O_APPEND, O_CREAT, O_WRONLY } = constants;
      const fd = openKeepingOwner(this.path, O_APPEND | O_CREAT | O_WRONLY, MODE);
      this.#size = fstatSync(fd).size;
      return fd;
    } catch (error) {
      throw new Error(fileErrorText("open", this.path, error), { cause: error });
    }
  }

  #append(line: string): void {
    if (this.#fd === null) {
      STDERR.write(line);
      return;
    }
    try {
      writeFully(this.#fd, line);
      this.#size += Buffer.byteLength(line);
    } catch {
      // If the disk is full, drop the line and keep serving.
    }
  }

  /**
   * Logs a line about rotation. It ends with CRLF, as in nats-server, and never triggers a
   * rotation.
   */
  #log(level: LogLevel, text: string): void {
    this.#append(`${formatLine({ level, label: "", text }, this.#settings.format)}\r\n`);
  }

  #rotate(fd: number): void {
    try {
      closeSync(fd);
    } catch (error) {
      this.#limit *= 2;
      const next = `will attempt next rotation at size ${this.#limit}`;
      this.#log("error", `Unable to close logfile for rotation (${osErrorText(error)}), ${next}`);
      return;
    }
    const backup = `${this.path}.${backupStamp(this.#settings.format.time === "utc")}`;
    let failure: unknown = null;
    try {
      renameSync(this.path, backup);
    } catch (error) {
      failure = error;
    }
    try {
      this.#fd = this.#open();
    } catch (error) {
      this.#fd = null;
      this.#log("error", `Unable to re-open the log file after rotation (${osErrorText(error)})`);
      return;
    }
    if (failure === null) {
      this.#log("notice", `Rotated log, backup saved as "${backup}"`);
      this.#purge();
      return;
    }
    this.#limit *= 2;
    const next = `will attempt next rotation at size ${this.#limit}`;
    this.#log("error", `Unable to rename logfile for rotation (${osErrorText(failure)}), ${next}`);
  }

  #purge(): void {
    const { maxFiles } = this.#settings;
    if (maxFiles <= 0) return;
    const names = this.#backups();
    for (const name of names.slice(0, Math.max(0, names.length - (maxFiles - 1)))) {
      const path = join(dirname(this.path), name);
      try {
        unlinkSync(path);
        this.#log("notice", `Purged log file "${name}"`);
      } catch (error) {
        const next = "will attempt next rotation";
        const reason = osErrorText(error);
        this.#log("error", `Unable to remove backup log file "${name}" (${reason}), ${next}`);
        return;
      }
    }
  }

  /** The names of the backup files, oldest first. */
  #backups(): readonly string[] {
    const start = `${basename(this.path)}.`;
    try {
      return readdirSync(dirname(this.path))
        .filter((name) => name.startsWith(start) && STAMP.test(name.slice(start.length)))
        .sort();
    } catch {
      return [];
    }
  }
}

const STAMP = /^\d{4}(?:\.\d{2}){5}\.\d{9}$/;

let lastStamp = "";

/** A unique timestamp in the form `yyyy.mm.dd.hh.mm.ss.nanos`. */
function backupStamp(utc: boolean): string {
  const now = new Date();
  const at = utc ? now : new Date(now.getTime() - now.getTimezoneOffset() * 60_000);
  const seconds = at.toISOString().slice(0, 19).replaceAll(/[-T:]/g, ".");
  const nanos = process.hrtime.bigint() % 1_000_000n;
  const fraction = BigInt(now.getMilliseconds()) * 1_000_000n + nanos;
  let stamp = `${seconds}.${String(fraction).padStart(9, "0")}`;
  // Names must sort by age, so a stamp is never below the last one.
  if (stamp <= lastStamp && lastStamp.startsWith(seconds)) {
    const next = Number(lastStamp.slice(-9)) + 1;
    stamp = `${seconds}.${String(next).padStart(9, "0")}`;
  }
  lastStamp = stamp;
  return stamp;
}
