/** One stream in the folder of a nats-server, and how it is copied into a store. */
import { finish, messageOf, rfc3339, wallTime } from "../../core/index.ts";
import { MalformedError, pause, readFile, StorageError, textOf } from "../../storage/index.ts";
import type { Disk, Steps, StorageHost } from "../../storage/index.ts";
import { decode, optional, record, time, type Codec } from "../base/codec.ts";
import * as consumers from "../consumer/index.ts";
import { saveImportedPosition } from "../sourcing/position.ts";
import type { MessageStore, MessageView } from "../store/index.ts";
import { STREAM_CONFIG } from "../stream/config.ts";
import type { StreamMeta } from "../stream/meta.ts";
import { type BlockVisitor, readBlock } from "./foreign-block.ts";
import { isIndexed, readBlockIndex, readConsumerState } from "./foreign-state.ts";
import { readIndex, readSources } from "./foreign-state.ts";
import type { BlockIndex, ForeignIndex, ForeignSources } from "./foreign-state.ts";
import { SUM_BYTES } from "./highway-hash.ts";

const STREAM_META = record("FileStreamInfo", { ...STREAM_CONFIG.members, created: optional(time) });
const CONSUMER_META = record("FileConsumerInfo", {
  ...consumers.CONSUMER_CONFIG.members,
  created: optional(time),
});
const UNKNOWN_TIME = rfc3339(wallTime(0));

const indexOf = (block: number): string => `msgs/${block}.idx`;

interface Block {
  readonly number: number;
  readonly path: string;
  readonly size: number;
}

export class ForeignStream {
  readonly account: string;
  readonly name: string;
  readonly label: string;
  readonly folder: string;
  /** In ascending order. */
  readonly blocks: readonly Block[];
  readonly #disk: Disk;
  readonly #host: StorageHost;

  constructor(disk: Disk, host: StorageHost, account: string, name: string) {
    this.#disk = disk;
    this.#host = host;
    this.account = account;
    this.name = name;
    this.label = `${account} > ${name}`;
    this.folder = `${account}/streams/${name}`;
    // nats-server replaces `msgs` with `__new_msgs__` during a purge.
    const isPurging = !disk.list(this.folder).includes("msgs");
    const messages = `${this.folder}/${isPurging ? "__new_msgs__" : "msgs"}`;
    this.blocks = disk
      .list(messages)
      .filter((file) => /^\d+\.blk$/.test(file))
      .map((file) => ({ number: Number.parseInt(file, 10), path: `${messages}/${file}` }))
      .map((block) => ({ ...block, size: disk.size(block.path) }))
      .sort((a, b) => a.number - b.number);
  }

  get bytes(): number {
    return this.blocks.reduce((sum, block) => sum + block.size, 0);
  }

  /** A folder without a config and without messages is what a crash during creation leaves. */
  get exists(): boolean {
    return this.#disk.size(`${this.folder}/meta.inf`) > 0 || this.bytes > 0;
  }

  /** Throws a `MalformedError` if the stream cannot be imported. */
  readMeta(): StreamMeta {
    if (this.#disk.size(`${this.folder}/meta.key`) >= 0)
      throw new MalformedError("it is encrypted");
    const { created = UNKNOWN_TIME, ...config } = this.#readJson(this.folder, STREAM_META);
    if (config.name !== this.name) throw new MalformedError("meta.inf names another stream");
    return { created, config: { ...config, storage: "file", num_replicas: 1 } };
  }

  /** `progress` receives the number of bytes that have been read. */
  *copyMessages(store: MessageStore, progress: (bytes: number) => void): Steps {
    const index = this.#readState("msgs/index.db", (file) => readIndex(this.name, file));
    const copy = new MessageCopy(store, index, this.#readState("sources.db", readSources));
    const isIndexCurrent = index !== null && this.#isCurrent(index);
    let done = 0;
    for (const block of this.blocks) {
      const own = this.#readState(indexOf(block.number), readBlockIndex);
      this.#readBlock(block, (kind, message) => {
        const isRemoved = kind === "message" && own?.hasRemoved(message.seq) === true;
        copy.record(isRemoved ? "placeholder" : kind, message, block.number, isIndexCurrent);
      });
      if (own !== null) copy.blockEnded(own);
      yield (committed) => store.whenCommitted(committed);
      progress((done += block.size));
    }
    copy.finish();
  }

  *copyConsumers(store: MessageStore): Steps<number> {
    let count = 0;
    for (const name of this.#disk.list(`${this.folder}/obs`)) {
      const folder = `${this.folder}/obs/${name}`;
      if (this.#disk.size(`${folder}/meta.inf`) <= 0) continue;
      const { created = UNKNOWN_TIME, ...given } = this.#readJson(folder, CONSUMER_META);
      const config = { ...given, name, num_replicas: Math.min(given.num_replicas, 1) };
      const copy = store.createConsumer(
        name,
        consumers.encodeConsumerMeta({ config, created }),
        false,
      );
      const state = this.#readState(`obs/${name}/o.dat`, readConsumerState);
      if (state !== null)
        copy.replace(consumers.encodeConsumerState(finish(consumers.fromPortableState(state))));
      count++;
      yield pause;
    }
    return count;
  }

  #readBlock({ number, path, size }: Block, record: BlockVisitor["record"]): void {
    const damage = (offset: number, length: number): void => {
      const place = `${length} damaged bytes at offset ${offset} of ${this.#disk.describe(path)}`;
      this.#host.log("error", `  Import of stream '${this.label}' skips ${place}`);
    };
    try {
      const file = readFile(this.#disk, path) ?? new Uint8Array(0);
      readBlock(this.name, number, file, { record, damage });
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      damage(0, size);
    }
  }

  #isCurrent({ lastBlock, lastSum }: ForeignIndex): boolean {
    const last = this.blocks.at(-1);
    if (last?.number !== lastBlock || last.size < SUM_BYTES) return false;
    const sum = new Uint8Array(SUM_BYTES);
    this.#disk.read(last.path, last.size - SUM_BYTES, sum);
    return sum.every((byte, i) => byte === lastSum[i]);
  }

  #readJson<T>(folder: string, codec: Codec<T>): T {
    const path = `${folder}/meta.inf`;
    const file = readFile(this.#disk, path) ?? new Uint8Array(0);
    try {
      return decode(textOf(file), codec);
    } catch (cause) {
      throw new MalformedError(`${this.#disk.describe(path)} is damaged (${messageOf(cause)})`);
    }
  }

  /** Without a state file, messages may be delivered again, but none is lost. */
  #readState<T>(name: string, read: (file: Uint8Array) => T): T | null {
    const path = `${this.folder}/${name}`;
    const file = readFile(this.#disk, path);
    try {
      return file === null || file.length === 0 ? null : read(file);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.#host.log("warn", `  Import ignores ${this.#disk.describe(path)}: ${error.message}`);
      return null;
    }
  }
}

/** Applies the records of a stream's blocks, in order, to a store. */
class MessageCopy {
  readonly #store: MessageStore;
  readonly #index: ForeignIndex | null;
  #sources: ForeignSources | null;
  /** The highest sequence that is known to be used, and its time. */
  #last = { seq: 0, time: wallTime(0), nanos: 0 };

  constructor(store: MessageStore, index: ForeignIndex | null, sources: ForeignSources | null) {
    this.#store = store;
    this.#index = index;
    this.#sources = sources;
    if (index !== null) this.#last = { seq: index.lastSeq, ...index.lastTime };
  }

  record(kind: string, message: MessageView, block: number, isIndexCurrent: boolean): void {
    const store = this.#store;
    const { seq, time, nanos } = message;
    if (seq > this.#last.seq) this.#last = { seq, time, nanos };
    if (kind === "tombstone" && !isIndexCurrent) store.remove(seq);
    if (kind !== "message" || seq <= store.lastSeq) return;
    // Even an outdated index is right about the removal of messages that are older than itself.
    const index = this.#index;
    const isCovered = index !== null && seq <= index.lastSeq && time <= index.lastTime.time;
    if (index !== null && (isIndexCurrent || isCovered) && !isIndexed(index, block, seq)) return;
    if (seq >= (this.#sources?.nextSeq ?? Infinity)) this.#saveSources();
    store.skipTo(seq - 1);
    if (store.store(message) === 0) throw store.failure ?? new StorageError("io", "cannot store");
  }

  /** The block of an emptied stream has no records, so only its index knows the last sequence. */
  blockEnded({ lastSeq, lastTime }: BlockIndex): void {
    if (lastSeq > this.#last.seq) this.#last = { seq: lastSeq, ...lastTime };
  }

  finish(): void {
    const last = this.#last;
    if (last.seq > this.#store.lastSeq && last.time > 0) this.#store.setLastTime(last);
    this.#store.skipTo(last.seq);
    this.#saveSources();
  }

  #saveSources(): void {
    for (const { name, seq, identity } of this.#sources?.positions ?? []) {
      saveImportedPosition(this.#store, name, seq, identity);
    }
    this.#sources = null;
  }
}
