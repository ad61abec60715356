/** Opens and closes spools to match the options and the remotes. */
import { FeatureSlot } from "../feature-slot.ts";
import { type BaseEngine, type LogLevel, messageOf } from "../../core/index.ts";
import type { Disk } from "../../storage/index.ts";
import type { LeafPlatform } from "../platform.ts";
import type { Events } from "../program/events.ts";
import type { LeafRemotes } from "../remotes/leaf-remotes.ts";
import { StartError } from "../start-error.ts";
import type { SpoolService } from "./service.ts";
import {
  type SpoolsOptions,
  type SubjectPolicy,
  type WantedSpool,
  wantedSpools,
} from "./wanted.ts";

export interface SpoolServer {
  readonly engine: BaseEngine;
  readonly options: SpoolsOptions;
  readonly platform: LeafPlatform;
  readonly remotes: LeafRemotes;
  readonly events: Events;
  /** Servers with different names may use the same spools, as the tabs of a site do. */
  readonly sharesSpools?: boolean;
  readonly mqtt?: { readonly spoolPolicy: SubjectPolicy | undefined };
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

export interface LockedDisk extends Disk {
  close(): void;
}

/** Creates and locks a directory. Rejects with an error whose message is fit for the log. */
export type OpenDisk = (directory: string) => Promise<LockedDisk>;

/** Follows spools to a new directory, on a platform that has several. */
export interface SpoolMover {
  adoptMovedSpools(
    server: SpoolServer,
    wanted: readonly WantedSpool[],
    configFile: string,
  ): Promise<void>;
  rememberSpools(wanted: readonly WantedSpool[], configFile: string): void;
}

export class SpoolSlot extends FeatureSlot {
  service: SpoolService | null = null;
  /** False until the spools of the first configuration take messages. */
  hasStarted = false;
  readonly #server: SpoolServer;
  readonly #openDisk: OpenDisk;
  readonly #configFile: () => string;
  readonly #loadMover: (() => Promise<SpoolMover>) | undefined;

  /** `configFile` returns an absolute path, or "" if the options come from no file. */
  constructor(
    server: SpoolServer,
    openDisk: OpenDisk,
    configFile: () => string,
    loadMover?: () => Promise<SpoolMover>,
  ) {
    super();
    this.#server = server;
    this.#openDisk = openDisk;
    this.#configFile = configFile;
    this.#loadMover = loadMover;
  }

  start(): Promise<void> {
    const { options } = this.#server;
    return this.#change(
      () => wantedSpools(options, options.leafnodes.remotes, this.#server.mqtt?.spoolPolicy),
      () => (this.hasStarted = true),
    );
  }

  /**
   * Opens the spools of `options`, calls `apply` to reload the server, and switches to them in the
   * same turn, so that no message is missed. Rejects, and changes nothing, if one cannot be opened.
   */
  reload(options: SpoolsOptions, apply: () => void): Promise<void> {
    const server = this.#server;
    return this.#change(() => {
      const { remotes } = options.leafnodes;
      const isSameList = remotes === server.options.leafnodes.remotes;
      const kept = server.remotes.all.filter((remote) => isSameList || remote.addedByProgram);
      return wantedSpools(
        options,
        [...(isSameList ? [] : remotes), ...kept],
        server.mqtt?.spoolPolicy,
      );
    }, apply);
  }

  /** A program added or removed a remote. A failure is logged, and `settled` rejects with it. */
  remotesChanged(): void {
    const server = this.#server;
    const wanted = (): WantedSpool[] =>
      wantedSpools(server.options, server.remotes.all, server.mqtt?.spoolPolicy);
    const change = this.#change(wanted, () => {});
    this.settled = change;
    change.catch((error: unknown) => server.log("error", "", messageOf(error)));
  }

  /** Resolves when the spools of remotes that a program added are open. */
  settled: Promise<void> = Promise.resolve();

  #change(wanted: () => WantedSpool[], apply: () => void): Promise<void> {
    return this.inTurn(() => this.#switchTo(wanted(), apply));
  }

  async #switchTo(wanted: readonly WantedSpool[], apply: () => void): Promise<void> {
    if (this.isStopped || (wanted.length === 0 && this.service === null)) return apply();
    const { SpoolService } = await import("./service.ts");
    const mover = await this.#loadMover?.();
    if (this.service === null)
      await mover?.adoptMovedSpools(this.#server, wanted, this.#configFile());
    const service = (this.service ??= new SpoolService(this.#server, this.#openDisk));
    try {
      const plan = await service.prepare(wanted, this.#configFile()).catch((error: unknown) => {
        throw new StartError("STORE_FAILED", `Can't open the spool: ${messageOf(error)}`, error);
      });
      apply();
      service.commit(plan);
      mover?.rememberSpools(wanted, this.#configFile());
    } finally {
      await service.closeUnused();
    }
  }
}
