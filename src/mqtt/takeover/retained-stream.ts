/**
 * Upgrades the retained messages of nats-server 2.9, which share one subject, to a subject for each
 * topic. The stream keeps the old subject until the end, so an interrupted upgrade starts again.
 */
import { isValidLiteral, type Latin1, type Procedure, waitFor } from "../../core/index.ts";
import { StoreError, StoreFull } from "../errors.ts";
import type { StoredMessage } from "../host.ts";
import { Range } from "../messages/frames.ts";
import { type Answer, wholeConfigOf } from "../store/answers.ts";
import { CONSUMER_NOT_FOUND } from "../store/feed.ts";
import { readRetained, type RetainedRecord } from "../store/retained-record.ts";
import { RETAINED, type Store } from "../store/store.ts";

const SHARED_SUBJECT = "$MQTT.rmsgs";
/** Concurrent writes share a commit. */
const CONCURRENT_COPIES = 32;

const recordOf = (stored: StoredMessage): RetainedRecord =>
  readRetained({ ...stored, subject: "" });

/** Messages that are not upgraded are read where they are. */
export function* upgradeRetained(store: Store, info: Answer): Procedure {
  const subjects = info.config?.subjects ?? [];
  // An answer without a date comes from a running 2.9, which still needs its format.
  if (!subjects.includes(SHARED_SUBJECT) || info.ts === undefined) return;
  const { name, prefix } = RETAINED;
  const upgraded = [...new Set([...subjects, `${prefix}>`])];
  const update = (changes: object): Procedure<Answer> =>
    store.call(`STREAM.UPDATE.${name}`, { ...wholeConfigOf(info), ...changes });
  yield* update({ subjects: upgraded });
  let count;
  try {
    count = yield* copyToTopics(store);
  } catch (error) {
    if (!(error instanceof StoreFull)) throw error;
    return store.warn(new StoreError(`cannot upgrade the retained messages yet: ${error.message}`));
  }
  const oldConsumer = `${name}_${store.rules.origin}`;
  yield* store.call(`CONSUMER.DELETE.${name}.${oldConsumer}`, null, CONSUMER_NOT_FOUND);
  yield* store.call(`STREAM.PURGE.${name}`, { filter: SHARED_SUBJECT });
  yield* update({
    subjects: upgraded.filter((subject) => subject !== SHARED_SUBJECT),
    max_msgs_per_subject: 1,
  });
  const text = `Upgraded ${count} retained MQTT messages of nats-server 2.9 in account "${store.account.name}"`;
  store.context.engine.log("notice", null, text);
}

/** Copies the last record of each topic, unless the topic has a newer value. */
function* copyToTopics(store: Store): Procedure<number> {
  const latest = new Map<Latin1, number>();
  for (let seq = 0; ;) {
    const stored = yield* store.loadNext(RETAINED.name, SHARED_SUBJECT, seq);
    if (stored === null) break;
    seq = stored.seq;
    const { subject } = recordOf(stored);
    if (isValidLiteral(subject)) latest.set(subject, seq);
    else store.warn(new StoreError(`the retained message with sequence ${seq} has no valid topic`));
  }
  const queue = latest.values();
  const errors = yield* waitFor<unknown[]>((done) => {
    const results: unknown[] = [];
    for (let i = 0; i < CONCURRENT_COPIES; i++)
      store.context.port.start(copyEach(store, queue), (error) => {
        if (results.push(error) === CONCURRENT_COPIES) done(results);
      });
  });
  for (const error of errors) if (error !== null) throw error;
  return latest.size;
}

/** Several of these share the iterator. */
function* copyEach(store: Store, sequences: Iterable<number>): Procedure {
  for (const seq of sequences) {
    const stored = yield* store.load(RETAINED, seq);
    if (stored === null) continue;
    const { subject, header, payload } = recordOf(stored);
    yield* store.saveIfAbsent(RETAINED, RETAINED.prefix + subject, header, Range.of(payload));
  }
}
