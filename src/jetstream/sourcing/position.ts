/**
 * How far a source has been copied. The position is a note in the stream's store, so it survives
 * the removal of the copied messages. A message that was written after the note has the newer
 * position in its `Nats-Stream-Source` header, so a crash between the two writes copies nothing twice.
 */
import { latin1, latin1ToUtf8, parseJson } from "../../core/index.ts";
import { getHeader } from "../headers.ts";
import { type MessageStore, MessageView } from "../store/index.ts";
import type { Origin } from "./origin.ts";

export const SOURCE_HEADER = "Nats-Stream-Source";
const VERSION = 1;

export interface Position {
  /** The last sequence of the origin that needs no copy; 0 if nothing was seen yet. */
  seq: number;
  /** Changes when the origin is deleted and created again; "" if unknown. */
  identity: string;
  /** The time to start from while `seq` is 0; "" for none. */
  since: string;
  /** The name of the consumer at the origin; "" if none was chosen yet. */
  consumer: string;
}

const noteKey = (key: string): string => `source ${key}`;

export function savePosition(store: MessageStore, key: string, position: Position): void {
  const note = { version: VERSION, ...position, written_at: store.lastSeq };
  store.setNote(noteKey(key), JSON.stringify(note));
}

export function forgetPosition(store: MessageStore, key: string): void {
  store.setNote(noteKey(key), null);
}

/** Records a position that nats-server kept for the source with this `iname`. */
export function saveImportedPosition(
  store: MessageStore,
  iname: string,
  seq: number,
  identity: string,
): void {
  savePosition(store, iname, { seq, identity, since: "", consumer: "" });
}

/** The stored positions of these origins, by key. An origin that was never used has none. */
export function loadPositions(
  store: MessageStore,
  origins: readonly Origin[],
): Map<string, Position> {
  const positions = new Map<string, Position>();
  /** For each source, the sequence above which its messages are newer than its note. */
  const unchecked = new Map<Origin, number>();
  for (const origin of origins) {
    const note = readNote(store.getNote(noteKey(origin.key)));
    if (note !== null) positions.set(origin.key, note.position);
    if (origin.kind === "source") unchecked.set(origin, note?.writtenAt ?? 0);
  }
  const view = new MessageView();
  let seq = store.lastSeq + 1;
  while (unchecked.size > 0 && seq > 1 && (seq = store.previousSeq(null, seq - 1)) > 0) {
    const copied = store.load(seq, view) ? sourceOf(view) : null;
    for (const [origin, writtenAt] of unchecked) {
      if (seq <= writtenAt) unchecked.delete(origin);
      else if (copied?.key === origin.key || copied?.key === origin.config.name) {
        const { consumer = "", identity = "" } = positions.get(origin.key) ?? {};
        const position = { seq: copied.seq, identity: copied.identity || identity };
        positions.set(origin.key, { ...position, since: "", consumer });
        unchecked.delete(origin);
      }
    }
  }
  return positions;
}

function readNote(text: string | null): { position: Position; writtenAt: number } | null {
  const parsed = text === null ? null : parseJson(text);
  if (parsed?.ok !== true || typeof parsed.value !== "object" || parsed.value === null) return null;
  const note: Readonly<Record<string, unknown>> = { ...parsed.value };
  if (note["version"] !== VERSION) return null;
  const string = (name: string): string => (typeof note[name] === "string" ? note[name] : "");
  const number = (name: string): number => (typeof note[name] === "number" ? note[name] : 0);
  return {
    position: {
      seq: number("seq"),
      identity: string("identity"),
      since: string("since"),
      consumer: string("consumer"),
    },
    writtenAt: number("written_at"),
  };
}

/** Reads every form of the header that nats-server has written. Older ones name only the stream. */
function sourceOf(view: MessageView): { key: string; seq: number; identity: string } | null {
  if (view.headerStart === view.headerEnd) return null;
  const value = getHeader(
    latin1(view.headerBytes, view.headerStart, view.headerEnd),
    SOURCE_HEADER,
  );
  if (value === undefined) return null;
  const text = latin1ToUtf8(value);
  const isAckSubject = text.startsWith("$JS.ACK.");
  const fields = text.split(isAckSubject ? "." : " ");
  const [name = "", seq, filter, destination, , identity = ""] = isAckSubject
    ? [fields[2], fields[5]]
    : fields;
  if (!/^\d{1,15}$/.test(seq ?? "")) return null;
  const key = destination === undefined ? name : `${name} ${filter} ${destination}`;
  return { key, seq: Number(seq), identity };
}
