/**
 * The leaf nodes that have logged in, by account and name. It changes only when a link opens or
 * closes, so a device that stays online or offline costs no work. All times are dates.
 */
import { detached, type Link, type Millis, type LapsedLogin } from "../../core/index.ts";
import {
  announcedName,
  isOnline,
  LEFT_MEMBER,
  qualifiedName,
  type RosterView,
} from "../../monitoring/index.ts";
import { deviceName, isSameLogin, loginOf, RosterEntry } from "./entry.ts";
import { KnownMembers } from "./known-members.ts";

/** The limit for all accounts together, unless that of one account is higher. */
const MAX_TOTAL_BYTES = 128 * 2 ** 20;
/** An eviction reads all entries of an account, so it frees this share of them at once. */
const EVICTED_SHARE = 1 / 16;
/** The pause after an eviction that found little to free. */
const EVICTION_PAUSE: Millis = 1000;
/** A refused device tries again and again, so the time of its last attempt is saved once in this period. */
const REFUSAL_SAVE_PERIOD: Millis = 3_600_000;

export interface RosterHost {
  /** The limit for one account, in bytes. */
  maxBytes(): number;
  /** The monotonic time. */
  now(): Millis;
  /** The date of a monotonic time, in whole milliseconds. */
  date(at: Millis): number;
  changed(entry: RosterEntry): void;
  removed(entry: RosterEntry): void;
  membersChanged(): void;
  limitReached(account: string): void;
  /** A new entry has the name of one with another login. */
  nameTaken(link: Link, entry: RosterEntry, first: RosterEntry): void;
}

/** A device that another member reports. `name` is a server ID if the device has no name. */
export interface Sighting {
  readonly account: string;
  readonly name: string;
  /** "" if the member does not report logins. */
  readonly login: string;
}

class AccountRoster {
  readonly entries = new Map<string, RosterEntry>();
  readonly refused = new Set<RosterEntry>();
  bytes = 0;
  nextEviction: Millis = -Infinity;
}

export class Roster implements RosterView {
  readonly transient = new Map<string, number>();
  readonly members = new KnownMembers(() => this.#host.membersChanged());
  readonly #host: RosterHost;
  readonly #accounts = new Map<string, AccountRoster>();
  /** Each open link's entry, or for a transient link its account. */
  readonly #links = new Map<Link, RosterEntry | string>();
  #bytes = 0;
  #count = 0;
  #connected = 0;

  constructor(host: RosterHost) {
    this.#host = host;
  }

  /** The number of devices that have a link to this server. */
  get connected(): number {
    return this.#connected;
  }

  /** The number of devices that have none. */
  get absent(): number {
    return this.#count - this.#connected;
  }

  *devices(): Iterable<RosterEntry> {
    for (const { entries } of this.#accounts.values()) yield* entries.values();
  }

  get(account: string, name: string): RosterEntry | undefined {
    return this.#accounts.get(account)?.entries.get(name);
  }

  /** Adds a stored entry, even beyond the limit. The next new device then makes room. */
  restore(entry: RosterEntry): void {
    const own = this.#accounts.getOrInsertComputed(entry.account, () => new AccountRoster());
    own.entries.set(entry.name, entry);
    if (entry.refusal !== "") own.refused.add(entry);
    this.#count++;
    this.#charge(entry, entry.size);
  }

  /** An incoming leaf link has logged in. */
  linkUp(link: Link, isBrowser: boolean): void {
    // A repeated CONNECT can change the link's name and account.
    this.linkClosed(link, "Client Closed");
    if (link.leaf?.isCheck === true) return;
    const account = link.account.name;
    const announced = isBrowser ? "" : deviceName(link);
    const name = announced && this.#listedName(link, announced);
    const known = this.get(account, name);
    const entry = name === "" ? null : (known ?? this.#admit(link, name));
    this.#links.set(link, entry ?? account);
    if (entry === null) return this.#countTransient(account, 1);
    const first = known === undefined ? this.get(account, announced) : undefined;
    if (first !== undefined && first !== entry) this.#host.nameTaken(link, entry, first);
    const date = this.#host.date(this.#host.now());
    // A device may connect several of its own accounts to one account here.
    const isFurther =
      entry.links.length > 0 &&
      entry.links.every(({ leaf }) => leaf?.remoteAccount !== link.leaf?.remoteAccount);
    if (known === undefined) entry.firstSeen = date;
    else entry.describe(link);
    if (known !== undefined && !isFurther) entry.reconnects++;
    if (!isFurther) entry.since = date;
    if (entry.links.length === 0) this.#connected++;
    entry.links = [...entry.links, link];
    entry.lastSeen = date;
    entry.member = entry.server = "";
    this.#clearRefusal(entry);
    this.#charge(entry, entry.size);
    this.#host.changed(entry);
  }

  linkClosed(link: Link, reason: string): void {
    const entry = this.#links.get(link);
    if (entry === undefined) return;
    this.#links.delete(link);
    if (typeof entry === "string") return this.#countTransient(entry, -1);
    entry.links = entry.links.filter((one) => one !== link);
    entry.lastSeen = Math.max(entry.lastSeen, this.#host.date(link.lastByte));
    entry.closeReason = reason;
    entry.inMsgs += link.inMsgs;
    entry.inBytes += link.inBytes;
    entry.outMsgs += link.outMsgs;
    entry.outBytes += link.outBytes;
    if (entry.links.length === 0) {
      this.#connected--;
      entry.since = this.#host.date(this.#host.now());
    }
    this.#host.changed(entry);
  }

  /**
   * A leaf node has proved a login that has ended. Only a listed device with that very key is marked,
   * so a lost device neither returns to the list nor marks its replacement.
   */
  refused({ cause, account, identity, login, name }: LapsedLogin): void {
    const entry = [name, qualifiedName(name, login), login]
      .map((listed) => this.get(account, listed))
      .find((one) => one?.identity === identity);
    if (entry === undefined || isOnline(entry)) return;
    const date = this.#host.date(this.#host.now());
    const periodOf = (time: number): number => Math.floor(time / REFUSAL_SAVE_PERIOD);
    const isNews = entry.refusal !== cause || periodOf(entry.refusedAt) !== periodOf(date);
    [entry.refusal, entry.refusedAt] = [cause, date];
    this.#accounts.get(account)?.refused.add(entry);
    if (isNews) this.#host.changed(entry);
  }

  /** The devices of an account whose last attempt to log in was refused. */
  refusedIn(account: string): Iterable<RosterEntry> {
    return this.#accounts.get(account)?.refused ?? [];
  }

  #clearRefusal(entry: RosterEntry): void {
    [entry.refusal, entry.refusedAt] = ["", 0];
    this.#accounts.get(entry.account)?.refused.delete(entry);
  }

  /** Takes the list of all leaf nodes that are connected to another cluster member. */
  seenAt(member: { id: string; name: string }, sightings: readonly Sighting[]): void {
    const date = this.#host.date(this.#host.now());
    const logins = new Map<string, Set<string>>();
    for (const { account, name, login } of sightings) {
      const key = `${account} ${name}`;
      logins.getOrInsertComputed(key, () => new Set()).add(login);
    }
    const isThere = ({ account, login }: RosterEntry, name: string): boolean => {
      const there = logins.get(`${account} ${name}`);
      return there !== undefined && (login === "" || there.has(login) || there.has(""));
    };
    for (const entry of this.devices()) {
      if (entry.links.length > 0) continue;
      if ([entry.name, announcedName(entry), entry.serverId].some((one) => isThere(entry, one))) {
        entry.lastSeen = date;
        if (entry.member === member.id) continue;
        if (entry.member === "") entry.since = date;
        entry.member = member.id;
        this.#clearRefusal(entry);
        entry.server = member.name;
      } else if (entry.member === member.id) {
        entry.member = "";
        entry.closeReason = LEFT_MEMBER;
        entry.since = entry.lastSeen;
      } else continue;
      this.#host.changed(entry);
    }
  }

  /** Removes an entry that has no link. */
  remove(entry: RosterEntry): void {
    const own = this.#accounts.get(entry.account);
    this.#charge(entry, 0);
    own?.entries.delete(entry.name);
    own?.refused.delete(entry);
    if (own?.entries.size === 0) this.#accounts.delete(entry.account);
    this.#count--;
    this.#host.removed(entry);
  }

  /**
   * A name belongs to the first login that used it, so that a clone cannot hide a dead device. Only
   * a running server, which keeps its ID, can be recognised after its login has changed.
   */
  #listedName(link: Link, name: string): string {
    const [account, login] = [link.account.name, loginOf(link)];
    const first = this.get(account, name);
    if (first?.login === login) return name;
    const qualified = qualifiedName(name, login);
    const own = this.get(account, qualified);
    if (own?.login === login) return first === undefined ? this.#rename(own, name) : qualified;
    const isSame =
      first === undefined ||
      isSameLogin(first.login, login) ||
      first.serverId === link.leaf?.remoteId;
    return isSame ? name : this.#listedName(link, qualified);
  }

  #rename(entry: RosterEntry, name: string): string {
    const entries = this.#accounts.get(entry.account)?.entries;
    entries?.delete(entry.name);
    entry.name = detached(name);
    entries?.set(entry.name, entry);
    return name;
  }

  /** A new entry for a link, or null if there is no room. */
  #admit(link: Link, name: string): RosterEntry | null {
    const max = this.#host.maxBytes();
    if (max === 0) return null;
    const entry = new RosterEntry(link.account.name, detached(name));
    entry.describe(link);
    const { account, size, login } = entry;
    const own = this.#accounts.get(account);
    const fitsAccount = (): boolean => (own?.bytes ?? 0) + size <= max;
    const fitsAll = (): boolean => this.#bytes + size <= Math.max(max, MAX_TOTAL_BYTES);
    if (!fitsAccount() || !fitsAll()) {
      this.#host.limitReached(account);
      const full = fitsAccount() ? largest(this.#accounts.values(), (one) => one.bytes) : own;
      if (full !== undefined) this.#evict(full, full === own ? login : null, size);
      if (!fitsAccount() || !fitsAll()) return null;
    }
    this.restore(entry);
    return entry;
  }

  /**
   * Evicts offline entries of one login: of the new device's own, unless those of another login
   * use more than twice the bytes. Another login always keeps an entry. The entries that were in use for the
   * shortest time go first, because a name that changes at each start is used only once.
   */
  #evict(from: AccountRoster, newLogin: string | null, needed: number): void {
    const now = this.#host.now();
    if (now < from.nextEviction) return;
    const byLogin = new Map<string | null, RosterEntry[]>();
    for (const entry of from.entries.values()) {
      if (isOnline(entry)) continue;
      const list = byLogin.get(entry.login);
      if (list === undefined) byLogin.set(entry.login, [entry]);
      else list.push(entry);
    }
    const own = byLogin.get(newLogin) ?? [];
    const most = largest(byLogin.values(), bytesOf) ?? [];
    const victims = bytesOf(most) > 2 * bytesOf(own) ? most : own;
    victims.sort((a, b) => a.lastSeen - a.firstSeen - (b.lastSeen - b.firstSeen));
    if (victims !== own) victims.pop();
    const goal = from.bytes - Math.max(needed, from.bytes * EVICTED_SHARE);
    for (const entry of victims) if (from.bytes > goal) this.remove(entry);
    if (from.bytes > goal) from.nextEviction = now + EVICTION_PAUSE;
  }

  #charge(entry: RosterEntry, bytes: number): void {
    const own = this.#accounts.get(entry.account);
    if (own !== undefined) own.bytes += bytes - entry.bytes;
    this.#bytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }

  #countTransient(account: string, change: number): void {
    const count = (this.transient.get(account) ?? 0) + change;
    if (count === 0) this.transient.delete(account);
    else this.transient.set(account, count);
  }
}

const bytesOf = (entries: readonly RosterEntry[]): number =>
  entries.reduce((sum, { bytes }) => sum + bytes, 0);

function largest<T>(items: Iterable<T>, sizeOf: (item: T) => number): T | undefined {
  let found: T | undefined;
  let most = -Infinity;
  for (const item of items) {
    const size = sizeOf(item);
    if (size > most) [found, most] = [item, size];
  }
  return found;
}
