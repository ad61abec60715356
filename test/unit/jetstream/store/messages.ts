/** Stores and loads messages as text. */
import { deepEqual, equal } from "node:assert/strict";
import { type Latin1, latin1, latin1Bytes, wallTime } from "../../../../src/core/index.ts";
import { MessageView, type MessageStore } from "../../../../src/jetstream/store/index.ts";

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

/** Compares what the index says about each subject with the stored messages. */
export function checkIndex(store: MessageStore, all = contents(store)): void {
  const bySubject = new Map<string, { seqs: number[]; size: number }>();
  for (const [seq, { subject, header, payload }] of all) {
    const own = bySubject.get(subject) ?? { seqs: [], size: 0 };
    own.seqs.push(seq);
    own.size += store.sizeOf(subject.length, header.length, payload.length);
    bySubject.set(subject, own);
  }
  const bytes = [...bySubject.values()].reduce((sum, { size }) => sum + size, 0);
  deepEqual([store.messages, store.numSubjects, store.bytes], [all.size, bySubject.size, bytes]);
  for (const [subject, { seqs, size }] of bySubject) {
    const id = store.findSubject(latin1Bytes(subject), 0, subject.length);
    deepEqual(
      [
        store.subjectCount(id),
        store.subjectSize(id),
        store.subjectFirstSeq(id),
        store.subjectLastSeq(id),
      ],
      [seqs.length, size, seqs[0], seqs.at(-1)],
    );
    const filter = store.filter([subject as Latin1]);
    for (const [i, seq] of seqs.entries()) {
      equal(store.nextSeq(filter, seq + 1), seqs[i + 1] ?? 0, `after ${seq}`);
      equal(store.previousSeq(filter, seq - 1), seqs[i - 1] ?? 0, `before ${seq}`);
    }
  }
}
