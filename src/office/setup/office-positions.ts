/** Turns the positions in a message about an archive's configuration into those in the office's files. */
import { SERVER_CONF } from "./archive.ts";

/** By the name in the archive, the office's files that it contains, in their order. */
export type Sources = Readonly<Record<string, readonly (readonly [path: string, text: string])[]>>;

const INCLUDE = /^error parsing include file '(.*?)', (?=.)/;
const POSITION = /(?<![\w./-])([\w./-]+):(\d+)|\bon line (\d+)/g;

const lineCount = (text: string): number => text.split("\n").length;

export class OfficePositions {
  readonly #sources: Sources;
  readonly #files: Readonly<Record<string, string>>;

  constructor(files: Readonly<Record<string, string>>, sources: Sources) {
    this.#files = files;
    this.#sources = sources;
  }

  /** Rewrites each position. `on line N` belongs to the file with which the message begins, or else to `server.conf`. */
  rewrite(message: string): string {
    const { name, rest } = this.#fileOf(message);
    return rest.replace(POSITION, (all, file?: string, at?: string, on?: string) => {
      if (file !== undefined) return this.#place(file, Number(at)) ?? all;
      if (!this.#has(name)) return all;
      const place = this.#place(name, Number(on));
      return place === null ? "in the generated first lines" : `at ${place}`;
    });
  }

  /** Like `rewrite`, but a message without a position begins with the files that may cause it. */
  named(message: string): string {
    const [{ name }, text] = [this.#fileOf(message), this.rewrite(message)];
    const all = Object.values(this.#sources).flat();
    if (all.length === 0 || all.some(([path]) => text.includes(`${path}:`))) return text;
    const paths = (name !== SERVER_CONF && this.#sources[name]) || all;
    return `${paths.map(([path]) => path).join(" or ")}: ${text}`;
  }

  #has(name: string): boolean {
    return Object.hasOwn(this.#sources, name);
  }

  /** The archive's file that the message is about. The include of an office's file is dropped from the text. */
  #fileOf(message: string): { name: string; rest: string } {
    const [prefix = "", included] = INCLUDE.exec(message) ?? [];
    if (included === undefined)
      return { name: /^([\w./-]+):\d+:/.exec(message)?.[1] ?? SERVER_CONF, rest: message };
    return { name: included, rest: this.#has(included) ? message.slice(prefix.length) : message };
  }

  /** Null for a line that comes from no file of the office. */
  #place(name: string, line: number): string | null {
    if (!this.#has(name)) return null;
    const packed = this.#files[name] ?? "";
    let [place, offset]: [string | null, number] = [null, 0];
    for (const [path, text] of this.#sources[name] ?? []) {
      const start = packed.indexOf(text, offset);
      const own = line - lineCount(packed.slice(0, start)) + 1;
      if (own >= 1) place = `${path}:${own}`;
      offset = start + text.length;
    }
    return place;
  }
}
