/** Where a message gets its time, and when it must do without. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import { test } from "node:test";
import * as fc from "../../../support/properties.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { Harness, type Sent } from "../harness.ts";
import { Plant, SECOND } from "./plant.ts";

const TIME = /2027-01-15T\d\d:\d\d:\d\d\.\d{6}Z/;
const FIRST = "2026-01-02T03:04:05.678901Z";
const block = (...lines: string[]): string => ["NATS/1.0", ...lines, "", ""].join("\r\n");
const ID = "Nats-Msg-Id: I";

/** Returns a function that passes a message through a spool. `T` replaces its time, and `I` its ID. */
function spool(timestamp: "header" | "json", subject = "t.a", error = 0, timeKey = "time") {
  const h = new Harness({ timestamp, timeKey }, 1, 1 << 20, error);
  h.advance(SECOND);
  const peer = h.connect(subject);
  h.confirm();
  return (body: string, header = ""): [body: string, header: string] => {
    h.publish(subject, body, header);
    h.confirm();
    const sent = peer.sent.at(-1) as Sent;
    return [
      sent.body.replace(TIME, "T"),
      sent.header.replace(TIME, "T").replace(/Id: ~\w+/, "Id: I"),
    ];
  };
}

test("json keeps each digit and byte of a value", () => {
  const send = spool("json");
  const deep = "[".repeat(50_000) + "]".repeat(50_000);
  for (const [body, expected] of Object.entries({
    "4.20": '{"time":"T","value":4.20}',
    " 12345678901234567890e-0\r\n": '{"time":"T","value":12345678901234567890e-0}',
    '{"a":{"time":1}, "b":1.0}': '{"time":"T","a":{"time":1}, "b":1.0}',
    "{ }": '{"time":"T" }',
    '[{"time":1}]': '{"time":"T","value":[{"time":1}]}',
    "007": '{"time":"T","value":"007"}',
    'on","x":"\\\n': '{"time":"T","value":"on\\",\\"x\\":\\"\\\\\\n"}',
    [deep]: `{"time":"T","value":${deep}}`,
  }))
    deepEqual(send(body), [expected, block(ID)]);
});

test("a sensor's own time stays, and gets the header unless it is RFC 3339", () => {
  const valid = ["2024-02-29T23:59:59Z", "2026-01-02T03:04:05.1234567891-08:30"];
  const zones = ["", "z", ".Z", "+0100", "+24:00", "Z "].map((one) => `2026-01-02T03:04:05${one}`);
  const dates = ["2026-02-29", "2100-02-29", "2026-13-01", "0000-00-00"].map(
    (one) => `${one}T00:00:00Z`,
  );
  const others = [
    "2026-01-02 03:04:05",
    "2026-01-02T24:00:00Z",
    "12:30",
    "",
    1.8e12,
    null,
    [FIRST],
  ];
  for (const [key, written] of [
    ["time", "time"],
    ["time", "ti\\u006De"],
    ["published", "publishe\\u0064"],
  ]) {
    const send = spool("json", "t.a", 0, key);
    const bodyOf = (time: unknown): string => `{"a":1,"${written}" : ${JSON.stringify(time)}}`;
    for (const body of valid.map(bodyOf)) deepEqual(send(body), [body, block(ID)]);
    for (const body of [...zones, ...dates, ...others].map(bodyOf))
      deepEqual(send(body), [body, block("Frond-Time: T", ID)]);
  }
});

test("time_key puts the time beside a sensor's own, and keeps the first time of a chain", () => {
  const send = spool("json", "t.a", 0, "published");
  deepEqual(send("4.2"), ['{"published":"T","value":4.2}', block(ID)]);
  for (const own of ["12:30", FIRST])
    equal(send(`{"time":"${own}"}`)[0], `{"published":"T","time":"${own}"}`);
  for (const [id, time] of [
    ["AbCdEfGh0j42", FIRST],
    ["~bCdEfGh0j42", FIRST],
    ["sensor-42", "T"],
  ]) {
    const [body] = send(`{"time":"${FIRST}"}`, block(`Nats-Msg-Id: ${id}`));
    equal(body, `{"published":"${time}","time":"${FIRST}"}`);
  }
  const [, header] = spool("header", "t.a", 0, "published")(`{"published":"${FIRST}"}`, block(ID));
  equal(header, block(ID, `Frond-Time: ${FIRST}`));
});

test("binary and empty payloads get the header", () => {
  const send = spool("json");
  for (const body of ["", "\x08\x01", "\xff\xfe", '"\xed\xa0\x80"'])
    deepEqual(send(body), [body, block("Frond-Time: T", ID)]);
});

test("header keeps the payload and the publisher's headers, and marks an unset clock", () => {
  deepEqual(spool("header")("4.2", block("Foo: 1")), ["4.2", block("Foo: 1", "Frond-Time: T", ID)]);
  deepEqual(spool("header")("4.2", "broken"), ["4.2", "broken"]);
  const [, header] = spool("header", "t.a", -1.8e12)("4.2");
  match(header, /Frond-Time: 1970-01-01T00:00:01\.\d{6}Z\r\nFrond-Time-Uncertain: true\r\n/);
});

test("the first time of a chain stays, with its mark, in any mix of the two forms", () => {
  const header = block(ID, `Frond-Time: ${FIRST}`, "Frond-Time-Uncertain: true");
  const json = `{"time":"${FIRST}","time_uncertain":true,"value":4}`;
  deepEqual(spool("header")("4", header), ["4", header]);
  deepEqual(spool("json")("4", header), [json, header]);
  deepEqual(spool("header")(json, block(ID)), [json, header]);
  deepEqual(spool("json")(json, block(ID)), [json, block(ID)]);
  equal(spool("json")("4", block('Frond-Time: ","x":"'))[0], '{"time":"T","value":4}');
});

test("MQTT's stored state does not change, nor does a payload that a server reads", () => {
  for (const mode of ["header", "json"] as const) {
    deepEqual(spool(mode, "$MQTT.rmsgs.t")("4"), ["4", block(ID)]);
    deepEqual(spool(mode, "$KV.b.k")("4"), ["4", block("Frond-Time: T", ID)]);
  }
});

const TOO_LARGE = { code: 400, err_code: 10054, description: "message size exceeds maximum" };
const isTooLarge = ({ header, body }: Sent): boolean => header.length + body.length > 200;
const refuse = (one: Sent) => (isTooLarge(one) ? TOO_LARGE : null);
const LIMITS: Record<string, (plant: Plant) => unknown> = {
  "the hub's max_payload": ({ hub }) => Object.assign(hub.line ?? {}, { maxPayload: 200 }),
  "a stream's max_msg_size": ({ hub }) => Object.assign(hub, { refuse, maxMessageSize: 200 }),
  "a hidden stream's limit": ({ hub }) => Object.assign(hub, { refuse, api: "hidden" }),
  "an account's max_payload": (plant) => {
    let isClosed = false;
    plant.onSend = (one) => (isClosed ||= isTooLarge(one));
    for (let trip = 0; trip < 100; trip++) {
      plant.hub.run(20);
      if (!isClosed) continue;
      isClosed = false;
      plant.hub.line?.hub.payloadExceeded(false);
      plant.connect();
    }
  },
};
for (const [name, limit] of Object.entries(LIMITS))
  for (const timestamp of ["header", "json"] as const)
    test(`a message that fits ${name} only without its time is sent without (${timestamp})`, () => {
      const plant = new Plant({ timestamp });
      const large = ["1".repeat(150), "2".repeat(195)];
      for (const body of [...large, "3"]) plant.h.publish("t.a", body);
      plant.connect();
      limit(plant);
      plant.hub.run(60 * SECOND, 200);
      const taken = plant.hub.arrived.filter((one) => !isTooLarge(one));
      const untimed = taken.filter(({ header, body }) => !TIME.test(header + body));
      deepEqual([taken.length, untimed.map(({ body }) => body).toSorted()], [3, large]);
      match(untimed.find(({ body }) => body === large[0])?.header ?? "", /Nats-Msg-Id/);
      equal(plant.h.host.lines.filter((line) => line.includes("without its time")).length, 1);
    });

/** The rule, stated with `JSON.parse`. Undefined means that the payload stays as it is. */
function expectedOf(bytes: Buffer): unknown {
  const isControl = (byte: number): boolean => byte < 32 && ![9, 10, 13].includes(byte);
  if (bytes.length === 0 || !isUtf8(bytes) || bytes.some(isControl)) return undefined;
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString());
  } catch {
    value = bytes.toString();
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    return { time: "T", value };
  return Object.hasOwn(value, "time") ? undefined : { time: "T", ...value };
}

test("the payload rule agrees with JSON.parse on valid, damaged and random payloads", () => {
  const token = fc.constantFrom(
    ...'{}[]:,"\\ \t\r\n019-+.eEu/\0\x1f\x7f\x80\x8f\x90\x9f\xa0\xbf\xc1\xc2\xe0\xed\xf0\xf4\xf5'.split(
      "",
    ),
    ...String.raw`true false null "time" "time":1, "\u0074i\u006de":1, \u00e \ud800 1e5 0.5`.split(
      " ",
    ),
    "\xef\xbb\xbf",
  );
  const value = fc.jsonValue({ maxDepth: 3, stringUnit: "binary" });
  const object = fc.dictionary(fc.constantFrom("time", "Time", "times", "a", ""), value);
  const json = fc
    .tuple(fc.oneof(value, object, fc.array(object, { maxLength: 2 })), fc.nat(1))
    .map(([one, indent]) => Buffer.from(JSON.stringify(one, null, indent)).toString("latin1"));
  const soup = fc.array(token, { maxLength: 5 }).map((tokens) => tokens.join(""));
  const damaged = fc
    .tuple(json, fc.nat(), fc.nat(2), fc.oneof(token, soup))
    .map(([text, place, cut, added]) => {
      const at = place % (text.length + 1);
      return text.slice(0, at) + added + text.slice(at + cut);
    });
  for (const seed of seedsOf(1)) {
    const send = spool("json");
    const agrees = (body: string): void => {
      const [[sent], expected] = [send(body), expectedOf(Buffer.from(body, "latin1"))];
      if (expected === undefined) return equal(sent, body);
      const bytes = Buffer.from(sent, "latin1");
      ok(isUtf8(bytes));
      deepEqual(JSON.parse(bytes.toString()), expected);
    };
    fc.assert(fc.property(fc.oneof(json, damaged, damaged, soup), agrees), { numRuns: 3000, seed });
  }
});
