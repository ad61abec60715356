/**
 * The module loader of the single executables. They embed the files of `dist/cjs` as
 * assets, so they run the same code as the npm package and load it as lazily.
 */
import { posix } from "node:path";
import { getRawAsset } from "node:sea";
import { Script } from "node:vm";
import type { WorkerOptions } from "node:worker_threads";

/** Embedded files appear below this folder in stack traces. It does not exist on disk. */
const ROOT = "/frond/";
/** This loader's own asset, from which worker threads start. */
const LOADER = "loader.js";

export class EmbeddedModules {
  /** The compiled files by name. The build saves their code as the assets `<name>.cache`. */
  readonly scripts = new Map<string, Script>();
  readonly #modules = new Map<string, { exports: unknown }>();
  readonly #read: (name: string) => Buffer | null;

  constructor(read = readAsset) {
    this.#read = read;
  }

  load(name: string): unknown {
    const known = this.#modules.get(name);
    if (known !== undefined) return known.exports;
    const source = this.#read(name);
    if (source === null) {
      const error = new Error(`Cannot find module '${name}' in this executable`);
      throw Object.assign(error, { code: "MODULE_NOT_FOUND" });
    }
    const [filename, cachedData] = [ROOT + name, this.#read(`${name}.cache`)];
    // The build has wrapped the file in a function, because doing so here would copy its text.
    const script = new Script(source.toString(), { filename, ...(cachedData && { cachedData }) });
    const module = { exports: {} };
    this.scripts.set(name, script);
    this.#modules.set(name, module);
    const require = (id: string): unknown => this.#require(id, posix.dirname(name));
    script.runInThisContext()(module.exports, require, module, filename, posix.dirname(filename));
    return module.exports;
  }

  #require(id: string, folder: string): unknown {
    if (id.startsWith(".")) return this.load(posix.join(folder, id));
    if (id === "node:worker_threads") return this.#workerThreads();
    return process.getBuiltinModule(id) ?? this.load(`packages/${id}.js`);
  }

  /** `node:worker_threads`, with a `Worker` that starts from the URL of an embedded file. */
  #workerThreads(): unknown {
    const threads = process.getBuiltinModule("node:worker_threads");
    const loader = String(this.#read(LOADER));
    class Worker extends threads.Worker {
      constructor(file: URL, options?: WorkerOptions) {
        const name = JSON.stringify(file.pathname.slice(ROOT.length));
        super(`${loader}\nnew exports.EmbeddedModules().load(${name});`, {
          ...options,
          eval: true,
        });
      }
    }
    return { ...threads, Worker };
  }
}

/** Runs a command. Through a link named `frond`, either executable is `frond`, which saves a copy of Node. */
export function runCommand(command: string): void {
  const name = posix.basename(process.argv0) === "frond" ? "frond" : command;
  new EmbeddedModules().load(`bin/${name}.js`);
}

function readAsset(name: string): Buffer | null {
  try {
    return Buffer.from(getRawAsset(name));
  } catch {
    return null;
  }
}
