/**
 * A server's roster: feeds it with the incoming leaf links, and connects it to the disk and the
 * cluster. The code for the disk is loaded only by a hub with a `store_dir`.
 */
import type { Options } from "../../config/index.ts";
import { type Engine, type Link, type LogLevel, quoteText } from "../../core/index.ts";
import { isOnline } from "../../monitoring/index.ts";
import { inBackground } from "../background-errors.ts";
import { date, now } from "../clock.ts";
import { type FeatureService, FeatureSlot } from "../feature-slot.ts";
import type { SpoolSlot } from "../spool/slot.ts";
import type { System } from "../system/system.ts";
import type { RosterEntry } from "./entry.ts";
import { MemberSightings } from "./members.ts";
import type { RosterPersistence } from "./persistence.ts";
import { Roster } from "./roster.ts";

export interface RosterServer {
  readonly options: Options;
  readonly engine: Engine;
  readonly system: System;
  readonly spools: SpoolSlot;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

export type Forgotten = {
  /** The number of entries that were removed, and of those that stay because they are online. */
  readonly forgotten: number;
  readonly online: number;
  /** The number of messages in the spools that were deleted with them. */
  readonly discarded: number;
};

export const rosterPath = (storeDir: string): string => `${storeDir}/roster`;

export class RosterSlot extends FeatureSlot {
  readonly roster: Roster;
  readonly service: FeatureService;
  readonly #server: RosterServer;
  readonly #browsers = new WeakSet<Link>();
  #members: MemberSightings | null = null;
  #persistence: RosterPersistence | null = null;
  #activated: Promise<void> | null = null;

  constructor(server: RosterServer) {
    super();
    this.#server = server;
    this.roster = new Roster({
      maxBytes: () => server.options.leafnodes.maxRosterSize ?? 0,
      now,
      date: (at) => Math.floor(date(at)),
      changed: (entry) => this.#persistence?.changed(entry),
      removed: (entry) => this.#persistence?.removed(entry),
      limitReached: (account) => server.engine.limits.report("max_roster_size", account),
    });
    this.service = {
      linkUp: (link) => {
        if (link.leaf?.solicited === false) this.roster.linkUp(link, this.#browsers.has(link));
      },
      linkClosed: (link, reason) => this.roster.linkClosed(link, reason),
      stop: async () => {
        this.#members?.stop();
        await this.#persistence?.close();
      },
    };
  }

  start(): Promise<void> {
    return this.#server.options.leafnodes.port === 0 ? Promise.resolve() : this.#activate();
  }

  /** Forgetting a device deletes its spool, so the requests in files wait until the spools are open. */
  async serveRequests(): Promise<void> {
    await this.#persistence?.serveRequests();
  }

  /** `attach` lets a server without a leaf node port accept leaf nodes. */
  attached(): void {
    if (this.#activated !== null) return;
    const served = this.#activate().then(() => this.serveRequests());
    inBackground(this.#server.log.bind(this.#server), "the roster", served);
  }

  /** A WebSocket was opened. Browsers always send an `Origin` header, and servers never do. */
  upgraded(link: Link, origin: string | undefined): void {
    if (link.leaf !== null && origin !== undefined) this.#browsers.add(link);
  }

  get otherHubs(): readonly string[] {
    return this.#members?.hubs ?? [];
  }

  /** Calls `done` when the roster knows which devices have moved to other cluster members. */
  whenCurrent(done: () => void): void {
    const members = this.#members;
    if (members === null || this.isStopped) done();
    else members.whenCurrent(done);
  }

  /** Like `whenCurrent`, for callers outside the engine. It also waits for the stored entries. */
  async current(): Promise<void> {
    await this.#activated;
    await this.#asked();
  }

  /** Removes the offline devices of a name. Rejects if the removal cannot be stored. */
  async forget(name: string, account: string): Promise<Forgotten> {
    await this.#activated;
    return this.#forget(name, account);
  }

  #asked(): Promise<void> {
    return new Promise((done) => this.#server.drive(() => this.whenCurrent(done)));
  }

  async #forget(name: string, account: string): Promise<Forgotten> {
    await this.#asked();
    if (this.roster.named(name, account).length === 0) return this.#forgetLogin(name, account);
    // The spool goes first. After a crash in between, the device can still be forgotten.
    let discarded = 0;
    for (const entry of this.roster.named(name, account))
      discarded += await this.#deleteSpool(entry);
    if (this.isStopped) throw new Error("the server is stopping");
    const found = this.roster.named(name, account);
    const offline = found.filter((entry) => !isOnline(entry));
    for (const entry of offline) {
      this.roster.remove(entry);
      const text = `Forgot the device ${quoteText(name)} of account ${entry.account}`;
      this.#server.log("notice", "", text);
    }
    const error = (await this.#persistence?.synced()) ?? null;
    if (error !== null) throw new Error(`cannot write the roster: ${error.message}`);
    return { forgotten: offline.length, online: found.length - offline.length, discarded };
  }

  /** Deletes the spool that a template has made for an offline device, unless others share the login. */
  async #deleteSpool(entry: RosterEntry): Promise<number> {
    const { account, login } = entry;
    if (isOnline(entry) || this.isStopped || this.#isListed(account, login, entry)) return 0;
    return this.#server.spools.forget(account, login);
  }

  /**
   * Deletes the template's spool of a login that no listed device has. Its device may be transient,
   * evicted or have a new login, and the spool would otherwise count toward `max_devices` forever.
   */
  async #forgetLogin(login: string, account: string): Promise<Forgotten> {
    const { spools } = this.#server;
    const found = (spools.service?.active ?? []).filter(
      (one) =>
        one.wanted.template !== null &&
        one.wanted.leaf?.user === login &&
        ["", one.account].includes(account) &&
        !this.#isListed(one.account, login),
    );
    let discarded = 0;
    for (const one of found) discarded += await spools.forget(one.account, login);
    if (this.isStopped) throw new Error("the server is stopping");
    const online = found.filter(({ isActive }) => isActive).length;
    return { forgotten: found.length - online, online, discarded };
  }

  #isListed(account: string, login: string, except?: RosterEntry): boolean {
    for (const other of this.roster.devices())
      if (other !== except && other.account === account && other.login === login) return true;
    return false;
  }

  /** Only hubs serve the roster, so that a request to all servers does not reach each device. */
  #activate(): Promise<void> {
    const server = this.#server;
    return (this.#activated ??= this.inTurn(async () => {
      if (this.isStopped) return;
      this.#members = new MemberSightings(this.roster, server.system.bus);
      server.drive(() => server.system.serveRoster());
      const { storeDir } = server.options;
      if (storeDir === null) return;
      const { RosterPersistence } = await import("./persistence.ts");
      this.#persistence = await RosterPersistence.open(this.roster, rosterPath(storeDir), {
        log: (level, text) => server.log(level, "", text),
        forget: (name, account) => this.#forget(name, account),
      });
    }));
  }
}
