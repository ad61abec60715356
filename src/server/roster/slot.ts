/**
 * A server's roster: feeds it with the incoming leaf links, and connects it to the disk and the
 * cluster. The code for the disk is loaded only by a hub with a `store_dir`.
 */
import type { Options } from "../../config/index.ts";
import {
  type Engine,
  type Link,
  type LogLevel,
  messageOf,
  quoteText,
  type JsonObject,
} from "../../core/index.ts";
import { isOnline } from "../../monitoring/index.ts";
import { inBackground } from "../../runtime/background-errors.ts";
import { date, now } from "../../runtime/clock.ts";
import { type FeatureService, FeatureSlot } from "../../runtime/feature-slot.ts";
import type { AttachedSpool } from "../../runtime/spool/attached-spool.ts";
import type { SpoolSlot } from "../../runtime/spool/slot.ts";
import type { System } from "../system/system.ts";
import { entriesNamed, type RosterEntry } from "./entry.ts";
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

/** What a request to forget a name refers to. The first kind that has the name counts. */
interface Targets {
  readonly devices: readonly RosterEntry[];
  /** The template's spools of a login that no listed device has. */
  readonly spools: readonly AttachedSpool[];
  /** Missing cluster members. */
  readonly members: readonly string[];
}

/** These keep the answer below the default `max_payload`. */
const [MAX_REPORTED_REFUSALS, MAX_REPORTED_LOGIN] = [2000, 128];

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
      maxBytes: () => server.options.leafnodes.maxRosterSize,
      now,
      date: (at) => Math.floor(date(at)),
      changed: (entry) => this.#persistence?.changed(entry),
      removed: (entry) => this.#persistence?.removed(entry),
      membersChanged: () => this.#persistence?.membersChanged(),
      limitReached: (account) => server.engine.limits.report("max_roster_size", account),
      nameTaken(link, entry, first) {
        const [name, login, listed] = [first.name, first.login, entry.name].map(quoteText);
        const cause = `The name ${name} belongs to a device with the login ${login}`;
        const advice = 'rename a clone, or run "frond fleet forget" if the login has changed';
        server.log("warn", link.label, `${cause}, so this one is listed as ${listed}; ${advice}`);
      },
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

  routeUp(): void {
    if (!this.isStopped) this.#members?.routeUp();
  }

  /** For a fleet's office, which cannot read the roster. */
  refusedLogins(account: string): JsonObject[] {
    return Iterator.from(this.roster.refusedIn(account))
      .take(MAX_REPORTED_REFUSALS)
      .map(({ login, refusal: cause, refusedAt: at }) => ({
        login: login.slice(0, MAX_REPORTED_LOGIN),
        cause,
        at,
      }))
      .toArray();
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

  /** What `forget` would do. It changes nothing. */
  async check(name: string, account: string): Promise<Forgotten> {
    await this.current();
    return outcomeOf(this.#targets(name, account));
  }

  /** Removes the devices of a name, unless one of them is online. Rejects if a deletion fails. */
  async forget(name: string, account: string): Promise<Forgotten> {
    await this.#activated;
    return this.#forget(name, account);
  }

  #asked(): Promise<void> {
    return new Promise((done) => this.#server.drive(() => this.whenCurrent(done)));
  }

  async #forget(name: string, account: string): Promise<Forgotten> {
    await this.#asked();
    if (this.isStopped) throw new Error("the server is stopping");
    const targets = this.#targets(name, account);
    const outcome = outcomeOf(targets);
    if (outcome.online > 0) return outcome;
    try {
      return await this.#delete(targets);
    } catch (error) {
      this.#server.log("error", "", `Cannot forget ${quoteText(name)}: ${messageOf(error)}`);
      throw error;
    }
  }

  #targets(name: string, account: string): Targets {
    const none = { devices: [], spools: [], members: [] };
    const devices = entriesNamed(this.roster.devices(), name, account);
    if (devices.length > 0) return { ...none, devices };
    // Its device may be transient or evicted, and it would count toward `max_devices` forever.
    const spools = (this.#server.spools.service?.active ?? []).filter(
      (one) =>
        one.wanted.template !== null &&
        one.wanted.leaf?.user === name &&
        ["", one.account].includes(account) &&
        !this.#isListed(one.account, name),
    );
    if (spools.length > 0 || account !== "") return { ...none, spools };
    return { ...none, members: this.roster.members.missing.filter((one) => one === name) };
  }

  /** A device that logs in meanwhile stays, and counts as online. */
  async #delete({ devices, spools, members }: Targets): Promise<Forgotten> {
    const counts = { forgotten: members.length, online: 0, discarded: 0 };
    for (const member of members) {
      this.roster.members.forget(member);
      this.#server.log("notice", "", `Forgot the cluster member ${quoteText(member)}`);
    }
    for (const spool of spools) {
      counts.discarded += await this.#deleteSpool(spool.account, spool.wanted.leaf?.user ?? "");
      counts[spool.isActive ? "online" : "forgotten"]++;
    }
    for (const entry of devices) {
      const { account, name, login } = entry;
      // The spool goes first. After a crash in between, the device can still be forgotten.
      if (!isOnline(entry) && !this.#isListed(account, login, entry))
        counts.discarded += await this.#deleteSpool(account, login);
      counts[isOnline(entry) ? "online" : "forgotten"]++;
      if (isOnline(entry) || this.roster.get(account, name) !== entry) continue;
      this.roster.remove(entry);
      this.#server.log("notice", "", `Forgot the device ${quoteText(name)} of account ${account}`);
    }
    const error = (await this.#persistence?.synced()) ?? null;
    if (error !== null) throw new Error(`cannot write the roster: ${error.message}`);
    return counts;
  }

  async #deleteSpool(account: string, login: string): Promise<number> {
    const discarded = this.isStopped ? 0 : await this.#server.spools.forget(account, login);
    if (this.isStopped) throw new Error("the server is stopping");
    return discarded;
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

function outcomeOf({ devices, spools, members }: Targets): Forgotten {
  const online = devices.filter(isOnline).length + spools.filter(({ link }) => link).length;
  const forgotten = online > 0 ? 0 : devices.length + spools.length + members.length;
  return { forgotten, online, discarded: 0 };
}
