/** `STREAM.RESTORE`: receives a backup in chunks. The stream appears only once it is complete. */
import {
  formatDuration,
  friendlyBytes,
  type JsonObject,
  messageOf,
  rfc3339,
  writeJson,
} from "../../core/index.ts";
import { S2Decoder, utf8ToLatin1, type Latin1, type Millis } from "../../core/index.ts";
import { MalformedError, StorageError } from "../../storage/index.ts";
import type { JetStreamAccount } from "../account.ts";
import { newNuid } from "../advisories.ts";
import type { ApiCall } from "../api/call.ts";
import { int64, listOf, mapOf, optional, record, time, uint64 } from "../api/codec.ts";
import { restoreConsumer } from "../consumer/index.ts";
import { ApiError, apiError } from "../errors.ts";
import type { Closable, Inbound, Timer } from "../host.ts";
import { replyOf, send } from "../messaging.ts";
import { hasPathSeparator } from "../names.ts";
import type { MessageStore } from "../store/index.ts";
import { checkStreamConfig } from "../stream/config-check.ts";
import { originFilterFault } from "../stream/config-origins.ts";
import { settingsOf, STREAM_CONFIG, type StreamConfig } from "../stream/config.ts";
import { encodeStreamMeta } from "../stream/meta.ts";
import { ArchiveReader } from "./archive.ts";
import { BackupLoader } from "./backup-loader.ts";
import { MAX_TRANSFERS, TOO_MANY_TRANSFERS } from "./snapshot.ts";

const STALL_TIMEOUT: Millis = 5000;
/** A client waits for each chunk's answer, so it never comes near this limit. */
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;
const QUEUED_CHUNK_OVERHEAD = 256;
/** How much is decompressed before other work gets a turn. */
const TURN_BYTES = 1024 * 1024;

/** The state is ignored in favour of the one in the archive. Strict decoding needs its members. */
const REQUEST = record("JSApiStreamRestoreRequest", {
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

export function restore(call: ApiCall): JsonObject {
  const account = call.account();
  if (call.isEmpty) throw apiError("badRequest");
  const given = call.decode(REQUEST).config;
  given.name ||= call.arg(0);
  if (given.name !== call.arg(0)) throw apiError("streamMismatch");
  if (hasPathSeparator(given.name)) throw apiError("streamNameContainsPathSeparators");
  const config = checkStreamConfig(account, given);
  if (config.num_replicas > 1) throw apiError("streamReplicasNotSupported");
  checkVacancy(account, config);
  const fault = originFilterFault(config);
  if (fault !== null) throw apiError("streamRestore", fault);
  if (account.transfers.size >= MAX_TRANSFERS) throw apiError("streamRestore", TOO_MANY_TRANSFERS);
  try {
    const transfer = new Restore(call, account, config);
    account.transfers.add(transfer);
    return { deliver_subject: transfer.subject };
  } catch (cause) {
    throw cause instanceof StorageError ? apiError("streamRestore", cause.message) : cause;
  }
}

function checkVacancy(account: JetStreamAccount, config: StreamConfig): void {
  account.checkRoomFor(config);
  if (account.streams.has(config.name) || account.offline.has(config.name)) {
    throw apiError("streamNameExistRestoreFailed");
  }
  account.checkSubjectsFree(config);
}

interface Chunk {
  bytes: Uint8Array;
  readonly reply: Latin1;
  readonly isEnd: boolean;
}

class Restore implements Closable {
  readonly subject: string;
  readonly #call: ApiCall;
  readonly #account: JetStreamAccount;
  readonly #config: StreamConfig;
  readonly #label: string;
  readonly #began: Millis;
  readonly #startDate: string;
  readonly #loader: BackupLoader;
  readonly #archive: ArchiveReader;
  readonly #decoder = new S2Decoder();
  readonly #subscription: Closable;
  readonly #stall: Timer;
  /** Null once the restore has ended. */
  #draft: MessageStore | null;
  /** The first chunk is being processed. */
  readonly #chunks: Chunk[] = [];
  #queuedBytes = 0;
  #receivedBytes = 0;

  constructor(call: ApiCall, account: JetStreamAccount, config: StreamConfig) {
    const { host, js, bus } = account;
    this.#call = call;
    this.#account = account;
    this.#config = config;
    this.#label = `${account.name} > ${config.name}`;
    this.#began = host.now();
    this.#startDate = rfc3339(host.date());
    const meta = encodeStreamMeta({ config, created: this.#startDate });
    this.#draft = js.storage.createDraft(account.name, config.name, config.storage, meta);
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

  close(): void {
    this.#account.transfers.delete(this);
    this.#subscription.close();
    this.#stall.clear();
    this.#loader.release();
    this.#draft?.destroy();
    this.#draft = null;
  }

  #receive(message: Inbound): void {
    const reply = replyOf(message);
    if (reply === "") return this.#abort("requires reply subject for each chunk");
    const { bytes, payloadStart, headerLength, size } = message;
    const body = new Uint8Array(bytes.subarray(payloadStart + headerLength, payloadStart + size));
    this.#receivedBytes += body.length;
    this.#queuedBytes += body.length + QUEUED_CHUNK_OVERHEAD;
    this.#chunks.push({ bytes: body, reply, isEnd: body.length === 0 });
    if (this.#queuedBytes > MAX_QUEUED_BYTES) return this.#abort("ignores flow control");
    if (this.#chunks.length === 1) this.#attempt(null, (draft) => this.#process(draft));
  }

  /** Runs the next part of the work, unless the restore has ended or the part before has failed. */
  #attempt(error: StorageError | null, work: (draft: MessageStore) => void): void {
    if (this.#draft === null) return;
    try {
      if (error !== null) throw error;
      work(this.#draft);
    } catch (cause) {
      if (cause instanceof ApiError) return this.#fail(cause);
      this.#fail(apiError("streamRestore", messageOf(cause)));
      if (!(cause instanceof MalformedError || cause instanceof StorageError)) throw cause;
    }
  }

  #process(draft: MessageStore): void {
    const chunk = this.#chunks[0];
    if (chunk === undefined) return this.#stall.set(STALL_TIMEOUT);
    this.#stall.clear();
    if (chunk.isEnd) {
      if (!this.#archive.isComplete) throw new MalformedError("backup was truncated");
      this.#loader.finish();
      return draft.finishDraft((error) => this.#attempt(error, () => this.#start(draft)));
    }
    this.#decode(chunk);
    draft.whenCommitted((error) => {
      // A timer gives the network a turn, which a deferred callback does not.
      const next = (): void => this.#attempt(error, () => this.#answer(chunk, draft));
      if (chunk.bytes.length > 0) this.#account.host.timer(next).set(0);
      else next();
    });
  }

  /** Decodes the chunk or, if it expands to very much, its next part. */
  #decode(chunk: Chunk): void {
    let decoded = 0;
    const error = this.#decoder.read(chunk.bytes, {
      room: () => (decoded < TURN_BYTES ? Infinity : 0),
      data: (piece) => {
        decoded += piece.length;
        this.#archive.push(piece);
      },
    });
    if (error !== null) throw new MalformedError(error);
    this.#queuedBytes -= this.#decoder.taken;
    chunk.bytes = chunk.bytes.subarray(this.#decoder.taken);
  }

  #answer(chunk: Chunk, draft: MessageStore): void {
    if (chunk.bytes.length === 0) {
      this.#chunks.shift();
      this.#queuedBytes -= QUEUED_CHUNK_OVERHEAD;
      send(this.#account.bus, chunk.reply, "");
    }
    this.#process(draft);
  }

  #start(draft: MessageStore): void {
    checkVacancy(this.#account, this.#config);
    if (draft.failure !== null) throw draft.failure;
    this.#loader.release();
    const stream = this.#account.startStream(draft, (opened) => {
      for (const { name, json } of this.#loader.consumers) {
        try {
          restoreConsumer(opened, name, json);
        } catch (cause) {
          opened.delete();
          throw new MalformedError(
            `failed to add consumer ${JSON.stringify(name)}: ${messageOf(cause)}`,
          );
        }
      }
    });
    this.#draft = null;
    const info = { ...stream.info(), domain: undefined };
    this.#finish("notice", "Completed restore of", "");
    draft.whenCommitted(() => this.#respond(info));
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
    const reply = this.#chunks[0]?.reply;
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
        client: this.#call.client(),
      }),
    );
  }
}
