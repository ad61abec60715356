/**
 * Decides what interest an MQTT store announces over each leaf link.
 *
 * `$MQTT_msgs` subscribes to `$MQTT.msgs.>`, but keeps only what its consumers want: one for each
 * session, connected or not, and one for each shared group. So a link gets the consumers' filters
 * in place of that subject. Otherwise a hub would send each site the copies of all other sites.
 *
 * A broker that keeps its state in this store needs the whole subject, because its writes are
 * requests that only this store can answer. A hub gets the whole subject while such a broker is
 * behind it. A leaf node gets it unless it has a store of its own, since that costs only the copies
 * that the leaf node publishes itself.
 */
import {
  type Account,
  type Engine,
  type FeaturePort,
  isSubset,
  type Latin1,
  type Link,
  mayAnnounceTo,
} from "../../core/index.ts";
import { MESSAGES, RETAINED, userSubjectOf } from "../store/store.ts";
import { FilterConfirmations } from "./filter-confirmations.ts";
import { AnnouncedSubjects, filteredSubjectOf, hasOwnStore } from "./markers.ts";

const ALL_COPIES = `${MESSAGES.prefix}>` as Latin1;
/** A stream that only nats-server, from 2.10 on, adds to a store. */
const NATS_SERVER_STREAM = "$MQTT_qos2in";

/** What this file reads of a stream of this server. */
interface Stream {
  readonly name: string;
  readonly account: { readonly name: string; readonly streams: ReadonlyMap<string, Stream> };
  readonly consumers: ReadonlyMap<
    string,
    { readonly config: { readonly deliver_subject: string } }
  >;
  readonly config: { readonly retention: string; readonly subjects: readonly string[] };
  readonly isStopped: boolean;
  readonly consumerPatterns: readonly Latin1[];
  readonly offlineConsumers: { readonly size: number };
}

interface AccountStore {
  readonly stream: Stream;
  readonly account: Account;
  /** The links on which this server is the spoke. */
  readonly hubs: Set<Link>;
  /** The links that get the filters. */
  readonly filtered: Set<Link>;
  /** Those of them that have been told so. */
  readonly marked: Set<Link>;
  /** Whether the filters count as the account's interest. The first link starts this. */
  isCounted: boolean;
}

/** The server passes this to JetStream as its `StreamWatcher`. */
export class StoreInterest {
  readonly #engine: Engine;
  readonly #port: FeaturePort;
  readonly #stores = new Map<string, AccountStore>();
  readonly #confirmations: FilterConfirmations;
  readonly #otherStores = new AnnouncedSubjects(/^\$MQTT\.sess\./);
  /** By the inbox for JetStream's answers, which has another form in Frond. */
  readonly #natsServerBrokers = new AnnouncedSubjects(/^\$MQTT\.JSA\.[^.*]+\.>$/);

  constructor(engine: Engine, port: FeaturePort) {
    this.#engine = engine;
    this.#port = port;
    this.#confirmations = new FilterConfirmations(engine, port);
  }

  changed(stream: Stream): void {
    if (stream.name === NATS_SERVER_STREAM) this.#reviewHubs(stream);
    if (stream.name !== MESSAGES.name) return;
    const { name } = stream.account;
    const known = this.#stores.get(name);
    const { retention, subjects } = stream.config;
    const isFiltered =
      !stream.isStopped && retention === "interest" && subjects.includes(ALL_COPIES);
    if (isFiltered && known === undefined) {
      const account = this.#engine.account(name);
      const store: AccountStore = {
        stream,
        account,
        hubs: new Set(),
        filtered: new Set(),
        marked: new Set(),
        isCounted: false,
      };
      this.#stores.set(name, store);
      this.#review(store, [...account.leaves.values()]);
    } else if (!isFiltered && known?.stream === stream) {
      this.#stores.delete(name);
      for (const link of known.marked) this.#setMarked(known, link, false);
      for (const link of known.filtered) this.#setFiltered(known, link, false);
      if (known.isCounted) this.#count(known, stream.consumerPatterns, -1);
    }
  }

  patternsChanged(stream: Stream, added: readonly Latin1[], removed: readonly Latin1[]): void {
    if (stream.name === RETAINED.name) this.#reviewHubs(stream);
    const store = this.#stores.get(stream.account.name);
    if (store?.stream !== stream || !store.isCounted) return;
    this.#count(store, added, 1);
    this.#count(store, removed, -1);
  }

  /** A new link is about to get the account's interest. */
  linkOpening(link: Link): void {
    const store = this.#stores.get(link.account.name);
    if (store !== undefined) this.#review(store, [link]);
  }

  /** A leaf link has announced or withdrawn interest in `subject`. */
  peerChanged(link: Link, subject: string): void {
    if (!subject.startsWith("$MQTT.")) return;
    this.#confirmations.peerChanged(link, subject);
    this.#otherStores.peerChanged(link, subject);
    this.#natsServerBrokers.peerChanged(link, subject);
    const store = this.#stores.get(link.account.name);
    if (store === undefined) return;
    this.#review(store, [link]);
    if (subject.startsWith(MESSAGES.prefix)) this.#relay(store, link, subject as Latin1);
  }

  linkClosed(link: Link): void {
    const store = this.#stores.get(link.account.name);
    store?.hubs.delete(link);
    store?.filtered.delete(link);
    store?.marked.delete(link);
  }

  /** See `MqttHost.watchAnnouncement`. */
  watchAnnouncement({ name }: Account): () => boolean {
    const links = [...(this.#stores.get(name)?.filtered ?? [])];
    return this.#confirmations.watch(links.filter((link) => this.#otherStores.isBehind(link)));
  }

  /** A Frond store that has announced a new filter waits for this store's other peers too. */
  #relay({ filtered: links }: AccountStore, source: Link, filter: Latin1): void {
    const { leaf, subs } = source;
    if (leaf === null || subs?.has(filter) !== true) return;
    if (!subs.has(filteredSubjectOf(leaf.remoteId))) return;
    // Interest from one hub is not announced to another.
    const isOther = (link: Link): boolean =>
      link !== source &&
      this.#otherStores.isBehind(link) &&
      link.leaf?.isolated === false &&
      !(leaf.isSpoke && link.leaf.isSpoke);
    for (const link of links)
      if (isOther(link)) return this.#confirmations.relay(source, () => [...links].filter(isOther));
  }

  #reviewHubs({ account }: Stream): void {
    const store = this.#stores.get(account.name);
    if (store !== undefined) this.#review(store, [...store.hubs]);
  }

  /** Marks no link before all have their interest, because a marker sends the pending changes. */
  #review(store: AccountStore, links: readonly Link[]): void {
    const active = links.filter(({ state }) => state === "active");
    for (const link of active) if (link.leaf?.isSpoke === true) store.hubs.add(link);
    for (const link of active) this.#setFiltered(store, link, this.#takesFilters(store, link));
    for (const link of active)
      this.#setMarked(store, link, store.filtered.has(link) && hasOwnStore(link));
  }

  #takesFilters({ stream }: AccountStore, link: Link): boolean {
    const { leaf, subs } = link;
    const { domain, serverId } = this.#engine.options;
    if (leaf === null || stream.offlineConsumers.size > 0) return false;
    if (subs?.has(userSubjectOf(domain)) === true) return false;
    if (leaf.isSpoke) return !this.#hasOtherUser(stream, link);
    // Without the marker, a leaf node's spool could keep the unwanted copies.
    const getsMarker = mayAnnounceTo(leaf, filteredSubjectOf(serverId));
    return leaf.remoteDomain !== domain && hasOwnStore(link) && getsMarker;
  }

  /**
   * Finds the brokers that use this store without announcing `$MQTT.uses`, such as nats-server.
   * Each broker reads the retained messages through a consumer. That of a nats-server expires in a
   * long outage, so any nats-server broker counts once one has created its own stream here.
   */
  #hasOtherUser({ account: { streams } }: Stream, link: Link): boolean {
    if (streams.has(NATS_SERVER_STREAM) && this.#natsServerBrokers.isBehind(link)) return true;
    for (const { config } of streams.get(RETAINED.name)?.consumers.values() ?? [])
      if (link.subs?.has(config.deliver_subject) === true) return true;
    return false;
  }

  /** The filters go first, so that the peer never lacks the interest of a session. */
  #setFiltered(store: AccountStore, link: Link, isFiltered: boolean): void {
    if (isFiltered === store.filtered.has(link)) return;
    if (!store.isCounted) this.#count(store, store.stream.consumerPatterns, 1);
    store.isCounted = true;
    if (isFiltered) store.filtered.add(link);
    else store.filtered.delete(link);
    this.#port.withhold(link, ALL_COPIES, isFiltered);
  }

  /** The marker tells the peer's spool that it may discard the copies that match no filter. */
  #setMarked({ marked }: AccountStore, link: Link, isMarked: boolean): void {
    if (isMarked === marked.has(link)) return;
    if (isMarked) marked.add(link);
    else marked.delete(link);
    this.#port.announceMarker(link, filteredSubjectOf(this.#engine.options.serverId), isMarked);
  }

  #count({ account }: AccountStore, patterns: readonly Latin1[], delta: 1 | -1): void {
    for (const pattern of patterns)
      account.interest.addLocal(isSubset(pattern, ALL_COPIES) ? pattern : ALL_COPIES, "", delta);
    this.#port.interestChanged(account);
  }
}
