/** How API requests are found, checked, decoded, counted and audited. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { NO_ACCOUNT_LIMITS } from "../../../../src/jetstream/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { Harness } from "../harness.ts";
import { slowTest } from "../../../support/slow.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

const TYPE = "io.nats.jetstream.api.v1.";

test("an unknown subject gets no response, and a cluster request gets 10010", () => {
  const h = new Harness();
  for (const subject of ["NOTHING", "STREAM.INFO", "STREAM.INFO.A.B", "ACCOUNT.PURGE.A"]) {
    deepEqual(h.requestMany(`$JS.API.${subject}`), [], subject);
  }
  const level = { "Nats-Required-Api-Level": 6 };
  equal(h.request("$JS.API.STREAM.LEADER.STEPDOWN.S", "", level).json.error.err_code, 10010);
});

test("the API level is checked before the account, and the account before the body", () => {
  const h = new Harness();
  const code = (level: string, account: string): number =>
    h.request("$JS.API.STREAM.CREATE.S", "{", { "Nats-Required-Api-Level": level }, account).json
      .error.err_code;
  deepEqual(
    [code("6", "B"), code("five", "A"), code("5", "B"), code("5", "A")],
    [10185, 10185, 10039, 10025],
  );
  equal(h.api("STREAM.NAMES", "", "$SYS").type, `${TYPE}system_response`);
});

test("an account without JetStream stays silent if a leaf link may answer", () => {
  const h = new Harness();
  h.bus("B").isLeafLinked = true;
  deepEqual(h.requestMany("$JS.API.INFO", "", "", "B"), []);
});

test("an error response keeps its type and its zero members", () => {
  equal(
    new Harness().request("$JS.API.STREAM.INFO.S").body,
    `{"type":"${TYPE}stream_info_response",` +
      '"error":{"code":404,"err_code":10059,"description":"stream not found"},' +
      '"total":0,"offset":0,"limit":0}',
  );
});

test("a body that Go's decoder refuses gets 10025", () => {
  const h = new Harness();
  const bodies = [
    "x",
    '{"name":"S"',
    '{"name":"S"}}',
    "[]",
    '{"name":"S","unknown":1}',
    '{"name":"S","__proto__":{}}',
    '{"name":"S","mirror":{"name":"O","unknown":1}}',
    '{"name":"S","max_msgs":"1"}',
    '{"name":"S","max_msgs":1.0}',
    '{"name":"S","max_msgs":9223372036854775808}',
    '{"name":"S","max_msg_size":2147483648}',
    '{"name":"S","first_seq":-1}',
    '{"name":"S","max_age":"1h"}',
    '{"name":"S","storage":"File"}',
    '{"name":"S","mirror":{"name":"O","opt_start_time":"2027-02-30T00:00:00Z"}}',
    `{"name":"S","storage":${"[".repeat(200_000)}${"]".repeat(200_000)}}`,
  ];
  for (const body of bodies) {
    equal(h.api("STREAM.CREATE.S", body).error?.err_code, 10025, body.slice(0, 80));
  }
});

test("names match in any case, null is the zero value, and a later value overrides", () => {
  const body = '{"NAME":"S","max_msgs":1,"subjects":null} {"Max_Msgs":2,"discard":"NEW"}';
  const { config } = new Harness().api("STREAM.CREATE.S", body);
  deepEqual([config.subjects, config.max_msgs, config.discard], [["S"], 2, "new"]);
});

test("64-bit extremes and unusual metadata come back as they were sent", () => {
  const metadata = '"metadata":{"10":"a","9":"b","__proto__":"\\u003cc\\u003e"';
  const limits = '"max_msgs":9223372036854775807,"max_bytes":-1,"max_age":3153600000000000000';
  const h = new Harness();
  h.api("STREAM.CREATE.S", `{"name":"S",${limits},${metadata}}}`);
  h.restart();
  const { body } = h.request("$JS.API.STREAM.INFO.S");
  ok(body.includes(limits) && body.includes(metadata), body);
});

test("without strict mode an unknown member is only logged", () => {
  const h = new Harness({ strict: false });
  h.addStream({ unheard_of: 1 });
  match(h.clock.lines.join("\n"), /warn: .*unheard_of/);
});

test("calls are counted and audited in the caller's account", () => {
  const h = new Harness({ domain: "edge" });
  const audits = h.subscribe("$JS.EVENT.ADVISORY.API");
  const response = h.request("$JS.API.STREAM.INFO.S", "{}").body;
  const { type, id, timestamp, ...rest } = audits[0]?.json ?? {};
  equal(type, "io.nats.jetstream.advisory.v1.api_audit");
  deepEqual([id.length, Date.parse(timestamp)], [22, h.date]);
  deepEqual(rest, {
    server: "test",
    client: { acc: "A" },
    subject: "$JS.API.STREAM.INFO.S",
    request: "{}",
    response,
    domain: "edge",
  });
  deepEqual(h.api("INFO").api, { level: 5, total: 1, errors: 1 });
});

test("a full request queue is dropped with an advisory", () => {
  const h = new Harness({ infoQueueLimit: 3 });
  const advisories = h.subscribe("$JS.EVENT.ADVISORY.API.LIMIT_REACHED", "$SYS");
  const responses = h.subscribe("inbox");
  for (let i = 0; i < 4; i++) h.send("$JS.API.INFO", "", "", "inbox");
  h.advance();
  deepEqual([responses.length, advisories[0]?.json.dropped], [1, 3]);
});

test("a disabled account keeps its file streams until the system account purges them", () => {
  const h = new Harness();
  const enable = () => h.js.enableAccount(h.bus(), new Map([["", NO_ACCOUNT_LIMITS]]));
  h.addStream();
  h.addStream({ name: "M", subjects: ["m"], storage: "memory" });
  h.publish("s.a");
  h.js.disableAccount("A");
  deepEqual(h.requestMany("s.a"), []);
  enable();
  deepEqual([h.api("STREAM.NAMES").streams, h.publish("s.a").seq], [["S"], 2]);
  h.js.disableAccount("A");
  equal(h.api("ACCOUNT.PURGE.A", "", "$SYS").initiated, true);
  enable();
  equal(h.api("STREAM.NAMES").total, 0);
});

slowTest("mutated requests get a response and never an internal error", () => {
  const h = new Harness();
  const random = new Random(FIRST_SEED);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)] as T;
  const values = [0, -1, 1, 2, 1e9, 2 ** 53, 1e19, "", "s.a", ">", "*", "a..b", "{{", "new", true];
  const shapes = [...values, null, [], [null], ["s.*"], {}, { name: "S" }, [{ name: "S" }]];
  const { config } = h.addStream({ storage: "memory", allow_direct: true });
  const transform = () => ({ src: pick(values), dest: pick(values) });
  const reads = ["seq", "batch", "keep", "filter", "offset", "multi_last", "next_by_subj"];
  const verbs = [
    "STREAM.INFO",
    "STREAM.PURGE",
    "STREAM.MSG.GET",
    "STREAM.MSG.DELETE",
    "DIRECT.GET",
  ];
  for (let i = 0; i < 300; i++) {
    const member = pick(
      Object.keys(config).filter((name) => !/sealed|no_ack|direct|subjects/.test(name)),
    );
    const change = random.chance(0.7)
      ? { [member]: pick(shapes) }
      : { [pick(["subject_transform", "republish"])]: transform() };
    h.api("STREAM.UPDATE.S", { ...config, ...change });
    h.request("s.a", "x");
    h.request(`$JS.API.${pick(verbs)}.S`, {
      [pick(reads)]: pick(shapes),
      [pick(reads)]: pick(values),
    });
  }
  deepEqual(
    h.clock.lines.filter((line) => line.startsWith("error")),
    [],
  );
});
