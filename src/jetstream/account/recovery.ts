/**
 * Starts the stored streams of an account, each on its own:
 *
 * 1. It opens all streams, because the start of one depends on the others' messages.
 * 2. It starts each stream with its consumers, mirror and sources.
 * 3. After an exception in a start, it stops that stream without writing, and repeats both steps for it
 *    without the saved index. After another exception, the stream is offline.
 */
import {
  commas,
  finish,
  formatDuration,
  messageOf,
  type Millis,
  stackOf,
} from "../../core/index.ts";
import { isUntried } from "../../storage/index.ts";
import { consumersOf, recoverConsumers } from "../consumer/index.ts";
import { attachSourcing } from "../sourcing/index.ts";
import type { MessageStore, Recovered, StreamStorage } from "../store/index.ts";
import { decodeStreamMeta, type StreamMeta, subjectsInMeta } from "../stream/meta.ts";
import { skipSequencesOfSessions } from "../stream/mqtt-sessions.ts";
import type { OfflineAsset, OfflineAssets } from "../stream/offline.ts";
import type { Stream, StreamOwner } from "../stream/stream.ts";

/** What recovery needs of the account. */
interface RecoveringAccount extends StreamOwner {
  readonly server: StreamOwner["server"] & { readonly storage: StreamStorage };
  readonly offline: OfflineAssets;
  openStream(store: MessageStore, meta: StreamMeta): Stream;
}

type Found = Recovered<MessageStore>;

export class StreamRecovery {
  readonly #account: RecoveringAccount;
  /** The age of the account's newest message. */
  #downtime: Millis = Infinity;
  /** The consumers in memory of a stream that is opened again. */
  #carried: ((stream: Stream) => void)[] = [];

  constructor(account: RecoveringAccount) {
    this.#account = account;
  }

  run(all: readonly Found[], isRetry = false): void {
    const { server } = this.#account;
    const opened = new Map<Found, Stream>();
    const failures = new Map<Found, unknown>();
    for (const found of all) {
      try {
        const stream = this.#open(found);
        if (stream !== null) opened.set(found, stream);
      } catch (cause) {
        failures.set(found, cause);
      }
    }
    server.diskLimit.recovered(server.usage.file.used);
    for (const [found, stream] of opened) {
      try {
        this.#start(found, stream, isRetry);
      } catch (cause) {
        failures.set(found, cause);
      }
    }
    for (const [found, cause] of failures) {
      if (isRetry || isUntried(cause)) this.#putOffline(found, messageOf(cause));
      else this.#retry(found, cause);
    }
  }

  /** Starts a running stream again from its files, which have the messages that it has hidden. */
  reopen(stream: Stream): void {
    const { host, offline } = this.#account;
    const { name, store } = stream;
    const found: Found = { name, store, destroy: () => store.destroy() };
    const waiting = this.#offline(found, "it is being opened again");
    host.log("notice", `Stream '${stream.label}' is opened again, because the date was set back`);
    this.#carried = consumersOf(stream).flatMap((consumer) => consumer.carryOver() ?? []);
    stream.stop();
    offline.set(name, waiting);
    store.reload((failure) => {
      host.defer(() => {
        if (offline.get(name) !== waiting) return;
        offline.delete(name);
        if (failure === null) this.run([found]);
        else this.#retry(found, failure);
      });
    });
  }

  /** Null if the stream is offline. */
  #open(found: Found): Stream | null {
    const { host, name } = this.#account;
    const { store } = found;
    if (store === null) return this.#putOffline(found, found.reason);
    const began = host.now();
    host.log("notice", `  Starting restore for stream '${name} > ${found.name}'`);
    let meta;
    try {
      meta = decodeStreamMeta(store.meta);
    } catch (cause) {
      return this.#putOffline(found, messageOf(cause));
    }
    const stream = this.#account.openStream(store, meta);
    const { clock, label } = stream;
    const time = store.lastTime()?.time ?? -Infinity;
    this.#downtime = Math.min(this.#downtime, clock.date() - clock.dateOf(store.lastSeq, time));
    const count = commas(store.messages);
    const took = formatDuration(Math.round(host.now() - began));
    host.log("notice", `  Restored ${count} messages for stream '${label}' in ${took}`);
    return stream;
  }

  #start(found: Found, stream: Stream, isRetry: boolean): void {
    let consumers;
    try {
      consumers = stream.store.recoverConsumers();
    } catch (cause) {
      // Without its consumers, an interest stream would drop their messages.
      return void this.#putOffline(found, `its consumers cannot be listed: ${messageOf(cause)}`);
    }
    // Before the consumers start, because recovery may shorten a mirror.
    finish(attachSourcing(stream));
    skipSequencesOfSessions(stream);
    stream.expiry.recovered(this.#downtime);
    recoverConsumers(stream, consumers, !isRetry);
    for (const resume of this.#carried) resume(stream);
    finish(stream.start());
  }

  /** The stream is offline until the writes of the failed attempt have ended, which is usually at once. */
  #retry(found: Found, cause: unknown): void {
    const { host, name, offline, server } = this.#account;
    const text = `Stream '${name} > ${found.name}' is opened again, without its saved index`;
    host.log("warn", `  ${text}, because its start has failed: ${stackOf(cause)}`);
    const waiting = this.#offline(found, messageOf(cause));
    offline.set(found.name, waiting);
    this.#abandon(found, () => {
      if (offline.get(found.name) !== waiting) return;
      offline.delete(found.name);
      const again = server.storage.reopen(name, found.name);
      if (again !== null) this.run([again], true);
    });
  }

  #putOffline(found: Found, reason: string): null {
    const { host, name, offline } = this.#account;
    host.log("error", `  Stream '${name} > ${found.name}' is offline: ${reason}`);
    offline.set(found.name, this.#offline(found, reason));
    this.#abandon(found);
    return null;
  }

  #offline(found: Found, reason: string): OfflineAsset {
    const { name, server } = this.#account;
    const meta = found.store?.meta ?? server.storage.metaOfOffline(name, found.name);
    return { reason, subjects: subjectsInMeta(meta), destroy: () => found.destroy() };
  }

  /** Retires the store first, so that nothing which the stream does while it stops reaches the disk. */
  #abandon({ name, store }: Found, then?: () => void): void {
    const { host, streams } = this.#account;
    let left = 2;
    const ended = (): void => {
      if (--left === 0) then?.();
    };
    store?.retire(ended);
    try {
      streams.get(name)?.abandon();
    } catch (cause) {
      host.log("error", `  Cannot stop stream '${name}': ${stackOf(cause)}`);
    }
    ended();
  }
}
