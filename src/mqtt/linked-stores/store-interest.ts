/**
 * Decides what interest an MQTT store announces over each leaf link.
 *
 * `$MQTT_msgs` subscribes to `$MQTT.msgs.>`, but keeps only what its consumers want: one for each
 * session, connected or not, and one for each shared group. A peer that has its own store is told
 * the consumers' filters instead. Any other peer gets the whole subject, because its writes are
 * requests that only this store can answer.
 */
import {
  type Account,
  type Engine,
  type FeaturePort,
  isSubset,
  type Latin1,
  type LeafState,
  type Link,
  mayAnnounceTo,
  utf8ToLatin1,
} from "../../core/index.ts";
import { MESSAGES, SESSIONS, userSubjectOf } from "../store/store.ts";
import { filteredSubjectOf } from "./copies.ts";
import { FilterConfirmations } from "./filter-confirmations.ts";

const ALL_COPIES = `${MESSAGES.prefix}>` as Latin1;

/** What this file reads of a stream of this server. */
interface Stream {
  readonly name: string;
  readonly account: { readonly name: string };
  readonly config: { readonly retention: string; readonly subjects: readonly string[] };
  readonly isStopped: boolean;
  readonly consumerPatterns: readonly Latin1[];
  readonly offlineConsumers: { readonly size: number };
}

interface AccountStore {
  readonly stream: Stream;
  readonly account: Account;
  /** The links that get the filters. */
  readonly links: Set<Link>;
  /** Whether the filters count as the account's interest. The first link starts this. */
  isCounted: boolean;
}

/** The server passes this to JetStream as its `StreamWatcher`. */
export class StoreInterest {
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #stores = new Map<string, AccountStore>();
  readonly #confirmations: FilterConfirmations;

  constructor(engine: Engine, port: FeaturePort) {
    this.#engine = engine;
    this.#port = port;
    this.#confirmations = new FilterConfirmations(engine, port);
  }

  changed(stream: Stream): void {
    if (stream.name !== MESSAGES.name) return;
    const { name } = stream.account;
    const known = this.#stores.get(name);
    const { retention, subjects } = stream.config;
    const isFiltered =
      !stream.isStopped && retention === "interest" && subjects.includes(ALL_COPIES);
    if (isFiltered && known === undefined) {
      const account = this.#engine.account(name);
      const store = { stream, account, links: new Set<Link>(), isCounted: false };
      this.#stores.set(name, store);
      for (const link of account.leaves.values()) this.#review(store, link);
    } else if (!isFiltered && known?.stream === stream) {
      this.#stores.delete(name);
      for (const link of known.links) this.#announceAll(known, link);
      if (known.isCounted) this.#count(known, stream.consumerPatterns, -1);
    }
  }

  patternsChanged(stream: Stream, added: readonly Latin1[], removed: readonly Latin1[]): void {
    const store = this.#stores.get(stream.account.name);
    if (store?.stream !== stream || !store.isCounted) return;
    this.#count(store, added, 1);
    this.#count(store, removed, -1);
  }

  /** A leaf link has announced or withdrawn interest in `subject`. */
  peerChanged(link: Link, subject: string): void {
    if (!subject.startsWith("$MQTT.")) return;
    this.#confirmations.peerChanged(link, subject);
    const store = this.#stores.get(link.account.name);
    if (store === undefined) return;
    this.#review(store, link);
    if (subject.startsWith(MESSAGES.prefix)) this.#relay(store, link, subject as Latin1);
  }

  linkClosed(link: Link): void {
    for (const { links } of this.#stores.values()) links.delete(link);
  }

  /** See `MqttHost.watchAnnouncement`. */
  watchAnnouncement({ name }: Account): () => boolean {
    return this.#confirmations.watch(this.#stores.get(name)?.links ?? []);
  }

  /** A Frond store that has announced a new filter waits for this store's other peers too. */
  #relay({ links }: AccountStore, source: Link, filter: Latin1): void {
    const { leaf, subs } = source;
    if (leaf === null || subs?.has(filter) !== true) return;
    if (!subs.has(filteredSubjectOf(leaf.remoteId))) return;
    // Interest from one hub is not announced to another.
    const isOther = (link: Link): boolean =>
      link !== source && link.leaf?.isolated === false && !(leaf.isSpoke && link.leaf.isSpoke);
    for (const link of links)
      if (isOther(link)) return this.#confirmations.relay(source, () => [...links].filter(isOther));
  }

  #review(store: AccountStore, link: Link): void {
    const { leaf } = link;
    if (leaf === null || link.state !== "active") return;
    const takesFilters =
      store.stream.offlineConsumers.size === 0 && this.#isIndependent(link, leaf);
    if (takesFilters === store.links.has(link)) return;
    if (takesFilters) this.#announceFilters(store, link);
    else this.#announceAll(store, link);
  }

  /** Whether the peer has its own MQTT store, and no Frond behind the link uses this one. */
  #isIndependent({ subs }: Link, leaf: LeafState): boolean {
    const { domain, serverId } = this.#engine.options;
    if (subs === null || leaf.remoteDomain === domain) return false;
    const scope = leaf.remoteDomain === "" ? "" : `${leaf.remoteDomain}.`;
    return (
      subs.has(utf8ToLatin1(`${SESSIONS.prefix}${scope}>`)) &&
      !subs.has(userSubjectOf(domain)) &&
      mayAnnounceTo(leaf, filteredSubjectOf(serverId))
    );
  }

  /** The filters go first, so that the peer never lacks the interest of a session. */
  #announceFilters(store: AccountStore, link: Link): void {
    if (!store.isCounted) this.#count(store, store.stream.consumerPatterns, 1);
    store.isCounted = true;
    store.links.add(link);
    this.#setFiltered(link, true);
  }

  #announceAll({ links }: AccountStore, link: Link): void {
    links.delete(link);
    this.#setFiltered(link, false);
  }

  /** The marker tells the peer's spool that it may discard the copies that match no filter. */
  #setFiltered(link: Link, isFiltered: boolean): void {
    this.#port.withhold(link, ALL_COPIES, isFiltered);
    this.#port.announceMarker(link, filteredSubjectOf(this.#engine.options.serverId), isFiltered);
  }

  #count({ account }: AccountStore, patterns: readonly Latin1[], delta: 1 | -1): void {
    for (const pattern of patterns)
      account.interest.addLocal(isSubset(pattern, ALL_COPIES) ? pattern : ALL_COPIES, "", delta);
    this.#port.interestChanged(account);
  }
}
