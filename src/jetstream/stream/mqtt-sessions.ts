/**
 * Keeps MQTT's session records consistent with its messages and consumers in a power cut. It is part of
 * JetStream, because the broker that writes the records may be a leaf node of this server.
 */
import { effort, json, type Task } from "../../core/index.ts";
import { type Completion, textOf } from "../../storage/index.ts";
import { type MessageStore, MessageView } from "../store/index.ts";
import type { Stream } from "./stream.ts";

/** A position further ahead than this was not caused by a lost end. */
const MAX_LOST_MESSAGES = 2 ** 32;
/** The members of a session's record that hold sequences. `docs/internals/formats.md` describes them. */
const POSITIONS = json.record("session", {
  floor: json.int,
  sent: json.int,
  filters: json.listOf(json.record("filter", { since: json.int })),
  copies: json.listOf(json.listOf(json.int)),
});

const LIFETIME = json.record("session", { version: json.int, expiry: json.int, closed: json.int });
/** The expiry of a session that never ends. */
const NEVER = 0xffffffff;

/** The store of the sessions that read this stream, if any. */
const sessionsOf = ({ name, account }: Stream): MessageStore | undefined =>
  name === "$MQTT_msgs" ? account.streams.get("$MQTT_sess")?.store : undefined;

/** A consumer that outlived its session's record would keep messages that nobody reads. */
export function afterSessionsAreSynced(stream: Stream, then: Completion): void {
  const sessions = sessionsOf(stream);
  if (sessions === undefined) then(null);
  else sessions.sync(then);
}

/**
 * A session skips the sequences that it has seen. If the stream has lost them, new messages must
 * therefore begin after them. Call it at recovery, before the stream takes messages.
 */
export function skipSequencesOfSessions(stream: Stream): void {
  const sessions = sessionsOf(stream);
  if (sessions === undefined) return;
  const { store } = stream;
  const limit = store.lastSeq + MAX_LOST_MESSAGES;
  for (const record of recordsOf(sessions)) {
    for (const position of positionsIn(textOf(record.payload())))
      if (position < limit) store.skipTo(position);
  }
}

/** The subjects of the records that have a finite expiry and no time of disconnect. */
export function* openSessions(stream: Stream): Task<string[]> {
  const sessions = sessionsOf(stream);
  const subjects = [];
  for (const record of sessions === undefined ? [] : recordsOf(sessions)) {
    const read = json.readStruct(textOf(record.payload()), LIFETIME);
    // A record of nats-server has no version.
    if (read.ok && read.value.version > 0 && read.value.expiry !== NEVER && read.value.closed === 0)
      subjects.push(record.subject());
    effort.steps += 64 + ((record.payloadEnd - record.payloadStart) >> 2);
    yield;
  }
  return subjects;
}

/** Each view is valid until the next one. */
function* recordsOf(sessions: MessageStore): Generator<MessageView> {
  const record = new MessageView({ isTransient: true });
  const { lastSeq } = sessions;
  for (let seq = 0; (seq = sessions.nextSeq(null, seq + 1)) !== 0 && seq <= lastSeq;)
    if (sessions.load(seq, record) && !isHeldMessage(record)) yield record;
}

/** Its subject ends with a packet identifier, and its payload is a client's. */
const isHeldMessage = (record: MessageView): boolean => /\.\d{1,5}$/.test(record.subject());

function positionsIn(text: string): number[] {
  const read = json.readStruct(text, POSITIONS);
  if (!read.ok) return [];
  const { floor, sent, filters, copies } = read.value;
  return [floor, sent, ...filters.map(({ since }) => since), ...copies.map(([seq = 0]) => seq)];
}
