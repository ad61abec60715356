/**
 * Computes usage from the servers' running totals. Only increases count, so a restart of the
 * service counts nothing twice, and loses nothing while the server keeps running.
 */
import type { Millis } from "../../core/index.ts";
import type { ServerStats } from "../hub/hub-link.ts";

/** Messages and bytes in both directions, and the peak numbers of connections and leaf nodes. */
export interface Used {
  readonly messages: number;
  readonly bytes: number;
  readonly connections: number;
  readonly leafnodes: number;
}

type ByAccount<T> = Readonly<Record<string, T>>;

/** The stored state: one day, and everything needed to continue from it. */
export interface UsageState {
  /** `2026-12-17`, in UTC. */
  readonly day: string;
  readonly today: ByAccount<Used>;
  /** The month so far, today included. */
  readonly month: ByAccount<Used>;
  /** The last totals of messages and bytes that each server reported. */
  readonly servers: Readonly<Record<string, ByAccount<readonly [number, number]>>>;
  /** The highest threshold, in per cent, that each account was warned of. */
  readonly told: ByAccount<number>;
  /** Accounts whose warning mail has not been sent yet. */
  readonly unsent?: readonly string[];
  /** Consecutive days on which a server did not answer. Servers that answered are not listed. */
  readonly missed?: Readonly<Record<string, number>>;
}

export interface UsageNow extends Used {
  readonly peak: Pick<Used, "connections" | "leafnodes">;
}

/** A server that is away for longer and comes back is counted as a new one. */
const MAX_DAYS_MISSED = 7;
const NOTHING: Used = { messages: 0, bytes: 0, connections: 0, leafnodes: 0 };

const dayOf = (now: Millis): string => new Date(now).toISOString().slice(0, 10);
export const monthOf = (now: Millis): string => dayOf(now).slice(0, 7);

export class Usage {
  /** Accounts whose warning mail has not been sent yet. */
  readonly unsent = new Set<string>();
  #day: string;
  #today = new Map<string, Used>();
  #month = new Map<string, Used>();
  #warned = new Map<string, number>();
  readonly #servers = new Map<string, Map<string, readonly [number, number]>>();
  /** Servers that did not answer when a day began, and how many days in a row. */
  readonly #missed = new Map<string, number>();
  /** Connections and leaf nodes as of the last answers. */
  #live = new Map<string, Pick<Used, "connections" | "leafnodes">>();
  /** Accounts that existed before this service. Their earlier traffic is not charged. */
  #older: ReadonlySet<string>;

  constructor(state: UsageState | null, now: Millis, older: ReadonlySet<string> = new Set()) {
    this.#day = state?.day ?? dayOf(now);
    this.#older = state === null ? older : new Set();
    if (state === null) return;
    this.#today = new Map(Object.entries(state.today));
    this.#month = new Map(Object.entries(state.month));
    this.#warned = new Map(Object.entries(state.told));
    for (const [server, totals] of Object.entries(state.servers)) {
      this.#servers.set(server, new Map(Object.entries(totals)));
    }
    for (const account of state.unsent ?? []) this.unsent.add(account);
    for (const entry of Object.entries(state.missed ?? {})) this.#missed.set(...entry);
  }

  /** Adds the increases of the servers' totals. Returns whether anything changed. */
  take(stats: readonly ServerStats[], now: Millis): boolean {
    let changed = this.#turnDay(now);
    if (changed && stats.length > 0) this.#forgetGone(new Set(stats.map(({ server }) => server)));
    const live = new Map<string, Pick<Used, "connections" | "leafnodes">>();
    for (const { server, accounts } of stats) {
      const totals = this.#servers.getOrInsertComputed(
        server,
        () => new Map<string, readonly [number, number]>(),
      );
      for (const { account, messages, bytes, connections, leafnodes } of accounts) {
        const before = live.get(account) ?? NOTHING;
        live.set(account, {
          connections: before.connections + connections,
          leafnodes: before.leafnodes + leafnodes,
        });
        const [oldMessages, oldBytes] =
          totals.get(account) ?? (this.#older.has(account) ? [messages, bytes] : [0, 0]);
        const isKnown = totals.has(account) || messages + bytes === 0;
        if (messages === oldMessages && bytes === oldBytes && isKnown) continue;
        totals.set(account, [messages, bytes]);
        // A total that has decreased was reset.
        const grown = (total: number, old: number): number => (total >= old ? total - old : total);
        this.#add(account, grown(messages, oldMessages), grown(bytes, oldBytes));
        changed = true;
      }
    }
    if (stats.length > 0) {
      this.#older = new Set();
      this.#live = live;
    }
    for (const [account, { connections, leafnodes }] of live) {
      changed = this.#peak(account, connections, leafnodes) || changed;
    }
    return changed;
  }

  /** An account's usage in the current month. */
  of(account: string, now: Millis): UsageNow {
    const { connections, leafnodes, ...sums } =
      monthOf(now) === this.#day.slice(0, 7) ? (this.#month.get(account) ?? NOTHING) : NOTHING;
    const live = this.#live.get(account) ?? { connections: 0, leafnodes: 0 };
    return { ...sums, ...live, peak: { connections, leafnodes } };
  }

  /** Accounts that used anything this month. */
  accounts(): Iterable<string> {
    return this.#month.keys();
  }

  /**
   * Records the threshold that an account has reached (0 for none), and returns whether it needs a
   * warning. A larger plan lowers the threshold, so the account is warned again later.
   */
  recordThreshold(account: string, percent: number): boolean {
    const before = this.#warned.get(account) ?? 0;
    if (percent === 0) this.#warned.delete(account);
    else this.#warned.set(account, percent);
    return percent > before;
  }

  state(): UsageState {
    return {
      day: this.#day,
      today: Object.fromEntries(this.#today),
      month: Object.fromEntries(this.#month),
      servers: Object.fromEntries(
        [...this.#servers].map(([server, totals]) => [server, Object.fromEntries(totals)]),
      ),
      told: Object.fromEntries(this.#warned),
      unsent: [...this.unsent],
      missed: Object.fromEntries(this.#missed),
    };
  }

  #add(account: string, messages: number, bytes: number): void {
    for (const period of [this.#today, this.#month]) {
      const used = period.get(account) ?? NOTHING;
      period.set(account, {
        ...used,
        messages: used.messages + messages,
        bytes: used.bytes + bytes,
      });
    }
  }

  #peak(account: string, connections: number, leafnodes: number): boolean {
    let changed = false;
    for (const period of [this.#today, this.#month]) {
      const used = period.get(account) ?? NOTHING;
      if (used.connections >= connections && used.leafnodes >= leafnodes) continue;
      period.set(account, {
        ...used,
        connections: Math.max(used.connections, connections),
        leafnodes: Math.max(used.leafnodes, leafnodes),
      });
      changed = true;
    }
    return changed;
  }

  /** A server has a new id after each start, so the totals of old ids must be dropped. */
  #forgetGone(there: ReadonlySet<string>): void {
    for (const server of this.#servers.keys()) {
      const days = there.has(server) ? 0 : (this.#missed.get(server) ?? 0) + 1;
      if (days === 0 || days > MAX_DAYS_MISSED) this.#missed.delete(server);
      else this.#missed.set(server, days);
      if (days > MAX_DAYS_MISSED) this.#servers.delete(server);
    }
  }

  #turnDay(now: Millis): boolean {
    const day = dayOf(now);
    if (day === this.#day) return false;
    if (monthOf(now) !== this.#day.slice(0, 7)) {
      this.#month = new Map();
      this.#warned = new Map();
    }
    this.#today = new Map();
    this.#day = day;
    return true;
  }
}
