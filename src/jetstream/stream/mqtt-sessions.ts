/**
 * Keeps MQTT's session records consistent with its messages and consumers in a power cut. It is part of
 * JetStream, because the broker that writes the records may be a leaf node of this server.
 */
import { json } from "../../core/index.ts";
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
  const record = new MessageView({ isTransient: true });
  for (let seq = sessions.nextSeq(null, 0); seq !== 0; seq = sessions.nextSeq(null, seq + 1)) {
    if (!sessions.load(seq, record) || isHeldMessage(record)) continue;
    for (const position of positionsIn(textOf(record.payload())))
      if (position < limit) store.skipTo(position);
  }
}

/** Its subject ends with a packet identifier, and its payload is a client's. */
const isHeldMessage = (record: MessageView): boolean => /\.\d{1,5}$/.test(record.subject());

function positionsIn(text: string): number[] {
  const read = json.readStruct(text, POSITIONS);
  if (!read.ok) return [];
  const { floor, sent, filters, copies } = read.value;
  return [floor, sent, ...filters.map(({ since }) => since), ...copies.map(([seq = 0]) => seq)];
}
