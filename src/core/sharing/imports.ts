/**
 * Installs an account's imports, exports and mappings, and maintains the shadow subscriptions of
 * its stream imports. `defineAccounts` applies definitions, at startup and on reload.
 *
 * The caller must have checked that each import is permitted.
 */
import type { SharingHost } from "./host.ts";
import { KIND_INTERNAL } from "../model/link/kinds.ts";
import type { Subscription } from "../model/link/link.ts";
import { effort } from "../contract/effort.ts";
import { itemsNear } from "../subject/pattern-index.ts";
import { hasWildcard } from "../subject/subject.ts";
import { type Account, type SubscriptionObserver } from "../model/account/account.ts";
import { type AccountSpec, emptySpec } from "../model/account/account-spec.ts";
import { each, type Task } from "../contract/task.ts";
import { coveringExport } from "../model/account/exports.ts";
import { exchangeLatencyReports } from "./latency-reports.ts";
import { setMappings } from "./mappings.ts";
import { awaitedOf, Responses } from "./responses.ts";
import { ServiceImport } from "./service-import.ts";
import { Shadow, StreamImport } from "./stream-import.ts";
import { bytesOf } from "../runtime/limits/subscription-memory.ts";

/** The shadows of each subscription. Some may belong to removed imports. */
class Shadowed extends Map<Subscription, Shadow[]> {
  isWalked = false;
}

class AccountImports implements SubscriptionObserver {
  readonly #engine: SharingHost;
  readonly #account: Account;
  #services: readonly ServiceImport[] = [];
  #streams: readonly StreamImport[] = [];
  /** Counts the changes of `#streams`. */
  #version = 0;
  /** Removed imports that still have shadows, with the version in which they were removed. */
  readonly #retired = new Map<StreamImport, number>();
  readonly #plain = new Shadowed();
  /** Queue subscriptions are updated first, since a stale shadow attracts its group's messages. */
  readonly #queued = new Shadowed();

  constructor(engine: SharingHost, account: Account) {
    this.#engine = engine;
    this.#account = account;
  }

  define({ imports }: AccountSpec): void {
    const [engine, account] = [this.#engine, this.#account];
    for (const service of this.#services) service.stop();
    // Reuse unchanged imports, so that a leaf node gets one copy for old and new shadows together.
    const earlier = [...this.#streams, ...this.#retired.keys()];
    const known = new Map(earlier.map((stream) => [JSON.stringify(stream.spec), stream]));
    const services: ServiceImport[] = [];
    const streams: StreamImport[] = [];
    for (const item of imports) {
      const exporter = engine.accounts.of(item.account);
      if (item.kind === "stream") {
        const key = JSON.stringify(item);
        streams.push(known.get(key) ?? new StreamImport(engine, account, exporter, item));
        known.delete(key);
      } else {
        const offer = coveringExport(exporter.exports, item.subject);
        services.push(new ServiceImport(engine, account, exporter, item, offer));
      }
    }
    this.#services = services;
    for (const service of services)
      service.subscription = engine.internal.receive(account, service.pattern, service);
    const awaited = awaitedOf(account);
    if (awaited.size > 0) engine.scheduler.jobs.add(account, awaited.dropRevoked());
    const old = this.#streams;
    if (streams.length !== old.length || streams.some((stream, i) => stream !== old[i]))
      this.#change(streams);
    this.#leaveIfIdle();
  }

  #change(streams: readonly StreamImport[]): void {
    this.#version++;
    for (const stream of this.#streams) this.#retired.set(stream, this.#version);
    for (const stream of streams) {
      this.#retired.delete(stream);
      stream.heirs = null;
    }
    for (const stream of this.#retired.keys()) stream.heirs = streams;
    this.#streams = streams;
    for (const table of [this.#queued, this.#plain])
      if (!table.isWalked) this.#engine.scheduler.jobs.add(this.#account, this.#walk(table));
  }

  /**
   * Updates all shadows in steps. A new change adds a pass instead of restarting the current one,
   * so that frequent changes starve no subscription.
   */
  *#walk(table: Shadowed): Task {
    table.isWalked = true;
    try {
      for (let version = -1; version !== this.#version;) {
        version = this.#version;
        const subs = table === this.#queued ? table.keys() : this.#account.sublist;
        yield* each(subs, (sub) => this.#renew(sub));
        if (table === this.#plain) this.#forget(version);
      }
    } finally {
      table.isWalked = false;
    }
    this.#leaveIfIdle();
  }

  /** Replaces a subscription's shadows in one step, so that no message is delivered twice. */
  #renew(sub: Subscription): void {
    if (this.#tableOf(sub).get(sub)?.[0]?.version === this.#version) return;
    this.#dropShadows(sub);
    if (this.#engine.limits.subscriptions.admitsChange(this.#account)) this.added(sub);
  }

  /** Drops the imports removed up to `version`, which have no shadows any more. */
  #forget(version: number): void {
    for (const [stream, since] of this.#retired) {
      if (since > version) continue;
      stream.stop();
      this.#retired.delete(stream);
    }
  }

  #leaveIfIdle(): void {
    const isIdle = this.#services.length + this.#streams.length + this.#retired.size === 0;
    if (isIdle && this.#account.observer === this) this.#account.observer = null;
  }

  #tableOf({ queue }: Subscription): Shadowed {
    return queue === "" ? this.#plain : this.#queued;
  }

  added(sub: Subscription): void {
    // The walk may reach a closed subscription, whose new shadows would never be removed.
    if (this.#streams.length === 0 || sub.closed) return;
    if (sub.link.kind === KIND_INTERNAL && sub.receiver?.takesImports !== true) return;
    // Other cluster members apply the imports for their own clients.
    if (sub.link.kind.carriesManyAccounts || this.#tableOf(sub).has(sub)) return;
    // Loop detection does not cross accounts.
    if (sub.subject.startsWith("$LDS.")) return;
    let shadows: Shadow[] | null = null;
    let { bytes } = sub;
    const tokens = sub.subject.split(".");
    const streams = itemsNear(this.#streams, sub.subject);
    effort.steps += streams.length;
    for (const stream of streams) {
      const subject = stream.shadowSubject(tokens);
      if (subject === null) continue;
      shadows ??= [];
      shadows.push(new Shadow(this.#engine, stream, sub, subject, this.#version));
      bytes += bytesOf({ subject, queue: sub.queue, sid: "" });
    }
    if (shadows === null) return;
    this.#tableOf(sub).set(sub, shadows);
    this.#engine.limits.subscriptions.setSize(sub, bytes);
    // Record the shadows before adding them to the exporter, so that an exception orphans none.
    for (const shadow of shadows) shadow.add();
  }

  removed(sub: Subscription): void {
    if (this.#tableOf(sub).size > 0) this.#dropShadows(sub);
    const awaited = awaitedOf(this.#account);
    if (awaited.size > 0) awaited.lost(this.#engine, sub, !hasWildcard(sub.subject));
  }

  weightChanged(sub: Subscription, delta: number): void {
    for (const shadow of this.#tableOf(sub).get(sub) ?? []) shadow.addWeight(delta);
  }

  #dropShadows(sub: Subscription): void {
    const shadows = this.#tableOf(sub).get(sub);
    if (shadows === undefined) return;
    if (!sub.closed) this.#engine.limits.subscriptions.setSize(sub, bytesOf(sub));
    for (const shadow of shadows) shadow.remove();
    this.#tableOf(sub).delete(sub);
  }
}

/**
 * Applies account definitions; exports first, since imports refer to them. Unchanged parts and
 * accounts that are not listed stay as they are. The caller applies new limits to live links.
 */
export function defineAccounts(engine: SharingHost, specs: readonly AccountSpec[]): void {
  const stale = new Set<Account>();
  const exporters = new Set<string>();
  for (const spec of specs) {
    const account = engine.accounts.of(spec.name);
    account.label = spec.label;
    const offers = JSON.stringify(spec.exports) !== JSON.stringify(account.exports);
    if (offers) {
      account.exports = spec.exports;
      exchangeLatencyReports(engine, account);
      exporters.add(spec.name);
    }
    if (JSON.stringify(spec.imports) !== JSON.stringify(account.spec?.imports ?? []))
      stale.add(account);
    if (JSON.stringify(spec.mappings) !== JSON.stringify(account.spec?.mappings ?? [])) {
      setMappings(engine, account, spec.mappings);
    }
    account.limits = spec.limits;
    account.msgTrace = spec.msgTrace;
    account.spec = spec;
  }
  for (const account of importersOf(engine, exporters)) stale.add(account);
  for (const account of stale) replaceImports(engine, account);
}

/** Removes the subscriptions for a deleted account's imports and replies. A new definition restores them. */
export function stopSharing(engine: SharingHost, account: Account): void {
  account.spec &&= { ...account.spec, imports: [] };
  replaceImports(engine, account);
  if (account.responses instanceof Responses) account.responses.stop();
}

function replaceImports(engine: SharingHost, account: Account): void {
  const { observer } = account;
  const imports =
    observer instanceof AccountImports ? observer : new AccountImports(engine, account);
  account.observer = imports;
  imports.define(account.spec ?? emptySpec(account.name));
}

function importersOf(engine: SharingHost, exporters: ReadonlySet<string>): Account[] {
  if (exporters.size === 0) return [];
  return [...engine.accounts.values()].filter(
    (account) => account.spec?.imports.some((item) => exporters.has(item.account)) === true,
  );
}
