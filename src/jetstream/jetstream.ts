/** JetStream of one server: its accounts, its API and its share of memory and disk. */
import type { Millis, Task } from "../core/index.ts";
import { JetStreamAccount } from "./account.ts";
import { ApiDispatcher } from "./api/dispatcher.ts";
import { FEATURES } from "./features.ts";
import type { Bus, Host } from "./host.ts";
import type { JetStreamOptions, TieredLimits } from "./options.ts";
import type { StreamStorage } from "./store/index.ts";
import type { StreamWatcher } from "./stream/attachments.ts";
import type { Stream } from "./stream/stream.ts";
import { type ApiStats, UsageByKind } from "./usage.ts";

const WARNING_INTERVAL: Millis = 10_000;
/** Different warnings in one interval. */
const MAX_WARNINGS = 100;

export class JetStream {
  readonly host: Host;
  readonly storage: StreamStorage;
  /** A reload replaces it. */
  options: JetStreamOptions;
  readonly api: ApiDispatcher;
  readonly usage = new UsageByKind();
  readonly apiStats: ApiStats = { total: 0, errors: 0 };
  /** Open atomic and fast batches of all streams. */
  readonly openBatches = { atomic: 0, fast: 0 };
  watcher: StreamWatcher | null = null;
  readonly #accounts = new Map<string, JetStreamAccount>();
  readonly #recentWarnings = new Set<string>();
  #warningsSince: Millis = 0;

  constructor(host: Host, storage: StreamStorage, options: JetStreamOptions) {
    this.host = host;
    this.storage = storage;
    this.options = options;
    this.api = new ApiDispatcher(
      this,
      FEATURES.flatMap((feature) => feature.routes ?? []),
    );
  }

  /** The accounts that have JetStream, by name. */
  get accounts(): ReadonlyMap<string, JetStreamAccount> {
    return this.#accounts;
  }

  /** Enables an account and recovers its streams, or changes the limits of an enabled one. */
  enableAccount(bus: Bus, limits: TieredLimits): JetStreamAccount {
    let account = this.#accounts.get(bus.accountName);
    if (account === undefined) {
      account = new JetStreamAccount(this, bus, limits);
      this.#accounts.set(bus.accountName, account);
      account.recover();
    } else {
      account.setLimits(limits);
    }
    return account;
  }

  /** Stops the account's streams. File streams stay on the disk. */
  disableAccount(name: string): void {
    this.#accounts.get(name)?.stop();
    this.#accounts.delete(name);
  }

  /** Stops everything. `done` runs when all data is on the disk. */
  stop(done: () => void): void {
    this.api.stop();
    for (const name of this.#accounts.keys()) this.disableAccount(name);
    this.storage.close(done);
  }

  /** The system clock was set, or the machine has slept for this long. */
  clockSet(slept: Millis): void {
    for (const { streams } of this.#accounts.values()) {
      for (const stream of streams.values()) stream.clockSet(slept);
    }
  }

  /** Gives a stream its consumers, mirror and sources. */
  *attachFeatures(stream: Stream): Task {
    for (const { attach } of FEATURES)
      if (attach !== undefined && !stream.isStopped) yield* attach(stream);
  }

  /** Logs a warning that many messages may cause, once in ten seconds. */
  warnRarely(text: string): void {
    const now = this.host.now();
    if (now - this.#warningsSince >= WARNING_INTERVAL) {
      this.#recentWarnings.clear();
      this.#warningsSince = now;
    }
    if (this.#recentWarnings.has(text) || this.#recentWarnings.size >= MAX_WARNINGS) return;
    this.#recentWarnings.add(text);
    this.host.log("warn", text);
  }
}
