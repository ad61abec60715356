/** Opens and closes the command queues of a server to match its remotes, and gives each its link. */
import { deviceNameFault, type FleetOptions, remoteName } from "../../config/index.ts";
import { hasConfigKeys } from "../../config/fleet-options.ts";
import { type ClosedState, type Link, messageOf, type Millis } from "../../core/index.ts";
import type { Handover } from "../../fleet/device/other-stores.ts";
import type { JsonObject } from "../../monitoring/index.ts";
import { isItemFault, MemoryDisk, StandInDisk } from "../../storage/index.ts";
import { certificateExpiry } from "./files.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import type { LockedDisk, OpenDisk } from "../../runtime/spool/slot.ts";
import { StartError } from "../../runtime/start-error.ts";
import { FleetDevice, type ManageConfig } from "./device.ts";
import { configuredLogin, deviceName, type DeviceLogin, loginOf } from "./login.ts";
import { QueueFolders, readQueue } from "../spool/queue-folders.ts";
import type { FleetServer, FleetSlot } from "./slot.ts";

interface Entry {
  readonly device: FleetDevice;
  /** "" for a queue in memory. */
  readonly path: string;
  readonly unlock: () => void;
  /** Locks the folder that a stand-in replaces. Null for a queue that is open. */
  readonly relock: Lock | null;
}

/** Resolves with null for a queue in memory. */
type Lock = () => Promise<LockedDisk | null>;

export class FleetDevices {
  readonly #server: FleetServer;
  readonly #openDisk: OpenDisk;
  readonly #folders: QueueFolders;
  readonly #open = new Map<Remote, Entry>();
  /** The login of each remote's last link. */
  readonly #logins = new WeakMap<Remote, DeviceLogin & { readonly link: number }>();
  readonly #loadConfigSupport: FleetSlot["loadConfigSupport"];
  /** By path, what closed stand-ins have done. The queue learns it when it opens. */
  readonly #handovers = new Map<string, Handover>();
  readonly #failed: () => void;
  #manage: ManageConfig | null = null;

  /** `failed` is called whenever a folder cannot be opened. */
  constructor(
    server: FleetServer,
    openDisk: OpenDisk,
    loadConfigSupport: FleetSlot["loadConfigSupport"],
    failed: () => void,
  ) {
    this.#failed = failed;
    this.#loadConfigSupport = loadConfigSupport;
    this.#server = server;
    this.#openDisk = openDisk;
    this.#folders = new QueueFolders(server);
  }

  /** Rejects with a `StartError` for the first remote that fails, after it has tried all. */
  async update(): Promise<void> {
    const remotes = this.#server.remotes.all.filter(({ options }) => options.fleet);
    const managed = remotes.find(({ options }) => hasConfigKeys(options.fleet));
    if (managed !== undefined) await this.#prepareManaged(managed, remotes);
    for (const remote of this.#open.keys())
      if (!remotes.includes(remote)) await this.#close(remote);
    const errors: unknown[] = [];
    for (const remote of remotes)
      await this.#update(remote).catch((error: unknown) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** A stand-in's waiting commands are still at the hub, which repeats them. */
  async reopen(): Promise<void> {
    for (const [remote, { device, path, relock }] of Array.from(this.#open)) {
      const isReadable = relock !== null && device.isIdle && (await canRead(path, relock));
      // A program may have got a command meanwhile.
      if (!isReadable || !device.isIdle) continue;
      await this.#close(remote);
      await this.#update(remote);
    }
  }

  /** Returns false if `update` must open a queue first. */
  linkUp(remote: Remote, link: Link): boolean {
    const device = this.#open.get(remote)?.device;
    if (device === undefined || device.isClosing || device.name !== this.#nameOf(remote))
      return false;
    const cert = certificateExpiry(remote.options.tls);
    device.connect(link, { jwt: this.#loginOf(remote)?.expires ?? 0, cert });
    return true;
  }

  linkClosed(link: Link, reason: ClosedState): void {
    if (link.leaf?.solicited !== true) return;
    for (const { device } of this.#open.values())
      if (device.link === link) device.disconnect(reason);
  }

  clockSet(slept: Millis): void {
    for (const { device } of this.#open.values()) if (!device.isClosing) device.clockSet(slept);
  }

  /** The name of the device behind the remote with this identity, or null while it is unknown. */
  nameOf(identity: string): string | null {
    const remote = this.#server.remotes.all.find((one) => one.identity === identity);
    return remote?.options.fleet ? this.#nameOf(remote) : null;
  }

  view(remoteId: number): JsonObject | undefined {
    return [...this.#open.values()]
      .find(({ device }) => device.remote.id === remoteId)
      ?.device.view();
  }

  get all(): FleetDevice[] {
    return [...this.#open.values()].map(({ device }) => device);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((remote) => this.#close(remote)));
  }

  /** A change of URLs or credentials replaces the remote. Its device stays open, to answer the change. */
  async #prepareManaged(remote: Remote, remotes: readonly Remote[]): Promise<void> {
    if (this.#loadConfigSupport === null)
      return this.#server.log("warn", "", "config_keys has no effect in an embedded server");
    this.#manage ??= await this.#loadConfigSupport();
    const entry = [...this.#open.values()].find(({ device }) => hasConfigKeys(device.options));
    if (entry === undefined || this.#open.has(remote)) return;
    const { device } = entry;
    if (remotes.includes(device.remote) || device.remote.account !== remote.account) return;
    this.#open.delete(device.remote);
    this.#open.set(remote, entry);
    device.remote = remote;
  }

  async #update(remote: Remote): Promise<void> {
    const options = remote.options.fleet;
    const name = this.#nameOf(remote);
    if (!options || name === null) return;
    const fault = name === "" ? "its login has no name" : deviceNameFault(name);
    if (fault !== null) {
      const text = `The remote ${remoteName(remote.options)} cannot join the fleet: ${fault}`;
      throw new StartError("BAD_OPTIONS", `${text}. Give it a name with fleet { name: … }`);
    }
    this.#server.drive(() => this.#server.spools.service?.ofRemote(remote.identity)?.checkName());
    const path = this.#folders.pathOf(options, name);
    const known = this.#open.get(remote);
    if (known !== undefined && (known.device.name !== name || known.path !== path))
      await this.#close(remote);
    const { device } =
      this.#open.get(remote) ?? (await this.#openQueue(remote, name, options, path));
    const hasChanged = String(device.options.subjects) !== String(options.subjects);
    this.#server.drive(() => {
      device.configure(options, this.#manage);
      const link = upLinkOf(remote);
      if (link !== null && (hasChanged || device.link !== link)) this.linkUp(remote, link);
    });
  }

  async #openQueue(
    remote: Remote,
    name: string,
    options: FleetOptions,
    path: string,
  ): Promise<Entry> {
    let entry: Entry | undefined;
    try {
      if (path !== "" && [...this.#open.values()].some((other) => other.path === path))
        throw new Error("another remote has this name: give one of them its own fleet { dir }");
      const lock = this.#lockOf(remote, name, path);
      entry = await this.#openFolder(remote, name, options, path, lock).catch((error: unknown) => {
        if (path === "" || !isItemFault(error)) throw error;
        return { ...this.#standIn(remote, name, options, path, error), relock: lock };
      });
      entry.device.configure(options, this.#manage);
      const handover = this.#handovers.get(path);
      if (handover !== undefined) entry.device.takeOver(handover);
      this.#handovers.delete(path);
      this.#open.set(remote, entry);
      return entry;
    } catch (error) {
      entry?.unlock();
      const text = `Can't open the commands of the device ${name} in ${path}: ${messageOf(error)}`;
      throw new StartError("STORE_FAILED", text, error);
    }
  }

  /** Only the first lock looks for the queue in earlier directories, because that may log a warning. */
  #lockOf(remote: Remote, name: string, path: string): Lock {
    let isAdopted = false;
    return async () => {
      if (!isAdopted) await this.#folders.adopt(remote.options, name);
      isAdopted = true;
      return path === "" ? null : this.#openDisk(path);
    };
  }

  async #openFolder(
    remote: Remote,
    name: string,
    options: FleetOptions,
    path: string,
    lock: Lock,
  ): Promise<Entry> {
    const disk = await lock();
    const unlock = (): void => disk?.close();
    try {
      const device = new FleetDevice(this.#server, remote, name, options, disk ?? new MemoryDisk());
      this.#folders.record(remote.options, path);
      const content = `${device.waiting} waiting in ${disk?.describe("") ?? "memory"}`;
      this.#server.log("notice", "", `Opened the commands of the device ${name}: ${content}`);
      return { device, path, unlock, relock: null };
    } catch (error) {
      unlock();
      throw error;
    }
  }

  /** The device runs with an empty queue, as if its disk were read-only. */
  #standIn(
    remote: Remote,
    name: string,
    options: FleetOptions,
    path: string,
    cause: unknown,
  ): Omit<Entry, "relock"> {
    const failure = `Cannot open the commands of the device ${name} in ${path}: ${messageOf(cause)}`;
    const effect = "The folder stays as it is, and its commands wait until it opens";
    this.#server.log("error", "", `${failure}. ${effect}`);
    const disk = new StandInDisk((inner) => `${path}/${inner}`, cause);
    const device = new FleetDevice(this.#server, remote, name, options, disk);
    this.#failed();
    return { device, path, unlock() {} };
  }

  async #close(remote: Remote): Promise<void> {
    const { device, path, unlock } = this.#open.get(remote) as Entry;
    const server = this.#server;
    const error = await device.close();
    this.#open.delete(remote);
    unlock();
    const { link, name, waiting, handover } = device;
    if (handover !== null) this.#handovers.set(path, handover);
    // Without `fleet`, the link routes the subjects of commands as any others.
    if (link !== null && !remote.options.fleet)
      server.drive(() => device.port.setIntake(link, null));
    if (error !== null) server.log("error", "", `Cannot write ${path}: ${error.message}`);
    // The hub still has the commands that a stand-in has not finished.
    if (waiting === 0 || device.isStandIn) return;
    const text = `Closed the commands of the device ${name}: ${waiting} waiting`;
    server.log(
      path === "" ? "warn" : "notice",
      "",
      `${text} ${path === "" ? "are lost" : `stay in ${path}`}`,
    );
  }

  /** Null while the name is not known yet. */
  #nameOf(remote: Remote): string | null {
    const name = deviceName(remote.options, this.#loginOf(remote), this.#server.options);
    // The commands of the last run must not wait for the hub.
    return name ?? this.#folders.lastName(remote.options.fleet as FleetOptions);
  }

  #loginOf(remote: Remote): DeviceLogin | null {
    const link = upLinkOf(remote);
    const known = this.#logins.get(remote);
    if (link === null || known?.link === link.id)
      return known ?? configuredLogin(remote.options, this.#server.platform);
    try {
      const login = { ...loginOf(link.leaf?.remote?.credentials("") ?? {}), link: link.id };
      this.#logins.set(remote, login);
      return login;
    } catch {
      // The credentials file has been removed since the link read it.
      return known ?? null;
    }
  }
}

/** Whether a queue would open now. It changes none of its files. */
async function canRead(path: string, lock: Lock): Promise<boolean> {
  let disk: LockedDisk | null = null;
  try {
    disk = await lock();
    if (disk !== null) readQueue(disk);
    return true;
  } catch (error) {
    if (isItemFault(error)) return false;
    throw new Error(`Can't open the commands in ${path}: ${messageOf(error)}`, { cause: error });
  } finally {
    disk?.close();
  }
}

const upLinkOf = ({ link }: Remote): Link | null =>
  link?.isRegistered === true && link.state === "active" ? link : null;
