/**
 * The filters of a session, in the order that numbers the copies of a message.
 *
 * A filter that leaves the session's consumer may first have a backlog to finish: all its stored messages if it is
 * lowered to QoS 0, and those that were sent if it is removed. It stays in the consumer until they are settled.
 */
import { effort, type Latin1, type Millis, type Timer } from "../../core/index.ts";
import { parseFilter } from "../messages/topic.ts";
import { REASON } from "../packets/codes.ts";
import type { Feed } from "../store/feed.ts";
import type { Backlog } from "../store/session-record.ts";
import type { Store } from "../store/store.ts";
import type { Deliveries } from "./deliveries.ts";
import { Filter, NO_LOCAL } from "./filter.ts";
import type { OutgoingClient } from "./outgoing.ts";
import { consumerFor } from "./share-reader.ts";

/** The record and the consumer's configuration are each written in one step, so they are limited. */
export const MAX_STORED_FILTER_BYTES = 1024 * 1024;
const STORED_FILTER_OVERHEAD = 64;
/** How long after an acknowledgement the backlogs are checked, so that a burst shares one check. */
const BACKLOG_CHECK_DELAY: Millis = 250;

interface Owner {
  readonly client: OutgoingClient & { filterAdded(filter: Filter): void };
  readonly deliveries: Deliveries;
  filterRemoved(filter: Filter): void;
  checkBacklogs(): void;
}

export class SessionFilters {
  hasNoLocal = false;
  /** Whether a filter that reads the store has changed since the consumers were updated. */
  areConsumersStale = false;
  readonly #store: Store;
  readonly #owner: Owner;
  /** It also holds the removed filters that have a backlog. */
  readonly #byText = new Map<Latin1, Filter>();
  #storedFilterBytes = 0;
  /** The filters that have a backlog, and the timer that checks them. Both are created for the first one. */
  #finishing: Set<Filter> | null = null;
  #timer: Timer | null = null;

  constructor(store: Store, owner: Owner) {
    this.#store = store;
    this.#owner = owner;
  }

  /** The number of filters that are not removed. */
  get count(): number {
    return this.#byText.size - this.finishing.filter(({ isRemoved }) => isRemoved).length;
  }

  get finishing(): Filter[] {
    return [...(this.#finishing ?? [])];
  }

  get(text: Latin1): Filter | undefined {
    return this.#byText.get(text);
  }

  values(): Iterable<Filter> {
    return this.#byText.values();
  }

  /** Returns false if the filter would take the stored filters above `limit`. */
  countStored(filter: Filter, limit: number): boolean {
    if (filter.storedSize > 0) return true;
    const size = filter.subs.length * (STORED_FILTER_OVERHEAD + filter.text.length);
    if (this.#storedFilterBytes + size > limit) return false;
    this.#storedFilterBytes += filter.storedSize = size;
    return true;
  }

  /** Finds the filter with this text, or subscribes to it. Returns the reason if it is refused. */
  findOrAdd(text: Latin1): Filter | number {
    const known = this.#byText.get(text);
    // A reload may have removed its subscriptions.
    if (known?.subs.some(({ closed }) => closed) === false) return known;
    const { link } = this.#owner.client;
    if (link.state !== "active" || link.shutdown.isDisconnected) return known ?? REASON.unspecified;
    if (known !== undefined) this.remove(known);
    effort.steps += text.length;
    const parsed = parseFilter(text);
    if (parsed === null) return REASON.badFilter;
    const filter = new Filter(text, parsed);
    const code = filter.subscribe(this.#store.context.engine, link);
    if (code !== REASON.success) return code;
    if (known !== undefined) this.#inherit(filter, known);
    this.#byText.set(text, filter);
    this.#owner.client.filterAdded(filter);
    return filter;
  }

  #inherit(filter: Filter, earlier: Filter): void {
    filter.consumers = earlier.consumers;
    filter.backlogs = earlier.backlogs;
    filter.storedSize = earlier.storedSize;
    this.#finishing?.delete(earlier);
    this.#watchBacklog(filter);
  }

  /**
   * A reconnect must repeat the filter's open deliveries from `feed`, which is null if the session is not stored.
   * Those of a shared subscription go to the group's other members instead.
   */
  unsubscribe(filter: Filter, feed: Feed | null): void {
    const { lastSent } = this.#owner.deliveries;
    const taken = Math.max(lastSent, feed?.lastTaken ?? 0);
    filter.keepBacklog(taken);
    filter.limitBacklogs(lastSent, taken);
    if (feed === null || filter.queue !== "" || taken <= feed.floor) filter.backlogs = [];
    this.remove(filter);
  }

  /** A filter with a backlog keeps its place and its part of the size limit. */
  remove(filter: Filter): void {
    filter.unsubscribe(this.#store.context.engine);
    this.#owner.filterRemoved(filter);
    this.areConsumersStale ||= filter.qos > 0 || filter.backlogs.length > 0;
    for (const sub of filter.subs) this.#owner.deliveries.filters.delete(sub);
    this.#watchBacklog(filter);
    if (filter.backlogs.length > 0) return;
    this.#byText.delete(filter.text);
    this.#storedFilterBytes -= filter.storedSize;
    filter.storedSize = 0;
  }

  activate(filter: Filter, options: number, id: number): void {
    this.areConsumersStale ||= filter.qos !== (options & 3);
    this.hasNoLocal ||= (options & NO_LOCAL) !== 0;
    filter.options = options;
    filter.id = id;
    // The record is written before the member joins.
    if (filter.queue !== "" && filter.qos > 0 && filter.consumers.length === 0)
      filter.consumers = [
        consumerFor({ store: this.#store, filter, link: this.#owner.client.link }).name,
      ];
    for (const sub of filter.subs) this.#owner.deliveries.filters.set(sub, filter);
    this.#watchBacklog(filter);
  }

  /** Removes the backlogs of a filter that are finished. Returns whether there were any. */
  dropBacklogs(filter: Filter, isFinished: (backlog: Backlog) => boolean): boolean {
    if (!filter.backlogs.some(isFinished)) return false;
    this.areConsumersStale = true;
    filter.backlogs = filter.backlogs.filter((backlog) => !isFinished(backlog));
    if (filter.isRemoved) this.remove(filter);
    else this.#watchBacklog(filter);
    return true;
  }

  /** Schedules the owner's `checkBacklogs`, if a filter has a backlog. */
  checkSoon(): void {
    if (this.#timer?.at === 0 && this.#finishing?.size !== 0)
      this.#timer.set(this.#store.context.engine.now + BACKLOG_CHECK_DELAY);
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #watchBacklog(filter: Filter): void {
    if (filter.backlogs.length === 0) return void this.#finishing?.delete(filter);
    (this.#finishing ??= new Set()).add(filter);
    this.#timer ??= this.#store.context.port.timer(() => this.#owner.checkBacklogs());
    this.checkSoon();
  }
}
