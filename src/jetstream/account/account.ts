/** JetStream of one account: its streams, limits and usage. */
import { messageOf, PatternIndex, rfc3339, some, stackOf, type Task } from "../../core/index.ts";
import { AccountContext, type ServerContext } from "../base/context.ts";
import { apiError } from "../base/errors.ts";
import type { Closable } from "../base/host.ts";
import { attachSourcing } from "../sourcing/index.ts";
import type { MessageStore, StorageKind, StreamStorage } from "../store/index.ts";
import { settingsOf, type StreamConfig } from "../stream/config.ts";
import { decodeStreamMeta, encodeStreamMeta, type StreamMeta } from "../stream/meta.ts";
import { OfflineAssets } from "../stream/offline.ts";
import { overlapTest } from "../stream/overlap-index.ts";
import { Stream, type StreamOwner, type StreamWatcher } from "../stream/stream.ts";
import { StreamRecovery } from "./recovery.ts";

/** What an account needs of its server. */
export interface AccountServer extends ServerContext {
  readonly storage: StreamStorage;
  readonly watcher: StreamWatcher | null;
}

export class JetStreamAccount extends AccountContext<AccountServer> implements StreamOwner {
  readonly streams = new Map<string, Stream>();
  readonly bySubject = new PatternIndex<Stream>();
  readonly offline = new OfflineAssets();
  /** Why the account's folder could not be listed, or null. Any stream may then exist. */
  unlisted: string | null = null;
  /** Backups and restores in progress. */
  readonly transfers = new Set<Closable & { readonly restoredName?: string }>();
  configVersion = 0;
  #isStopped = false;

  get watcher(): StreamWatcher | null {
    return this.server.watcher;
  }

  requireStream(name: string): Stream {
    const stream = this.streams.get(name);
    if (stream !== undefined) return stream;
    this.checkNotOffline(name);
    throw apiError("streamNotFound");
  }

  checkNotOffline(name: string): void {
    this.checkIsListed();
    const offline = this.offline.find(name);
    if (offline !== undefined) throw apiError("streamOfflineReason", offline.reason);
  }

  checkIsListed(): void {
    if (this.unlisted !== null) throw apiError("streamOfflineReason", this.unlisted);
  }

  /** Throws if the limits leave no room for this stream. A stream of that name is not counted. */
  checkRoomFor(config: StreamConfig): void {
    // A reload may have disabled the account while a request was running.
    if (this.#isStopped) throw apiError("notEnabledForAccount");
    const { maxStreams } = this.requireLimits();
    const existing = this.streams.get(config.name)?.config;
    const others = this.streams.size - (existing === undefined ? 0 : 1);
    if (maxStreams > 0 && others >= maxStreams) throw apiError("maximumStreamsLimit");
    this.checkMaxConsumers(config);
    const own = existing?.storage === config.storage ? Math.max(existing.max_bytes, 0) : 0;
    this.checkReservation(config.storage, (config.max_bytes < 0 ? 1 : config.max_bytes) - own);
  }

  /** Throws if the stream would allow more consumers than the account does. */
  checkMaxConsumers({ max_consumers }: StreamConfig): void {
    const { maxConsumers } = this.requireLimits();
    if (maxConsumers > 0 && max_consumers > maxConsumers) throw apiError("maximumConsumersLimit");
  }

  /** Throws unless the account and the server can reserve this many more bytes. */
  checkReservation(kind: StorageKind, bytes: number): void {
    const limit = kind === "memory" ? "maxMemory" : "maxStorage";
    const accountLimit = this.requireLimits()[limit];
    const fitsAccount = accountLimit < 0 || this.usage[kind].reserved + bytes <= accountLimit;
    if (fitsAccount && this.server.admits(kind, this.server.usage[kind].reserved + bytes)) return;
    throw apiError(kind === "memory" ? "memoryResourcesExceeded" : "storageResourcesExceeded");
  }

  /** At least the streams with a subject that overlaps one of these. */
  streamsNear(subjects: readonly string[]): Stream[] {
    // A stream leaves `streams` when it starts to shut down, and the index when it has finished.
    return this.bySubject.overlapping(subjects).filter((one) => this.streams.get(one.name) === one);
  }

  /** Whether a subject of the config collides with one of another stream, when the task ends. */
  *overlapsOtherStream({ name, subjects }: StreamConfig): Task<boolean> {
    const overlaps = yield* overlapTest(subjects);
    let version;
    // A stream may be updated or restored meanwhile.
    while (version !== this.configVersion) {
      version = this.configVersion;
      if (yield* some(this.#subjectsNear(subjects, name), overlaps)) return true;
    }
    return false;
  }

  /** Makes the empty store of a new stream. The config has passed `checkStreamConfig`. */
  createStore(config: StreamConfig, created = rfc3339(this.host.date())): MessageStore {
    try {
      const meta = encodeStreamMeta({ config, created });
      const store = this.server.storage.create(this.name, config.name, config.storage, meta);
      store.configure(settingsOf(config));
      return store;
    } catch (cause) {
      const label = `${this.name} > ${config.name}`;
      this.host.log("warn", `Stream create failed for '${label}': ${messageOf(cause)}`);
      throw apiError("streamCreate", "error creating store for stream");
    }
  }

  /** Starts the stream of a store from `createStore`, which a restore may have filled. */
  *startStream(store: MessageStore, beforeStart?: (stream: Stream) => Task): Task<Stream> {
    const stream = this.openStream(store, decodeStreamMeta(store.meta));
    yield* attachSourcing(stream);
    if (beforeStart !== undefined) yield* beforeStart(stream);
    if (!stream.isStopped) yield* stream.start();
    if (stream.isStopped) throw apiError("streamNotFound");
    stream.advise("create");
    return stream;
  }

  /** Adds the stream of a store, without starting it. */
  openStream(store: MessageStore, meta: StreamMeta): Stream {
    const stream = new Stream(this, store, meta);
    this.streams.set(stream.name, stream);
    return stream;
  }

  /** Opens the stored streams. Whatever fails is offline. */
  recover(): void {
    let found;
    try {
      found = this.server.storage.recover(this.name);
    } catch (cause) {
      this.unlisted = `the streams of its account cannot be listed: ${messageOf(cause)}`;
      this.host.log("error", `  All streams of '${this.name}' are offline: ${messageOf(cause)}`);
      return;
    }
    new StreamRecovery(this).run(found);
  }

  reopen(stream: Stream): void {
    new StreamRecovery(this).reopen(stream);
  }

  stop(): void {
    this.#isStopped = true;
    for (const transfer of this.transfers) transfer.close();
    for (const stream of this.streams.values()) {
      try {
        stream.stop();
      } catch (cause) {
        this.host.log("error", `Cannot stop stream '${stream.label}': ${stackOf(cause)}`);
      }
    }
    this.offline.clear();
  }

  *#subjectsNear(subjects: readonly string[], except: string): Generator<string> {
    for (const { config } of this.streamsNear(subjects))
      if (config.name !== except) yield* config.subjects;
  }
}
