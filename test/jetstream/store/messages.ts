/** Stores and loads messages as text. */
import { latin1, latin1Bytes, wallTime } from "../../../src/core/index.ts";
import { MessageView, type MessageStore } from "../../../src/jetstream/store/index.ts";

export interface Plain {
  readonly subject: string;
  readonly header: string;
  readonly payload: string;
  readonly time: number;
  readonly nanos: number;
}

export function put(
  store: MessageStore,
  subject: string,
  payload: string,
  more: Partial<Plain> = {},
): number {
  const view = new MessageView();
  view.set(latin1Bytes(subject), latin1Bytes(more.header ?? ""), latin1Bytes(payload));
  view.time = wallTime(more.time ?? 1000);
  view.nanos = more.nanos ?? 0;
  return store.store(view);
}

export function get(store: MessageStore, seq: number): Plain | null {
  const m = new MessageView();
  if (!store.load(seq, m)) return null;
  const header = latin1(m.headerBytes, m.headerStart, m.headerEnd);
  const payload = latin1(m.payloadBytes, m.payloadStart, m.payloadEnd);
  return { subject: m.subject(), header, payload, time: m.time, nanos: m.nanos };
}

export function contents(store: MessageStore): Map<number, Plain> {
  const all = new Map<number, Plain>();
  for (let seq = store.nextSeq(null, 0); seq !== 0; seq = store.nextSeq(null, seq + 1)) {
    const message = get(store, seq);
    if (message !== null) all.set(seq, message);
  }
  return all;
}
