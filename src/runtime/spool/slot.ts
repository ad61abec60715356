/** Opens and closes spools to match the options and the remotes. */
import { FeatureSlot } from "../feature-slot.ts";
import { type BaseEngine, type LogLevel, messageOf } from "../../core/index.ts";
import type { Disk } from "../../storage/index.ts";
import type { LeafPlatform } from "../platform.ts";
import type { Events } from "../program/events.ts";
import type { LeafRemotes } from "../remotes/leaf-remotes.ts";
import { StartError } from "../start-error.ts";
import type { LeafSpools } from "./leaf-spools.ts";
import type { SpoolService } from "./service.ts";
import type { Plan } from "./store.ts";
import type { SpoolsOptions, SubjectPolicy, WantedRemotes, WantedSpool } from "./wanted.ts";

/** The folders of a feature that could not be opened, and the stand-ins that run in their place. */
export interface StandIns {
  readonly hasFailedFolders: boolean;
  /** Replaces each stand-in whose folder can be read again, unless that could repeat its work. */
  reopen(): Promise<void>;
}

export interface SpoolServer {
  readonly engine: BaseEngine;
  readonly options: SpoolsOptions;
  readonly platform: LeafPlatform;
  readonly remotes: LeafRemotes;
  readonly events: Events;
  /** A page is never a site. */
  readonly site?: {
    accounts(options: SpoolsOptions): Promise<ReadonlySet<string>>;
    changed(accounts: ReadonlySet<string> | null): void;
  };
  /** A page has none, because its storage is read only once. */
  readonly folderRetries?: { watch(owner: StandIns): void };
  /** Servers with different names may use the same spools, as the tabs of a site do. */
  readonly sharesSpools?: boolean;
  readonly mqtt?: { readonly spoolPolicy: SubjectPolicy | undefined };
  /** `nameOf` takes the identity of a remote, and returns null while its device has no name. */
  readonly fleet?: { readonly devices: { nameOf(identity: string): string | null } | null };
  readonly roster?: {
    readonly roster: { devices(): Iterable<{ account: string; login: string }> };
  };
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

export interface LockedDisk extends Disk {
  close(): void;
}

/**
 * Creates and locks a directory. Rejects with an error whose message is fit for the log. Unless that
 * is an item fault, it stops the start. `isDefault` says that no option names the directory.
 */
export type OpenDisk = (directory: string, isDefault?: boolean) => Promise<LockedDisk>;

/** What a browser does without: spools for incoming leaf nodes, and following a new directory. */
export interface SpoolExtras {
  readonly LeafSpools: typeof LeafSpools;
  /** Resolves with a function that undoes it. */
  adoptMovedSpools(
    options: SpoolsOptions,
    wanted: readonly WantedSpool[],
    configFile: string,
  ): Promise<() => Promise<void>>;
  rememberSpools(options: SpoolsOptions, wanted: readonly WantedSpool[], configFile: string): void;
}

export class SpoolSlot extends FeatureSlot implements StandIns {
  service: SpoolService | null = null;
  /** False until the spools of the first configuration take messages. */
  hasStarted = false;
  readonly #server: SpoolServer;
  readonly #openDisk: OpenDisk;
  readonly #configFile: () => string;
  readonly #loadExtras: (() => Promise<SpoolExtras>) | undefined;
  /** Only the first spools follow a new directory. */
  #hasOpened = false;

  /** `configFile` returns an absolute path, or "" if the options come from no file. */
  constructor(
    server: SpoolServer,
    openDisk: OpenDisk,
    configFile: () => string,
    loadExtras?: () => Promise<SpoolExtras>,
  ) {
    super();
    this.#server = server;
    this.#openDisk = openDisk;
    this.#configFile = configFile;
    this.#loadExtras = loadExtras;
  }

  start(): Promise<void> {
    const { options } = this.#server;
    return this.#change(
      () => [options, options.leafnodes.remotes],
      () => (this.hasStarted = true),
    );
  }

  /**
   * Opens the spools of `options`, calls `apply` to reload the server, and switches to them in the
   * same turn, so that no message is missed. Rejects, and changes nothing, if a folder is refused.
   */
  reload(options: SpoolsOptions, apply: () => void): Promise<void> {
    const server = this.#server;
    return this.#change(() => {
      const { remotes } = options.leafnodes;
      const isSameList = remotes === server.options.leafnodes.remotes;
      const kept = server.remotes.all.filter((remote) => isSameList || remote.addedByProgram);
      return [options, [...(isSameList ? [] : remotes), ...kept]];
    }, apply);
  }

  /** A program added or removed a remote, or a link needs its spool. A failure is logged, and `settled` rejects with it. */
  remotesChanged(): void {
    const server = this.#server;
    const change = this.#change(
      () => [server.options, server.remotes.all],
      () => {},
    );
    this.settled = change;
    change.catch((error: unknown) => server.log("error", "", messageOf(error)));
  }

  /**
   * Deletes the spool that a template has made for a login, unless a link uses it. Resolves with the
   * number of messages that it held.
   */
  async forget(account: string, name: string): Promise<number> {
    let discarded = 0;
    await this.inTurn(async () => {
      discarded = (await this.service?.leaves?.forget(account, name)) ?? 0;
    });
    return discarded;
  }

  get hasFailedFolders(): boolean {
    return this.service?.hasFailedFolders === true;
  }

  reopen(): Promise<void> {
    return this.inTurn(() =>
      this.isStopped ? undefined : this.service?.reopen().catch(cannotOpen),
    );
  }

  /** Resolves when the spools of remotes that a program added are open. */
  settled: Promise<void> = Promise.resolve();

  #change(sources: () => [SpoolsOptions, WantedRemotes], apply: () => void): Promise<void> {
    const { site } = this.#server;
    return this.inTurn(async () => {
      const [options, remotes] = sources();
      const sites = await site?.accounts(options);
      try {
        await this.#switchTo(options, remotes, apply, sites);
      } catch (error) {
        site?.changed(null);
        throw error;
      }
      if (!this.isStopped) site?.changed(sites ?? null);
    });
  }

  async #switchTo(
    options: SpoolsOptions,
    remotes: WantedRemotes,
    apply: () => void,
    sites: ReadonlySet<string> | undefined,
  ): Promise<void> {
    const hasSpools =
      Boolean(sites?.size) ||
      remotes.some((one) => ("identity" in one ? one.options : one).spool !== null) ||
      options.leafnodes.spools.some(({ subjects }) => subjects.length > 0);
    if (this.isStopped || (!hasSpools && this.service === null)) return apply();
    const { SpoolService, wantedSpools } = await import("./service.ts");
    const wanted = wantedSpools(options, remotes, this.#server.mqtt?.spoolPolicy, sites);
    const extras = await this.#loadExtras?.();
    const undoMoves = await (this.#hasOpened ? undefined : extras)
      ?.adoptMovedSpools(options, wanted, this.#configFile())
      .catch(cannotOpen);
    const service = (this.service ??= new SpoolService(this.#server, this.#openDisk, extras, () =>
      this.#server.folderRetries?.watch(this),
    ));
    let isCommitted = false;
    try {
      const configured = await service.prepare(wanted, this.#configFile()).catch(cannotOpen);
      let plan: Plan;
      try {
        plan = service.plan(configured);
      } catch (error) {
        return cannotOpen(error);
      }
      apply();
      service.commit(configured, plan);
      isCommitted = true;
      this.#hasOpened = true;
      extras?.rememberSpools(options, wanted, this.#configFile());
    } finally {
      await service.closeUnused(isCommitted);
      if (!isCommitted) await undoMoves?.();
    }
  }
}

function cannotOpen(error: unknown): never {
  throw new StartError("STORE_FAILED", `Can't open the spool: ${messageOf(error)}`, error);
}
