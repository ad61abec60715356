/**
 * Caches the compiled code of a started server for the next start. The launcher calls this.
 *
 * Node's compile cache holds only what V8 compiles while loading a file. Most functions are
 * compiled on their first call, which took a fifth of the start time. This cache shares Node's
 * folder, which is specific to the Node version and the user.
 */
import { readFileSync, rename, statSync, writeFile } from "node:fs";
import module, { createRequire, Module } from "node:module";
import { basename, dirname, join } from "node:path";
import { Script } from "node:vm";

/** The scripts that have no valid cache yet, by cache file. */
const missing = new Map<string, Script>();

/**
 * Loads CommonJS files into `require`'s cache. List dependencies first. They cannot use `import()`.
 */
export function loadWarm(files: readonly string[]): void {
  // Deno has no compile cache.
  const folder = module.getCompileCacheDir?.();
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

/** Saves the code compiled so far. V8 accepts it again only with the flags that are set now. */
export function keepWarm(hasThreads: () => boolean): void {
  if (missing.size === 0 || !hasThreads()) return;
  for (const [cache, script] of missing) {
    const part = `${cache}.${process.pid}`;
    // Sync before the rename, because V8 trusts the file. Errors are ignored, as the cache is
    // optional.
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
