/**
 * The compiled code of a server that has started, kept for the next start. Node's own compile cache holds only what V8
 * compiles while it loads a file; most functions are compiled when they are first called, which took a fifth of the start.
 * The cache stands beside Node's, in a folder for each version of Node and each user. The launcher calls this.
 */
import { readFileSync, rename, statSync, writeFile } from "node:fs";
import module, { createRequire, Module } from "node:module";
import { basename, dirname, join } from "node:path";
import { Script } from "node:vm";

/** Scripts whose code is not kept yet, by the file that it goes to. */
const missing = new Map<string, Script>();

/** Loads CommonJS files that `require` then knows: each after those that it requires. They cannot use `import()`. */
export function loadWarm(files: readonly string[]): void {
  // Node 20 has no compile cache, and users may switch it off.
  const folder = (
    module as { getCompileCacheDir?: () => string | undefined }
  ).getCompileCacheDir?.();
  if (folder === undefined) return;
  for (const file of files) {
    const { size, mtimeMs } = statSync(file);
    const cache = join(folder, `${basename(file)}-${size}-${Math.trunc(mtimeMs)}`);
    const cachedData = read(cache);
    const head = "(function (exports, require, module, __filename, __dirname) { ";
    const script = new Script(`${head}${readFileSync(file, "utf8")}\n})`, {
      filename: file,
      ...(cachedData === null ? {} : { cachedData }),
    });
    if (cachedData === null || script.cachedDataRejected === true) missing.set(cache, script);
    const require = createRequire(file);
    const loaded = new Module(file);
    loaded.filename = file;
    require.cache[file] = loaded;
    script.runInThisContext()(loaded.exports, require, loaded, file, dirname(file));
    loaded.loaded = true;
  }
}

/** Keeps what is compiled by now. V8 takes it again only under the flags that are set at this moment. */
export function keepWarm(hasThreads: () => boolean): void {
  if (missing.size === 0 || !hasThreads()) return;
  for (const [cache, script] of missing) {
    const part = `${cache}.${process.pid}`;
    // Whole on the disk before it has its name: V8 trusts what it reads. Without a cache all works as well.
    writeFile(part, script.createCachedData(), { flush: true }, (error) => {
      if (error === null) rename(part, cache, () => {});
    });
  }
  missing.clear();
}

function read(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch {
    return null;
  }
}
