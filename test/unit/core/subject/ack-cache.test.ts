/** The cache for acknowledgement subjects never answers for a subject that could match otherwise. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { latin1Bytes, type Latin1 } from "../../../../src/core/bytes/ascii.ts";
import { AckCache } from "../../../../src/core/subject/ack-cache.ts";
import { ACK_PREFIX, isAckSubject } from "../../../../src/core/subject/jetstream-subjects.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";

const ACK = "$JS.ACK.S.C.1.2.3.4.5";

function bytesOf(subject: string) {
  const bytes = latin1Bytes(`9.${subject} 0`);
  return { bytes, subjectStart: 2, subjectEnd: bytes.length - 2, hash: 0 };
}

function offered(sublist: Sublist<number>): AckCache<string> {
  const cache = new AckCache<string>();
  cache.offer(bytesOf(ACK), ACK as Latin1, sublist, "kept");
  return cache;
}

test("one cache entry serves exactly the acknowledgements of one consumer", () => {
  const sublist = new Sublist<number>();
  for (const pattern of ["$JS.ACK.S.C.*.*.*.*.*", ">", "$JS.ACK.S.D.1.>"]) {
    sublist.insert(pattern as Latin1, 1);
  }
  const cache = offered(sublist);
  equal(cache.get(bytesOf("$JS.ACK.S.C.19.200.3000.40000.0")), "kept");
  for (const rest of [
    "S.D.1.2.3.4.5",
    "S.C.1.2.3.4",
    "S.C.1.2.3.4.5.6",
    "S.C.1..3.4.5",
    "S.C.1.x.3.4.5",
    "S.C.1./.3.4.5",
    "S.C.1.:.3.4.5",
    "1.2.3.4",
    "1",
  ]) {
    equal(cache.get(bytesOf(`$JS.ACK.${rest}`)), null, rest);
  }
  cache.clear();
  equal(cache.get(bytesOf(ACK)), null);
});

test("nothing is cached while a subscription names a numeric token of the ack subject", () => {
  for (const subject of ["$JS.ACK.S.C.2.>", "*.*.*.*.*.*.*.*.0", "$JS.ACK.S.C.9.9.9.9.9"]) {
    const sublist = new Sublist<number>();
    sublist.insert(subject as Latin1, 1);
    equal(offered(sublist).get(bytesOf(ACK)), null, subject);
    sublist.remove(subject as Latin1, 1);
    equal(offered(sublist).get(bytesOf(ACK)), "kept", subject);
  }
});

test("every byte of the prefix decides whether a subject is an acknowledgement", () => {
  for (let at = 0; at < ACK_PREFIX.length; at++) {
    const { bytes, subjectStart, subjectEnd } = bytesOf(ACK);
    equal(isAckSubject(bytes, subjectStart, subjectStart + at), false);
    for (let byte = 0; byte < 256; byte++) {
      bytes[subjectStart + at] = byte;
      equal(isAckSubject(bytes, subjectStart, subjectEnd), byte === ACK_PREFIX.charCodeAt(at));
    }
  }
});
