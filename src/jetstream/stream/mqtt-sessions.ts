/**
 * Keeps MQTT's session records consistent with its messages and consumers in a power cut. It is part of
 * JetStream, because the broker that writes the records may be a leaf node of this server.
 */
import { parseJson } from "../../core/index.ts";
import { textOf } from "../../storage/index.ts";
import { type MessageStore, MessageView } from "../store/index.ts";
import type { Stream } from "./stream.ts";

/** A position further ahead than this was not caused by a lost end. */
const MAX_LOST_MESSAGES = 2 ** 32;

/** The store of the sessions that read this stream, if any. */
const sessionsOf = ({ name, account }: Stream): MessageStore | undefined =>
  name === "$MQTT_msgs" ? account.streams.get("$MQTT_sess")?.store : undefined;

/** A consumer that outlived its session's record would keep messages that nobody reads. */
export function afterSessionsAreSynced(stream: Stream, then: () => void): void {
  const sessions = sessionsOf(stream);
  if (sessions === undefined) then();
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
      if (typeof position === "number" && position < limit) store.skipTo(Math.floor(position));
  }
}

/** Its subject ends with a packet identifier, and its payload is a client's. */
const isHeldMessage = (record: MessageView): boolean => /\.\d{1,5}$/.test(record.subject());

const memberOf = (value: unknown, key: string | number): unknown =>
  typeof value === "object" && value !== null ? Reflect.get(value, key) : undefined;

/** `docs/formats.md` describes the record. */
function positionsIn(text: string): unknown[] {
  const parsed = parseJson(text);
  const record = parsed.ok ? parsed.value : null;
  const ofEach = (name: string, key: string | number): unknown[] => {
    const list = memberOf(record, name);
    return Array.isArray(list) ? list.map((item) => memberOf(item, key)) : [];
  };
  const listed = [...ofEach("filters", "since"), ...ofEach("copies", 0)];
  return [memberOf(record, "floor"), memberOf(record, "sent"), ...listed];
}
