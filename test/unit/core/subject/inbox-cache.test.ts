/** The cache for reply subjects never answers for a subject that could match otherwise. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { latin1Bytes, type Latin1 } from "../../../../src/core/bytes/ascii.ts";
import { InboxCache } from "../../../../src/core/subject/inbox-cache.ts";
import { Sublist } from "../../../../src/core/subject/sublist.ts";

function bytesOf(subject: string) {
  const bytes = latin1Bytes(`9.${subject} 0`);
  return { bytes, subjectStart: 2, subjectEnd: bytes.length - 2 };
}

function afterReplies(subscriptions: string[], prefix = "_INBOX.a."): InboxCache<string> {
  const sublist = new Sublist<number>();
  for (const subject of subscriptions) sublist.insert(subject as Latin1, 1);
  const cache = new InboxCache<string>();
  for (let i = 0; i < 1000; i++) cache.offer(bytesOf(`${prefix}${i}`), sublist, "kept");
  return cache;
}

test("one cache entry serves exactly the replies to one inbox", () => {
  const cache = afterReplies(["_INBOX.a.*", ">", "_INBOX.b.x", "_INBOX.a.x.y", "_INBOX.a"]);
  equal(cache.get(bytesOf("_INBOX.a.another")), "kept");
  for (const subject of ["_INBOX.b.1", "_INBOX.a", "_INBOX.a.", "_INBOX.a.x.y", "_INBOX.a..1"]) {
    equal(cache.get(bytesOf(subject)), null, subject);
  }
  cache.clear();
  equal(cache.get(bytesOf("_INBOX.a.1")), null);
});

test("nothing is kept while a subscription names a last token", () => {
  for (const subject of ["_INBOX.a.x", "*.a.x", "_INBOX.*.x"]) {
    equal(afterReplies(["_INBOX.a.*", subject]).get(bytesOf("_INBOX.a.x")), null, subject);
  }
});

test("a subject of one token has no inbox", () => {
  equal(afterReplies(["*"], "reply").get(bytesOf("other")), null);
});
