/** A machine's configuration as it is, or as it would be with some files replaced. Nothing is written. */
import { dirname, resolve } from "node:path";
import {
  ConfigError,
  type ConfigHost,
  loadConfig,
  type LoadedOptions,
  type TlsOptions,
} from "../../../config/index.ts";
import { loadNatsServerConfig } from "../../../config/load.ts";
import { neededFiles } from "../../../config/named-files.ts";
import { printable } from "../../../core/index.ts";
import { GuardedFolder } from "../../../platform/files/guarded-folder.ts";
import { nodeHost, textOfFile } from "../../../platform/host.ts";
import { type FileReader, tlsReadWith } from "../../../platform/platform.ts";
import { querySystem } from "../../../platform/system-query.ts";
import { SERVER_CONF } from "../archive.ts";
import type { Layout } from "./layout.ts";

interface FileFault {
  readonly text: string;
  /** The file is outside the server's folders, where a container has files of its own. */
  readonly mayBeMounted: boolean;
}

export class MachineConfig {
  readonly file: string;
  readonly host: ConfigHost;
  /** Null if the configuration is missing or does not load. */
  readonly loaded: LoadedOptions | null = null;
  readonly #layout: Layout;
  readonly #replaced: ReadonlyMap<string, string | Buffer>;
  readonly #tlsBlocks: TlsOptions[] = [];
  /** Whether some of the text comes from the machine, where the server's user may have written it. */
  #hasInstalledText = false;

  constructor(layout: Layout, replaced: ReadonlyMap<string, string | Buffer> = new Map()) {
    this.#layout = layout;
    this.#replaced = new Map(
      [...replaced].map(([name, text]) => [resolve(layout.path(name)), text]),
    );
    this.file = resolve(layout.path(SERVER_CONF));
    this.host = {
      ...nodeHost(),
      // The server does not have this command's environment.
      env: () => undefined,
      makeDirectory: () => null,
      readFile: (path) => this.#readText(path),
      checkTls: (tls) => {
        this.#tlsBlocks.push(tls);
        return [];
      },
    };
    for (const load of [loadConfig, loadNatsServerConfig]) {
      try {
        this.loaded ??= load(this.host, this.file);
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
      }
    }
  }

  readonly read: FileReader = (named) => {
    const path = this.#layout.resolve(named);
    const text = this.#replaced.get(path);
    if (text !== undefined) return Buffer.from(text);
    if (path === this.file) return this.#layout.read(SERVER_CONF);
    return this.#hasInstalledText
      ? this.#layout.readAsServer(path)
      : new GuardedFolder(dirname(path)).read(path);
  };

  /** The absolute paths of the certificates, keys and logins that it names. */
  namedPaths(): string[] {
    const named = this.loaded === null ? [] : neededFiles(this.loaded.options);
    return [...new Set(named.map(({ path }) => this.#layout.resolve(path)))];
  }

  /** Why a server could not use the named files. A unit may be able to read a file that this command cannot. */
  fileFaults(): FileFault[] {
    const missing = this.namedPaths()
      .filter((path) => querySystem(() => this.read(path), undefined) === null)
      .map((path) => ({
        text: printable(
          `The configuration needs ${path}, which neither the archive nor this machine has. Copy it there before the server starts`,
        ),
        mayBeMounted: !this.#layout.contains(path),
      }));
    const unusable = this.#tlsBlocks.flatMap((tls) => {
      const files = [tls, ...tls.certs].flatMap(({ certFile, keyFile }) => [certFile, keyFile]);
      const names = [...files, tls.caFile].filter((name) => typeof name === "string");
      if (!names.every((name) => this.canRead(name))) return [];
      return (nodeHost().checkTls?.(tlsReadWith(this.read, tls), true) ?? []).map((fault) => ({
        text: printable(`The server cannot use ${names.join(", ") || "a tls block"}: ${fault}`),
        mayBeMounted: false,
      }));
    });
    return [...missing, ...unusable];
  }

  canRead(path: string): boolean {
    return querySystem(() => this.read(path), null) !== null;
  }

  #readText(path: string): string {
    this.#hasInstalledText ||= !this.#replaced.has(path);
    const content = this.read(path);
    if (content === null) throw new Error(`${path} does not exist`);
    return textOfFile(content);
  }
}
