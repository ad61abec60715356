/**
 * The file that the office replaces, and the files beside it. A journal names the added files before
 * they are written, so that they can be removed after a crash too. `docs/internals/formats.md` describes it.
 */
import fs from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { tokensOf } from "../../config/language/tokens.ts";
import { json } from "../../core/index.ts";
import { isPlainFileName, serialOf } from "../../fleet/contract/change.ts";
import { writeSynced } from "../../platform/files/atomic-write.ts";
import { syncDirectorySync } from "../../platform/files/durable-folders.ts";
import { nodeHost } from "../../platform/host.ts";

const VERSION = 1;
const JOURNAL = json.record("journal", {
  version: json.int,
  serial: json.int,
  files: json.listOf(json.string),
});

export class ConfigFolder {
  readonly #path: string;
  readonly #folder: string;
  /** No added file can have these names, because they begin with a dot. */
  readonly #next: string;
  readonly #journal: string;

  constructor(path: string) {
    this.#path = path;
    this.#folder = dirname(path);
    this.#next = join(this.#folder, `.${basename(path)}.next`);
    this.#journal = join(this.#folder, `.${basename(path)}.journal`);
  }

  readConfig(): string {
    return nodeHost().readFile(this.#path);
  }

  /** Null if nothing has this name. */
  read(name: string): string | null {
    const path = join(this.#folder, name);
    return fs.lstatSync(path, { throwIfNoEntry: false }) ? nodeHost().readFile(path) : null;
  }

  /** Syncs the new text and the added files, none of which may exist. */
  stage(text: string, files: ReadonlyMap<string, string>): void {
    const journal = { version: VERSION, serial: serialOf(text), files: [...files.keys()] };
    create(this.#journal, `${JSON.stringify(journal)}\n`);
    syncDirectorySync(this.#folder);
    for (const [name, content] of files) create(join(this.#folder, name), content);
    create(this.#next, text, fs.statSync(this.#path).mode & 0o777);
    syncDirectorySync(this.#folder);
  }

  /** Call `cleanUp` afterwards, which syncs the rename. */
  commit(): void {
    fs.renameSync(this.#next, this.#path);
  }

  /** Removes the journal, and its files unless their change is committed. */
  cleanUp(): void {
    if (!fs.existsSync(this.#journal)) return;
    const read = json.readStruct(fs.readFileSync(this.#journal, "utf8"), JOURNAL);
    const text = this.readConfig();
    if (read.ok && read.value.version === VERSION && read.value.serial > serialOf(text)) {
      // Somebody on the device may have put an added file to use.
      const tokens = tokensOf(text);
      const isReadable = tokens.at(-1)?.kind !== "error";
      const named = new Set(
        tokens.map(({ text: one }) => resolve(one.includes("/") ? "" : this.#folder, one)),
      );
      for (const name of read.value.files.filter(isPlainFileName)) {
        const path = join(this.#folder, name);
        if (isReadable && !named.has(path)) fs.rmSync(path, { force: true });
      }
    }
    fs.rmSync(this.#next, { force: true });
    syncDirectorySync(this.#folder);
    fs.rmSync(this.#journal);
  }
}

const create = (path: string, text: string, mode = 0o600): void =>
  writeSynced(path, text, { mode, flag: "wx", keepsOwner: true });
