/**
 * What one account shares with others: its imports, the shadows of its subscriptions, and what it exports.
 * `defineAccount` puts a definition in force, at the start as at a reload.
 *
 * Whether an import is permitted is the caller's to check; what is given here is done.
 */
import type { SharingHost } from "./host.ts";
import { KIND_INTERNAL } from "../model/kinds.ts";
import type { Subscription } from "../model/link.ts";
import { effort } from "../contract/effort.ts";
import { hasWildcard } from "../subject/subject.ts";
import { type Account, type SubscriptionObserver } from "../model/account.ts";
import { type AccountSpec, emptySpec } from "../model/account-spec.ts";
import { some, type Work } from "../contract/work.ts";
import { coveringExport } from "../model/exports.ts";
import { setMappings } from "./mappings.ts";
import { awaitedOf } from "./responses.ts";
import { ServiceImport } from "./service-import.ts";
import { Shadow, StreamImport } from "./stream-import.ts";
import { bytesOf } from "../output/subscription-memory.ts";

class AccountImports implements SubscriptionObserver {
  readonly #engine: SharingHost;
  readonly #account: Account;
  readonly #services: readonly ServiceImport[];
  readonly #streams: readonly StreamImport[];
  /** Of earlier definitions, as long as subscriptions still have shadows in them. */
  #retired: readonly StreamImport[];
  /** Handed on from definition to definition: some may still stand in earlier ones. */
  readonly #shadows: Map<Subscription, Shadow[]>;
  readonly #version: number;
  #isReplaced = false;

  constructor(
    engine: SharingHost,
    account: Account,
    spec: AccountSpec,
    old: AccountImports | null,
  ) {
    this.#engine = engine;
    this.#account = account;
    this.#shadows = old === null ? new Map() : old.#shadows;
    this.#version = old === null ? 0 : old.#version + 1;
    // One that stays is the same: it sends a leaf node one copy, for its old shadows and its new ones.
    const earlier = old === null ? [] : [...old.#streams, ...old.#retired];
    const known = new Map(earlier.map((stream) => [JSON.stringify(stream.spec), stream]));
    const services: ServiceImport[] = [];
    const streams: StreamImport[] = [];
    for (const item of spec.imports) {
      const exporter = engine.accounts.of(item.account);
      if (item.kind === "stream") {
        const key = JSON.stringify(item);
        streams.push(known.get(key) ?? new StreamImport(engine, exporter, item));
        known.delete(key);
      } else {
        const offer = coveringExport(exporter.exports, item.subject);
        services.push(new ServiceImport(engine, account, exporter, item, offer));
      }
    }
    this.#services = services;
    this.#streams = streams;
    const kept = new Set(streams);
    this.#retired = earlier.filter((stream) => !kept.has(stream));
    for (const stream of streams) stream.heirs = null;
    for (const stream of this.#retired) stream.heirs = streams;
  }

  start(): void {
    const engine = this.#engine;
    for (const service of this.#services)
      service.subscription = engine.internal.receive(this.#account, service.pattern, service);
    engine.output.chores.add(this.#account, this.#take());
  }

  /** Others come in place of these, and take over the subscriptions. */
  stop(): void {
    for (const service of this.#services) service.stop();
    this.#isReplaced = true;
  }

  /** One by one, subscriptions lose their old shadows as they get new ones: no message comes twice. */
  *#take(): Work {
    const account = this.#account;
    const subs = this.#streams.length > 0 || this.#shadows.size > 0 ? account.sublist : [];
    yield* some(subs, (sub) => {
      if (this.#isReplaced) return true;
      if (this.#shadows.get(sub)?.[0]?.version !== this.#version) this.#dropShadows(sub);
      if (this.#engine.output.subscriptionMemory.admitsChange(account)) this.added(sub);
      return false;
    });
    if (this.#isReplaced) return;
    for (const stream of this.#retired) stream.stop();
    this.#retired = [];
    if (this.#services.length + this.#streams.length === 0)
      account.imports = account.observer = null;
  }

  added(sub: Subscription): void {
    // A walk may come to one that has ended since, and nobody would take its shadows back.
    if (this.#streams.length === 0 || sub.link.kind === KIND_INTERNAL || sub.closed) return;
    // What another member's clients want they import there.
    if (sub.link.route !== null || this.#shadows.has(sub)) return;
    // Loop detection is an account's own.
    if (sub.subject.startsWith("$LDS.")) return;
    let shadows: Shadow[] | null = null;
    let { bytes } = sub;
    const tokens = sub.subject.split(".");
    effort.steps += this.#streams.length;
    for (const stream of this.#streams) {
      const subject = stream.shadowSubject(tokens);
      if (subject === null) continue;
      shadows ??= [];
      shadows.push(new Shadow(this.#engine, stream, sub, subject, this.#version));
      bytes += bytesOf({ subject, queue: sub.queue, sid: "" });
    }
    if (shadows === null) return;
    this.#shadows.set(sub, shadows);
    this.#engine.output.subscriptionMemory.weigh(sub, bytes);
    // Only what is noted here enters the exporter's tables, and it is noted until it has left them: no error orphans it.
    for (const shadow of shadows) shadow.add();
  }

  removed(sub: Subscription): void {
    if (this.#shadows.size > 0) this.#dropShadows(sub);
    const awaited = awaitedOf(this.#account);
    if (awaited.size > 0) awaited.lost(this.#engine, sub, !hasWildcard(sub.subject));
  }

  reweighed(sub: Subscription, delta: number): void {
    for (const shadow of this.#shadows.get(sub) ?? []) shadow.reweigh(delta);
  }

  #dropShadows(sub: Subscription): void {
    const shadows = this.#shadows.get(sub);
    if (shadows === undefined) return;
    if (!sub.closed) this.#engine.output.subscriptionMemory.weigh(sub, bytesOf(sub));
    for (const shadow of shadows) shadow.remove();
    this.#shadows.delete(sub);
  }
}

/**
 * Puts definitions in force; what other limits mean for live links is the caller's to say. Exports come first, since imports look at them. What is unchanged is left alone;
 * an account that is not named keeps its definition.
 */
export function defineAccounts(engine: SharingHost, specs: readonly AccountSpec[]): void {
  const stale = new Set<Account>();
  for (const spec of specs) {
    const account = engine.accounts.of(spec.name);
    account.label = spec.label;
    const offers = JSON.stringify(spec.exports) !== JSON.stringify(account.exports);
    if (offers) {
      account.exports = spec.exports;
      for (const other of importersOf(engine, spec.name)) stale.add(other);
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
  for (const account of stale) replaceImports(engine, account);
}

function replaceImports(engine: SharingHost, account: Account): void {
  account.imports?.stop();
  const old = account.imports instanceof AccountImports ? account.imports : null;
  const spec = account.spec ?? emptySpec(account.name);
  const imports = new AccountImports(engine, account, spec, old);
  account.imports = imports;
  account.observer = imports;
  imports.start();
}

function importersOf(engine: SharingHost, exporter: string): Account[] {
  return [...engine.accounts.values()].filter(
    (account) => account.spec?.imports.some((item) => item.account === exporter) === true,
  );
}
