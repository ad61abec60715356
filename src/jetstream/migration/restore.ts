/** `STREAM.RESTORE`: receives a backup in chunks. The stream appears only once it is complete. */
import {
  effort,
  finish,
  formatDuration,
  friendlyBytes,
  type JsonObject,
  LinkedQueue,
  messageOf,
  printable,
  type RawJson,
  rfc3339,
  type Task,
  writeJson,
} from "../../core/index.ts";
import { ByteWriter, S2Decoder, utf8ToLatin1, type Latin1, type Millis } from "../../core/index.ts";
import { type Completion, MalformedError, StorageError } from "../../storage/index.ts";
import type { JetStreamAccount } from "../account/account.ts";
import { checkStreamConfig } from "../account/config-check.ts";
import { originFilterFault } from "../account/config-origins.ts";
import { newNuid } from "../base/advisories.ts";
import { int64, listOf, mapOf, optional, record, time, uint64 } from "../base/codec.ts";
import { ApiError, apiError } from "../base/errors.ts";
import type { Closable, Inbound, Timer } from "../base/host.ts";
import { OUT_OF_MEMORY } from "../base/memory.ts";
import { replyOf, send, waitingSize } from "../base/messaging.ts";
import type { Work } from "../base/worker.ts";
import { consumersOf, restoreConsumer } from "../consumer/index.ts";
import type { MessageStore } from "../store/index.ts";
import { settingsOf, STREAM_CONFIG, type StreamConfig } from "../stream/config.ts";
import { encodeStreamMeta } from "../stream/meta.ts";
import type { Stream } from "../stream/stream.ts";
import { ArchiveReader } from "./archive.ts";
import { BackupLoader, consumerFault } from "./backup-loader.ts";
import { MAX_TRANSFERS, TOO_MANY_TRANSFERS } from "./snapshot.ts";

const STALL_TIMEOUT: Millis = 5000;
/** A client waits for each chunk's answer, so it never comes near this limit. */
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;
/** How much is decompressed before the restore waits for the disk, and how much is read in one step. */
const WRITE_BYTES = 1024 * 1024;
const STEP_BYTES = 32 * 1024;

/** The state is ignored in favour of the one in the archive. Strict decoding needs its members. */
export const RESTORE_REQUEST = record("JSApiStreamRestoreRequest", {
  config: STREAM_CONFIG,
  state: record("StreamState", {
    messages: uint64,
    bytes: uint64,
    first_seq: uint64,
    first_ts: optional(time),
    last_seq: uint64,
    last_ts: optional(time),
    num_subjects: int64,
    subjects: mapOf(uint64),
    num_deleted: int64,
    deleted: listOf(uint64),
    lost: optional(record("LostStreamData", { msgs: listOf(uint64), bytes: uint64 })),
    consumer_count: int64,
  }),
});

/**
 * A backup from a larger disk may reserve more than this disk has. If its `size` bytes of messages fit,
 * the stream gets half of the unreserved space, or as much as they need. A configured limit still refuses it.
 */
export function fittedToDisk(
  account: JetStreamAccount,
  config: StreamConfig,
  size: number,
): StreamConfig {
  const { diskLimit, usage } = account.server;
  const { name, storage, max_bytes } = config;
  if (storage !== "file" || !diskLimit.isDerived || account.streams.has(name)) return config;
  if (diskLimit.admits(usage.file.reserved + max_bytes)) return config;
  const room = diskLimit.bytes - usage.file.reserved;
  if (size >= room) return config;
  const fitted = Math.max(size, Math.ceil(room / 2));
  const change = `from ${friendlyBytes(max_bytes)} to ${friendlyBytes(fitted)}`;
  account.server.warnRarely(
    `The restore of '${account.name} > ${printable(name)}' lowers its max_bytes ${change}, to fit the disk`,
  );
  return { ...config, max_bytes: fitted };
}

/** Returns the members of the response. `client` gives the requester for advisories. */
export function* startRestore(
  account: JetStreamAccount,
  given: StreamConfig,
  client: () => RawJson,
): Task<JsonObject> {
  const config = yield* checkStreamConfig(account, given);
  if (config.num_replicas > 1) throw apiError("streamReplicasNotSupported");
  yield* checkVacancy(account, config);
  const fault = originFilterFault(config);
  if (fault !== null) throw apiError("streamRestore", fault);
  if (account.transfers.size >= MAX_TRANSFERS) throw apiError("streamRestore", TOO_MANY_TRANSFERS);
  try {
    const transfer = new Restore(client, account, config);
    account.transfers.add(transfer);
    return { deliver_subject: transfer.subject };
  } catch (cause) {
    throw cause instanceof StorageError ? apiError("streamRestore", cause.message) : cause;
  }
}

function* checkVacancy(account: JetStreamAccount, config: StreamConfig): Task {
  const overlaps = yield* account.overlapsOtherStream(config);
  account.checkRoomFor(config);
  account.checkIsListed();
  if (account.streams.has(config.name) || account.offline.find(config.name) !== undefined) {
    throw apiError("streamNameExistRestoreFailed");
  }
  if (overlaps) throw apiError("streamSubjectOverlap");
}

/** Waits for an operation of the store, and throws its error. */
function* completed(start: (done: Completion) => void): Work {
  const errors: StorageError[] = [];
  yield (resume) =>
    start((error) => {
      if (error !== null) errors.push(error);
      resume();
    });
  if (errors[0] !== undefined) throw errors[0];
}

interface Chunk {
  /** Empty at the end of the backup. */
  readonly bytes: Uint8Array;
  readonly reply: Latin1;
  readonly memory: number;
}

class Restore implements Closable {
  readonly subject: string;
  readonly #client: () => RawJson;
  readonly #account: JetStreamAccount;
  readonly #config: StreamConfig;
  readonly #label: string;
  readonly #began: Millis;
  readonly #startDate: string;
  readonly #loader: BackupLoader;
  readonly #archive: ArchiveReader;
  readonly #decoder = new S2Decoder();
  /** The decoder's output. New buffers would cause full garbage collections. */
  readonly #plain = new ByteWriter();
  readonly #subscription: Closable;
  readonly #stall: Timer;
  /** Null once the restore has ended, or the draft has become the stream. */
  #draft: MessageStore | null;
  /** The first chunk is being processed. */
  readonly #chunks = new LinkedQueue<Chunk>();
  #work: Work | null = null;
  #queuedBytes = 0;
  #receivedBytes = 0;

  constructor(client: () => RawJson, account: JetStreamAccount, config: StreamConfig) {
    const { host, server, bus } = account;
    this.#client = client;
    this.#account = account;
    this.#config = config;
    this.#label = `${account.name} > ${config.name}`;
    this.#began = host.now();
    this.#startDate = rfc3339(host.date());
    const meta = encodeStreamMeta({ config, created: this.#startDate });
    this.#draft = server.storage.createDraft(account.name, config.name, config.storage, meta);
    this.#draft.configure({ ...settingsOf(config), isAsync: false });
    this.#loader = new BackupLoader(account, config, this.#draft);
    this.#archive = new ArchiveReader(this.#loader);
    this.subject = `$JS.SNAPSHOT.RESTORE.${config.name}.${newNuid(host)}`;
    this.#subscription = bus.subscribe(utf8ToLatin1(this.subject), (chunk) => this.#receive(chunk));
    this.#stall = host.timer(() => this.#abort("is stalled"));
    this.#stall.set(STALL_TIMEOUT);
    host.log("notice", `Starting restore for stream '${this.#label}'`);
    this.#advise("create", {});
  }

  get restoredName(): string {
    return this.#config.name;
  }

  close(): void {
    this.#work?.return();
    this.#account.transfers.delete(this);
    this.#subscription.close();
    this.#stall.clear();
    this.#loader.release();
    this.#draft?.destroy();
    this.#draft = null;
  }

  #receive(message: Inbound): void {
    if (this.#draft === null) return;
    const reply = replyOf(message);
    if (reply === "") return this.#abort("requires reply subject for each chunk");
    const { bytes, payloadStart, headerLength, size } = message;
    const body = new Uint8Array(bytes.subarray(payloadStart + headerLength, payloadStart + size));
    this.#receivedBytes += body.length;
    const memory = waitingSize(message);
    this.#queuedBytes += memory;
    this.#chunks.add({ bytes: body, reply, memory });
    if (this.#queuedBytes > MAX_QUEUED_BYTES) return this.#abort("ignores flow control");
    if (!this.#account.memory.transfers.admits(memory)) return this.#fail(OUT_OF_MEMORY);
    this.#loader.hold(memory);
    if (this.#work === null) this.#account.worker.start((this.#work = this.#process(this.#draft)));
  }

  *#process(draft: MessageStore): Work {
    this.#stall.clear();
    try {
      for (let chunk = this.#chunks.oldest; chunk !== undefined; chunk = this.#chunks.oldest) {
        if (chunk.bytes.length === 0) return yield* this.#complete(draft);
        yield* this.#load(chunk.bytes, draft);
        this.#chunks.shift();
        this.#queuedBytes -= chunk.memory;
        this.#loader.hold(-chunk.memory);
        send(this.#account.bus, chunk.reply, "");
      }
      this.#work = null;
      this.#stall.set(STALL_TIMEOUT);
    } catch (cause) {
      this.#work = null;
      if (cause instanceof ApiError) return this.#fail(cause);
      this.#fail(apiError("streamRestore", messageOf(cause)));
      if (!(cause instanceof MalformedError || cause instanceof StorageError)) throw cause;
    }
  }

  *#load(chunk: Uint8Array, draft: MessageStore): Work {
    for (let rest = chunk; rest.length > 0; rest = rest.subarray(this.#decoder.taken)) {
      const plain = this.#plain;
      const [kept, buffered] = [plain.memory, this.#archive.capacity];
      plain.length = 0;
      const error = this.#decoder.read(rest, {
        room: () => (plain.length < WRITE_BYTES ? Infinity : 0),
        data: (piece) => void plain.put(piece),
      });
      this.#loader.hold(plain.memory - kept);
      for (let at = 0; at < plain.length; at += STEP_BYTES) {
        this.#archive.push(plain.written().subarray(at, at + STEP_BYTES));
        effort.steps += STEP_BYTES >> 4;
        yield;
      }
      this.#loader.hold(this.#archive.capacity - buffered);
      if (error !== null) throw new MalformedError(error);
      yield* completed((done) => draft.whenCommitted(done));
    }
  }

  *#complete(draft: MessageStore): Work {
    if (!this.#archive.isComplete) throw new MalformedError("backup was truncated");
    this.#loader.finish();
    yield* completed((done) => draft.finishDraft(done));
    yield* checkVacancy(this.#account, this.#config);
    if (draft.failure !== null) throw draft.failure;
    this.#loader.releaseMessages();
    this.#draft = null;
    const stream = yield* this.#account.startStream(draft, (opened) => this.#addConsumers(opened));
    const info = { ...stream.info(), domain: undefined };
    this.#work = null;
    this.#finish("notice", "Completed restore of", "");
    const consumers = stream.options.syncsFirst ? consumersOf(stream) : [];
    let left = consumers.length + 1;
    const stored = (): void => {
      if (--left === 0) this.#respond(info);
    };
    for (const consumer of consumers) consumer.whenConfigIsStored(stored);
    draft.whenCommitted(stored);
  }

  /** Deletes the stream unless it gets all its consumers. */
  *#addConsumers(stream: Stream): Task {
    const { consumers } = this.#loader;
    // Interest retention keeps the messages of offline consumers.
    const waiting = { reason: "restore in progress", destroy: () => {} };
    for (const { name } of consumers) stream.offlineConsumers.set(name, waiting);
    let added = 0;
    try {
      for (const { name, reader } of consumers) {
        yield* restoreConsumer(stream, name, yield* reader.finish());
        stream.offlineConsumers.delete(name);
        added++;
        yield;
      }
    } catch (cause) {
      for (const consumer of consumersOf(stream)) {
        if (stream.consumers.get(consumer.name) === consumer) consumer.delete();
        yield;
      }
      throw consumerFault(consumers[added]?.name ?? "", cause);
    } finally {
      if (added < consumers.length && !stream.isStopped) finish(stream.delete());
    }
  }

  #abort(reason: string): void {
    this.#fail(apiError("streamRestore", `restore for stream '${this.#label}' ${reason}`));
  }

  #fail(error: ApiError): void {
    this.#finish("warn", "Restore failed for", `: ${error.message}`);
    this.#respond({ error: error.toWire() });
  }

  #finish(level: "notice" | "warn", outcome: string, cause: string): void {
    const { host } = this.#account;
    const bytes = this.#receivedBytes;
    const took = formatDuration(Math.round(host.now() - this.#began));
    this.close();
    host.log(
      level,
      `${outcome} ${friendlyBytes(bytes)} for stream '${this.#label}' in ${took}${cause}`,
    );
    this.#advise("complete", { start: this.#startDate, end: rfc3339(host.date()), bytes });
  }

  #respond(members: JsonObject): void {
    const reply = this.#chunks.oldest?.reply;
    const type = "io.nats.jetstream.api.v1.stream_create_response";
    if (reply !== undefined) send(this.#account.bus, reply, writeJson({ type, ...members }));
  }

  #advise(event: string, members: JsonObject): void {
    const stream = this.#config.name;
    this.#account.advise(
      `STREAM.RESTORE_${event.toUpperCase()}.${stream}`,
      `restore_${event}`,
      () => ({
        stream,
        ...members,
        client: this.#client(),
      }),
    );
  }
}
