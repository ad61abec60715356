/** Loads the device's side of a fleet when a remote first has `fleet`. */
import type { Options, OptionsOrigin } from "../../config/index.ts";
import {
  type Account,
  type BaseEngine,
  type Link,
  type LogLevel,
  messageOf,
  type Millis,
} from "../../core/index.ts";
import { type FeatureService, FeatureSlot } from "../../runtime/feature-slot.ts";
import type { Platform } from "../../runtime/platform.ts";
import type { LeafRemotes } from "../../runtime/remotes/leaf-remotes.ts";
import type { OpenDisk, SpoolSlot, StandIns } from "../../runtime/spool/slot.ts";
import type { JetStreamSlot } from "../jetstream/slot.ts";
import type { MovesHost } from "../spool/folder-moves.ts";
import type { ManageConfig } from "./device.ts";
import type { FleetDevices } from "./devices.ts";

export interface FleetServer extends MovesHost {
  readonly engine: BaseEngine;
  readonly options: Options;
  readonly origin: OptionsOrigin | null;
  readonly platform: Platform;
  readonly remotes: LeafRemotes;
  readonly spools: SpoolSlot;
  readonly jetstream: JetStreamSlot;
  readonly folderRetries: { watch(owner: StandIns): void };
  readonly runs: { readonly uncleanStops: number };
  readonly started: Millis;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

export class FleetSlot extends FeatureSlot implements StandIns {
  /** Null until a remote has `fleet`. */
  devices: FleetDevices | null = null;
  readonly service: FeatureService;
  /** A simulation replaces it before the start. */
  openDisk: OpenDisk = async (path) =>
    (await import("../../storage/node/node-disk.ts")).openNodeDisk(path, (text) =>
      this.#server.log("error", "", text),
    );
  /** Loads the support for `config_keys`. Only a process that owns its configuration file sets it. */
  loadConfigSupport: (() => Promise<ManageConfig>) | null = null;
  readonly #server: FleetServer;
  readonly #warned = new WeakSet<Account>();

  constructor(server: FleetServer) {
    super();
    this.#server = server;
    this.service = {
      linkUp: (link) => this.#linkUp(link),
      linkClosed: (link, reason) => this.devices?.linkClosed(link, reason),
      clockSet: (slept) => this.devices?.clockSet(slept),
      stop: async () => this.devices?.stop(),
    };
  }

  start(): Promise<void> {
    return this.inTurn(async () => {
      if (this.isStopped) return;
      if (this.#server.remotes.all.some(({ options }) => options.fleet)) await this.#load();
      await this.devices?.update();
    });
  }

  /** A queue that cannot be opened is logged, and tried again when the link next comes up. */
  override reloaded(): Promise<void> {
    return this.start().catch((error: unknown) => this.#server.log("error", "", messageOf(error)));
  }

  get hasFailedFolders(): boolean {
    return this.devices?.all.some(({ isStandIn }) => isStandIn) === true;
  }

  reopen(): Promise<void> {
    return this.inTurn(() => (this.isStopped ? undefined : this.devices?.reopen()));
  }

  async #load(): Promise<void> {
    const { FleetDevices } = await import("./devices.ts");
    if (!this.isStopped)
      this.devices ??= new FleetDevices(this.#server, this.openDisk, this.loadConfigSupport, () =>
        this.#server.folderRetries.watch(this),
      );
  }

  #linkUp(link: Link): void {
    const remote = this.#server.remotes.of(link);
    if (remote === undefined) return this.#warnIfCutOff(link);
    if (!remote.options.fleet || this.isStopped) return;
    if (this.devices?.linkUp(remote, link) !== true) void this.reloaded();
  }

  /** A leaf node cannot know that its server is not the hub. The options' own `isolate` has a warning. */
  #warnIfCutOff({ leaf, account, label }: Link): void {
    const { engine, remotes } = this.#server;
    if (leaf?.isolated !== true || engine.options.leaf.isolated || this.#warned.has(account))
      return;
    if (!remotes.all.some(({ options }) => options.account === account.name && !options.hub))
      return;
    this.#warned.add(account);
    const text =
      "This leaf node has request_isolation, which cuts it off from the hub above this server, except for the subjects of this server's spools";
    this.#server.log("warn", label, text);
  }
}
