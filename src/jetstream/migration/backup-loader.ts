/** Checks the entries of an uploaded archive, and stores its messages in a draft stream. */
import { effort, isValidSubject, type Latin1, latin1ToUtf8, messageOf } from "../../core/index.ts";
import { MalformedError } from "../../storage/index.ts";
import type { JetStreamAccount } from "../account/account.ts";
import { type Decoded, int64, optional, record, text, time, uint64 } from "../base/codec.ts";
import { apiError } from "../base/errors.ts";
import { requireMemory } from "../base/memory.ts";
import { parseTime, ZERO_TIME } from "../base/time.ts";
import { BackupEntryReader, DELIVERY_BYTES } from "../consumer/index.ts";
import type { MessageStore, MessageView } from "../store/index.ts";
import type { StreamConfig } from "../stream/config.ts";
import { CONSUMER_PREFIX, STATE_ENTRY, type ArchiveSink, type PieceTaker } from "./archive.ts";
import { restoreExtras } from "./extras.ts";
import { StateText } from "./state-text.ts";

/** The memory that metadata takes while it is decoded, as a multiple of its size. */
const DECODED_SIZE = 4;
/** Room for the headers that sources and schedules add to a message of the largest size. */
const ADDED_HEADER_BYTES = 16 * 1024;
/** The memory of a consumer's reader, without its text. */
const READER_BYTES = 512;
/** Leaves room for later messages among the integers that a number holds exactly. */
const MAX_SEQUENCE = 2 ** 53 - 2 ** 44;

const STATE = record("StreamState", {
  messages: uint64,
  bytes: uint64,
  first_seq: uint64,
  last_seq: uint64,
  last_ts: optional(time),
  consumer_count: int64,
  frond: text,
});

export function consumerFault(name: string, cause: unknown): MalformedError {
  return new MalformedError(`failed to add consumer ${JSON.stringify(name)}: ${messageOf(cause)}`);
}

const notConsumer = (name: string): string =>
  `expected consumer, found ${JSON.stringify(name.slice(0, 256))}`;

function check(condition: boolean, reason: string): asserts condition {
  if (!condition) throw new MalformedError(reason);
}

export class BackupLoader implements ArchiveSink {
  readonly consumers: { readonly name: string; readonly reader: BackupEntryReader }[] = [];
  readonly #account: JetStreamAccount;
  readonly #config: StreamConfig;
  readonly #store: MessageStore;
  #state: Decoded<typeof STATE> | null = null;
  #heldBytes = 0;
  #subjectBytes = 0;
  /** What is charged to the account and the server until the stream counts for itself. */
  #charged = 0;

  constructor(account: JetStreamAccount, config: StreamConfig, store: MessageStore) {
    this.#account = account;
    this.#config = config;
    this.#store = store;
  }

  inPieces(entryName: Latin1): PieceTaker | null {
    if (this.#hasAllConsumers) return null;
    const name = latin1ToUtf8(entryName);
    if (this.#state === null) return name === STATE_ENTRY ? this.#stateTaker() : null;
    check(name.startsWith(CONSUMER_PREFIX), notConsumer(name));
    const reader = new BackupEntryReader(this.#account.decode);
    const consumer = { name: name.slice(CONSUMER_PREFIX.length), reader };
    this.consumers.push(consumer);
    this.hold(READER_BYTES + DECODED_SIZE * entryName.length);
    // An unacknowledged message counts as it does in a running consumer.
    const memory = (): number =>
      DECODED_SIZE * reader.textSize + DELIVERY_BYTES * reader.messageCount;
    return (piece) => {
      const before = memory();
      try {
        reader.push(piece);
      } catch (cause) {
        throw consumerFault(consumer.name, cause);
      }
      this.checkSize(0, reader.textSize);
      this.hold(memory() - before);
    };
  }

  #stateTaker(): PieceTaker {
    const state = new StateText();
    return (piece, isLast) => {
      const before = state.size;
      state.push(piece);
      this.checkSize(0, state.size);
      this.hold(DECODED_SIZE * (state.size - before));
      if (isLast) this.#readState(state.finish());
    };
  }

  checkSize(seq: number, size: number): void {
    const { options, bus } = this.#account;
    if (seq === 0) {
      const limit = options.bounds.backupEntry;
      if (size <= limit) return;
      bus.reportLimit("backup_entry");
      throw new MalformedError(
        `metadata is too large: more than ${limit} bytes (bounds.backup_entry)`,
      );
    }
    // `max_msg_size` is not checked, because a stream keeps its messages when that is lowered.
    if (size > options.maxPayload + ADDED_HEADER_BYTES) {
      throw new MalformedError(`message sequence ${seq} exceeds maximum payload size`);
    }
  }

  entry(entry: MessageView): void {
    const state = this.#state;
    check(state !== null, "expected state.json first");
    if (!this.#hasAllConsumers)
      throw new MalformedError(notConsumer(latin1ToUtf8(entry.subject())));
    this.#message(entry, state);
  }

  get #hasAllConsumers(): boolean {
    return this.consumers.length === this.#state?.consumer_count;
  }

  /** Call this after the archive's end marker. */
  finish(): void {
    const state = this.#state;
    check(state?.consumer_count === this.consumers.length, "backup was truncated");
    const lastTime = state.last_ts === ZERO_TIME ? null : parseTime(state.last_ts ?? "");
    if (lastTime !== null && !this.#store.has(state.last_seq)) this.#store.setLastTime(lastTime);
    this.#store.skipTo(state.last_seq);
    restoreExtras(this.#account, this.#store, this.#config, state.frond);
  }

  /** Charges memory to the restore, or returns it if `bytes` is negative. Throws if it does not fit. */
  hold(bytes: number): void {
    const { transfers } = this.#account.memory;
    requireMemory(transfers, bytes);
    transfers.charge(bytes);
    this.#heldBytes += bytes;
  }

  /** Returns what is charged for the messages, before the stream counts them itself. */
  releaseMessages(): void {
    this.#addUsage(-this.#charged);
    this.#account.memory.subjects.release(this.#subjectBytes);
    this.#subjectBytes = 0;
  }

  release(): void {
    this.releaseMessages();
    this.hold(-this.#heldBytes);
  }

  #readState(json: string): void {
    let state;
    try {
      state = this.#account.decode(json, STATE);
    } catch (cause) {
      throw new MalformedError(`error in state.json: ${messageOf(cause)}`);
    }
    const { messages, first_seq: first, last_seq: last, consumer_count: consumers } = state;
    const invalid = "invalid stream state:";
    check(consumers >= 0, `${invalid} negative consumer count`);
    check(last <= MAX_SEQUENCE, `${invalid} last sequence is too large`);
    const isEmptyRange = first === 0 || first > last;
    const isConsistent = !isEmptyRange || (messages === 0 && last === Math.max(0, first - 1));
    check(isConsistent, `${invalid} inconsistent message count or sequence range`);
    check(
      isEmptyRange || messages <= last - first + 1,
      `${invalid} message count exceeds sequence range`,
    );
    this.#account.checkReservation(this.#config.storage, state.bytes);
    this.#chargeUpTo(state.bytes);
    this.#state = state;
  }

  #message(entry: MessageView, state: Decoded<typeof STATE>): void {
    const store = this.#store;
    const { seq } = entry;
    check(seq !== 0, "expected message sequence");
    if (seq <= store.lastSeq || seq < state.first_seq || seq > state.last_seq) {
      throw new MalformedError(`message sequence ${seq} out of order`);
    }
    const isKnown =
      store.findSubject(entry.subjectBytes, entry.subjectStart, entry.subjectEnd) !== 0;
    // Subjects are written into protocol lines when the messages are delivered.
    if (!isKnown && !isValidSubject(entry.subject())) {
      throw new MalformedError(`message sequence ${seq} has an invalid subject`);
    }
    store.skipTo(seq - 1);
    if (store.store(entry) === 0) throw store.failure;
    this.#chargeUpTo(store.bytes);
    effort.steps += 16;
    if (isKnown) return;
    const { subjects } = this.#account.memory;
    requireMemory(subjects, store.subjectBytes - this.#subjectBytes);
    subjects.charge(store.subjectBytes - this.#subjectBytes);
    this.#subjectBytes = store.subjectBytes;
  }

  #chargeUpTo(bytes: number): void {
    if (bytes <= this.#charged) return;
    this.#addUsage(bytes - this.#charged);
    const account = this.#account;
    const kind = this.#config.storage;
    const limit = kind === "memory" ? "maxMemory" : "maxStorage";
    const accountLimit = account.requireLimits()[limit];
    const fitsAccount = accountLimit < 0 || account.usage[kind].used <= accountLimit;
    const { used } = account.server.usage[kind];
    const fitsServer = account.server.admits(kind, used);
    if (fitsAccount && fitsServer && account.options.memoryGuards[kind]?.(used) !== false) return;
    throw apiError(kind === "memory" ? "memoryResourcesExceeded" : "storageResourcesExceeded");
  }

  #addUsage(bytes: number): void {
    this.#charged += bytes;
    this.#account.usage[this.#config.storage].used += bytes;
    this.#account.server.usage[this.#config.storage].used += bytes;
  }
}
