/** The content of a folder, and hooks into the calls that change it. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";

export type Files = Readonly<Record<string, string>>;

export const readFiles = (folder: string): Files =>
  Object.fromEntries(
    fs.readdirSync(folder).map((name) => [name, fs.readFileSync(join(folder, name), "utf8")]),
  );

export function writeFiles(folder: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(join(folder, name), text);
}

const WRITES = ["writeFileSync", "fsyncSync", "renameSync", "rmSync"] as const;

/** Calls `before` ahead of each write, sync, rename and removal, until the returned function is called. */
export function watchWrites(
  before: (call: (typeof WRITES)[number], target: unknown) => void,
): () => void {
  const real = Object.fromEntries(WRITES.map((call) => [call, fs[call]]));
  for (const call of WRITES) {
    const original = fs[call];
    Reflect.set(fs, call, (...args: unknown[]): unknown => {
      before(call, args[0]);
      return Reflect.apply(original, fs, args);
    });
  }
  syncBuiltinESMExports();
  return () => {
    Object.assign(fs, real);
    syncBuiltinESMExports();
  };
}
