/**
 * Continues a session that nats-server has left in this server's store, when its client connects.
 * The old session is deleted last, so an interrupted conversion starts again.
 */
import {
  accountHash,
  gather,
  isSubset,
  json,
  type Latin1,
  latin1ToUtf8,
  type Procedure,
  utf8Bytes,
  utf8Text,
  utf8ToLatin1,
  waitFor,
} from "../../core/index.ts";
import { StoreError } from "../errors.ts";
import type { ConsumerPosition, LocalMessages, StoredMessage } from "../host.ts";
import { Range } from "../messages/frames.ts";
import { headerValue } from "../messages/headers.ts";
import { filterOfSubject, subjectsOf } from "../messages/topic.ts";
import { RETAIN } from "../packets/codes.ts";
import { NEVER } from "../packets/connect.ts";
import { CONSUMER_NOT_FOUND, consumerConfig } from "../store/feed.ts";
import { heldHeader } from "../store/held-message.ts";
import { NO_PROGRESS, RECORD_VERSION, type SessionRecord } from "../store/session-record.ts";
import {
  MESSAGES,
  NANOS_PER_MILLI,
  SESSIONS,
  type Store,
  STREAM_NOT_FOUND,
} from "../store/store.ts";
import { backlogOf } from "./backlog.ts";

/** The streams of QoS 2 messages before their PUBREL, and of PUBRELs before their PUBCOMP. */
const HELD = "$MQTT_qos2in";
const RELEASES = "$MQTT_out";

const { bool, mapOf, nullable, record, string, uint8 } = json;
const CONSUMER = nullable(record("Consumer", { durable_name: string }));
/** `subs` has the QoS of each subject. `cons` adds the key `a fwc` for the parent of `a.>`. */
const FOREIGN_RECORD = record("Session", {
  id: string,
  clean: bool,
  subs: json.sortedMapOf(uint8),
  cons: mapOf(CONSUMER),
  pubrel: CONSUMER,
});

type ForeignRecord = json.ValueOf<typeof FOREIGN_RECORD>;

/** Converts the client's old session, or deletes it if it does not continue. */
export function* adoptSession(
  store: Store,
  clientId: Latin1,
  key: string,
  cleanStart: boolean,
): Procedure {
  const id = latin1ToUtf8(clientId);
  const stored = yield* store.load(SESSIONS, store.sessionPrefix + accountHash(id));
  const messages = store.context.host.localMessages(store.account.name);
  if (stored === null || messages === null) return;
  const text = utf8Text(stored.payload);
  const read = json.readStruct(text, FOREIGN_RECORD);
  if (!read.ok || read.value.id !== id) return;
  const session = new ForeignSession(store, messages, key, read.value);
  // A nats-server that is a leaf node of this server may keep its sessions here.
  if (session.isConnected) return;
  if ((yield* store.load(SESSIONS, store.sessionPrefix + key)) === null) {
    if (cleanStart || read.value.clean) yield* session.discardConversion();
    else yield* session.convert();
  }
  yield* session.erase();
}

function* completion(start: (done: (error: Error | null) => void) => void): Procedure {
  const error = yield* waitFor(start);
  if (error !== null) throw new StoreError(`unable to continue a session: ${error.message}`);
}

class ForeignSession {
  readonly #store: Store;
  readonly #messages: LocalMessages;
  readonly #record: ForeignRecord;
  readonly #hash: string;
  /** The subject of Frond's record, and the name of its consumer. */
  readonly #subject: string;
  readonly #consumer: string;
  readonly #heldFilter: string;
  readonly #releaseSubject: string;

  constructor(store: Store, messages: LocalMessages, key: string, foreign: ForeignRecord) {
    this.#store = store;
    this.#messages = messages;
    this.#record = foreign;
    this.#hash = accountHash(foreign.id);
    this.#subject = store.sessionPrefix + key;
    this.#consumer = `${key}_${this.#hash}`;
    this.#heldFilter = `$MQTT.qos2.in.${utf8ToLatin1(foreign.id)}.*`;
    this.#releaseSubject = `$MQTT.out.pubrel.${this.#hash}`;
  }

  get isConnected(): boolean {
    return this.#positionsOf(Object.keys(this.#record.cons)).some(({ isBound }) => isBound);
  }

  *convert(): Procedure {
    const store = this.#store;
    const { port, host } = store.context;
    const filters = [...this.#record.subs].flatMap(([subject, qos]) => {
      const text = filterOfSubject(utf8ToLatin1(subject));
      return text === null ? [] : { subject, filter: latin1ToUtf8(text), qos: Math.min(qos, 2) };
    });
    const positions = filters.map(({ subject, qos }) => {
      const [, parent] = subjectsOf(subject as Latin1);
      const keys = parent === undefined ? [subject] : [subject, `${parent} fwc`];
      return qos === 0 ? [] : this.#positionsOf(keys);
    });
    const search = backlogOf(positions, this.#messages.lastSeq);
    const { since, ...progress } = yield* port.awaitJob(store.account, search);
    const subjects = filters.flatMap(({ subject, qos }) =>
      qos === 0 ? [] : subjectsOf(subject as Latin1),
    );
    if (subjects.length > 0) yield* this.#createConsumer(subjects, progress.floor + 1);
    yield* this.#copyHeldMessages();
    const converted: SessionRecord = {
      ...NO_PROGRESS,
      ...progress,
      released: yield* this.#releasedIds(),
      version: RECORD_VERSION,
      id: this.#record.id,
      store: store.identity,
      expiry: NEVER,
      closed: null,
      consumer: this.#consumer,
      inMemory: host.settings.consumerMemoryStorage,
      filters: filters.map(({ filter, qos }, at) => ({
        filter,
        options: qos,
        id: 0,
        since: since[at] ?? 0,
      })),
    };
    yield* store.save(this.#subject, "", Range.of(utf8Bytes(JSON.stringify(converted))));
    yield* completion((done) => this.#messages.syncSessions(done));
  }

  /** Deletes what an interrupted `convert` has left. */
  *discardConversion(): Procedure {
    yield* this.#deleteConsumer(MESSAGES.name, this.#consumer);
    yield* this.#purge(SESSIONS.name, `${this.#subject}.*`);
  }

  *erase(): Procedure {
    const { cons, pubrel } = this.#record;
    for (const { durable_name } of Object.values(cons))
      yield* this.#deleteConsumer(MESSAGES.name, durable_name);
    yield* this.#deleteConsumer(RELEASES, pubrel.durable_name);
    yield* this.#purge(RELEASES, this.#releaseSubject);
    yield* this.#purge(HELD, this.#heldFilter);
    yield* this.#purge(SESSIONS.name, this.#store.sessionPrefix + this.#hash);
  }

  /** A consumer is missing if it was in memory, or has expired. */
  #positionsOf(keys: readonly string[]): ConsumerPosition[] {
    const { cons } = this.#record;
    return keys.flatMap((key) => this.#messages.positionOf(cons[key]?.durable_name ?? "") ?? []);
  }

  *#createConsumer(subjects: readonly Latin1[], start: number): Procedure {
    const { account, context } = this.#store;
    const { consumerInactiveThreshold, consumerMemoryStorage } = context.host.settings;
    const widest = gather(new Set(subjects), (narrow) =>
      subjects.some((wide) => wide !== narrow && isSubset(narrow, wide))
        ? undefined
        : MESSAGES.prefix + narrow,
    );
    const config = consumerConfig(this.#consumer, {
      deliver_policy: "new",
      filter_subjects: yield* context.port.awaitJob(account, widest),
      inactive_threshold: consumerInactiveThreshold * NANOS_PER_MILLI,
      mem_storage: consumerMemoryStorage,
    });
    yield* completion((done) => this.#messages.createConsumer(config, start, done));
  }

  *#copyHeldMessages(): Procedure {
    for (let stored = yield* this.#next(HELD, this.#heldFilter, null); stored !== null;) {
      const { header, payload, subject } = stored;
      // After the QoS, 2.15 writes the flags of the PUBLISH.
      const flags = Number.parseInt(headerValue(header, "Nmqtt-Pub").slice(1), 16);
      const held = heldHeader({
        // Frond applies the mappings at the release.
        subject: (headerValue(header, "Nmqtt-Mapped") ||
          headerValue(header, "Nmqtt-Subject")) as Latin1,
        retain: (flags & RETAIN) !== 0,
        lines: "",
        storeLines: `Nats-Msg-Id:${this.#store.context.randomName()}\r\n`,
      });
      const packetId = subject.slice(subject.lastIndexOf(".") + 1);
      yield* this.#store.save(`${this.#subject}.${packetId}`, held, Range.of(payload));
      stored = yield* this.#next(HELD, this.#heldFilter, stored);
    }
  }

  *#releasedIds(): Procedure<number[]> {
    const ids = new Set<number>();
    for (let stored = yield* this.#next(RELEASES, this.#releaseSubject, null); stored !== null;) {
      ids.add(Number(headerValue(stored.header, "Nmqtt-PubRel")));
      stored = yield* this.#next(RELEASES, this.#releaseSubject, stored);
    }
    return [...ids].filter((id) => id > 0);
  }

  #next(
    stream: string,
    filter: string,
    after: StoredMessage | null,
  ): Procedure<StoredMessage | null> {
    return this.#store.loadNext(stream, filter, after?.seq ?? 0);
  }

  *#deleteConsumer(stream: string, name: string): Procedure {
    if (!/^[$\w]+$/.test(name)) return;
    const action = `CONSUMER.DELETE.${stream}.${name}`;
    yield* this.#store.call(action, null, CONSUMER_NOT_FOUND, STREAM_NOT_FOUND);
  }

  *#purge(stream: string, subject: string): Procedure {
    const filter = latin1ToUtf8(subject as Latin1);
    yield* this.#store.call(`STREAM.PURGE.${stream}`, { filter }, STREAM_NOT_FOUND);
  }
}
