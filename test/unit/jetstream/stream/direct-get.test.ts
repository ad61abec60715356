/** Reading stored messages with `DIRECT.GET` and `STREAM.MSG.GET`. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

function filled(): Harness {
  const h = new Harness();
  h.addStream({ allow_direct: true });
  for (const [i, key] of ["a", "b", "a", "c", "b"].entries()) {
    h.publish(`s.${key}`, `m${i + 1}`, { Own: key });
  }
  return h;
}

const timeOf = (h: Harness, seq: number): string => h.api("STREAM.MSG.GET.S", { seq }).message.time;

test("a direct get returns the message with its own headers first", () => {
  const h = filled();
  const { header, body } = h.request("$JS.API.DIRECT.GET.S.s.a");
  equal(body, "m3");
  equal(
    header,
    "NATS/1.0\r\nOwn: a\r\nNats-Stream: S\r\nNats-Subject: s.a\r\nNats-Sequence: 3\r\n" +
      `Nats-Time-Stamp: ${timeOf(h, 3)}\r\n\r\n`,
  );
  equal(h.request("$JS.API.DIRECT.GET.S.s.*", { no_hdr: true }).header, "");
});

test("a get by sequence answers like a get by subject, and follows a deletion", () => {
  const h = filled();
  for (const no_hdr of [false, true]) {
    const { header, body } = h.request("$JS.API.DIRECT.GET.S.s.a", { no_hdr });
    const bySeq = h.request("$JS.API.DIRECT.GET.S", { seq: 3, no_hdr });
    deepEqual([bySeq.header, bySeq.body], [header, body]);
  }
  h.api("STREAM.MSG.DELETE.S", { seq: 3, no_erase: true });
  equal(h.request("$JS.API.DIRECT.GET.S", { seq: 3 }).status, "404 Message Not Found");
});

test("each kind of request selects its messages or gets its status", () => {
  const h = filled();
  const cases = [
    [{ seq: 2 }, "m2"],
    [{ seq: 9 }, "404 Message Not Found"],
    [{ seq: 2, multi_last: ["s.c"] }, "m4,204 EOB"],
    [{ last_by_subj: "s.*" }, "m5"],
    [{ seq: 2, next_by_subj: "s.a" }, "m3"],
    [{ start_time: timeOf(h, 4) }, "m4"],
    [{ seq: 2, batch: 2 }, "m2,m3,204 EOB"],
    [{ next_by_subj: "s.b", batch: 9 }, "m2,m5,204 EOB"],
    [{ seq: 1, batch: 9, max_bytes: 1 }, "m1,204 EOB"],
    [{ multi_last: ["s.a", "s.b"] }, "m3,m5,204 EOB"],
    [{ multi_last: [">"], up_to_seq: 2 }, "m1,m2,204 EOB"],
    [{ multi_last: [">"], up_to_time: timeOf(h, 4) }, "m2,m3,204 EOB"],
    [{ multi_last: [">"], seq: 4, batch: 1 }, "m4,204 EOB"],
    [{ multi_last: ["none"] }, "404 No Results"],
    [{ seq: 1, last_by_subj: "s.a" }, "408 Bad Request"],
    [{}, "408 Empty Request"],
    ["{", "408 Malformed Request"],
  ] as const;
  for (const [request, expected] of cases) {
    const responses = h.requestMany("$JS.API.DIRECT.GET.S", request);
    equal(responses.map((m) => m.status || m.body).join(), expected, JSON.stringify(request));
  }
});

test("a batch counts down what is pending, and tells where to continue", () => {
  const responses = filled().requestMany("$JS.API.DIRECT.GET.S", { multi_last: [">"], batch: 2 });
  deepEqual(
    responses.map(({ headers }) =>
      ["Num-Pending", "Last-Sequence", "UpTo-Sequence"].map((name) => headers[`Nats-${name}`]),
    ),
    [
      ["2", "0", undefined],
      ["1", "3", undefined],
      ["1", "4", "5"],
    ],
  );
});

test("direct gets end when allow_direct is turned off", () => {
  const h = filled();
  h.updateStream({ allow_direct: false });
  deepEqual(h.requestMany("$JS.API.DIRECT.GET.S.s.a"), []);
});
