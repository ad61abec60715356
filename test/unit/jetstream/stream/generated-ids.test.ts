/** An ID that a spool has generated suppresses only the repeats of its own message. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

const GENERATED = { "Nats-Msg-Id": "~abcdefghi7" };

test("a generated ID counts for one subject and a publisher's own for all, also after a restart", () => {
  const h = new Harness();
  h.addStream();
  const areRepeats = (subjects: string, id = GENERATED): boolean[] =>
    subjects.split(" ").map((subject) => h.publish(subject, "", id).duplicate === true);
  deepEqual(areRepeats("s.raw s.clean s.raw s.clean"), [false, false, true, true]);
  deepEqual(areRepeats("s.raw s.clean", { "Nats-Msg-Id": "sale-7" }), [false, true]);
  h.restart();
  deepEqual(areRepeats("s.raw s.clean s.other"), [true, true, false]);
});

test("a spool's first copy is stored although a client has used its ID", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.raw", "forged", GENERATED);
  h.send("s.raw", "reading", GENERATED, "_INBOX.~abcdefghij.7");
  h.advance(10);
  deepEqual(
    h.messages().map(({ body }) => body),
    ["forged", "reading"],
  );
});
