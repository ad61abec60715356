/** Creating, updating, listing and deleting consumers. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_OPTIONS } from "../../../../src/jetstream/index.ts";
import { type Loose, SECOND, START } from "../harness.ts";
import { Fixture, MS, seen } from "./fixture.ts";
import { slowTest } from "../../../support/slow.ts";

const PUSH = { deliver_subject: "d" };
const BY_FLOW = { ...PUSH, ack_policy: "flow_control" };
const GROUPS = { priority_policy: "overflow", priority_groups: ["A"] };

test("a created consumer shows its defaults and its counts", () => {
  const response = new Fixture().fill(3).put();
  deepEqual(response.config, {
    durable_name: "C",
    name: "C",
    deliver_policy: "all",
    ack_policy: "explicit",
    ack_wait: 30 * SECOND,
    max_deliver: -1,
    replay_policy: "instant",
    max_waiting: 512,
    max_ack_pending: 1000,
    num_replicas: 0,
    metadata: { "_nats.level": "5", "_nats.req.level": "0", "_nats.ver": "2.15.4" },
  });
  deepEqual([response.delivered, response.num_pending], [{ consumer_seq: 0, stream_seq: 0 }, 3]);
});

test("each invalid config gets its error and creates nothing", () => {
  const refused: [Loose, number][] = [
    [{ num_replicas: 3 }, 10074],
    [{ num_replicas: -1 }, 10133],
    [{ backoff: [-1] }, 10184],
    [{ ack_wait: -1 }, 10183],
    [{ ack_policy: "flow_control" }, 10218],
    [{ ...BY_FLOW, max_ack_pending: -1 }, 10220],
    [{ ...BY_FLOW, ack_wait: SECOND }, 10221],
    [{ ...BY_FLOW, max_deliver: 2 }, 10222],
    [{ ...BY_FLOW, idle_heartbeat: SECOND / 2 }, 10052],
    [{ ...BY_FLOW, idle_heartbeat: 61 * SECOND }, 10052],
    [{ backoff: [1, 2, 3], max_deliver: 2 }, 10116],
    [{ description: "é".repeat(2049) }, 10107],
    [{ deliver_subject: "d.*" }, 10079],
    [{ deliver_subject: "d..x" }, 10112],
    ...["$JS.API.INFO", "$JS.hub.API.INFO", "$JS.ACK.S.C", "$JS.FC.x", "_R_.x"].map(
      (deliver_subject): [Loose, number] => [{ deliver_subject }, 10112],
    ),
    [{ deliver_subject: "s.back" }, 10081],
    [{ ...PUSH, max_waiting: 1 }, 10080],
    [{ ...PUSH, ack_policy: "none", max_ack_pending: 1 }, 10082],
    [{ ...PUSH, idle_heartbeat: 99 * MS }, 10083],
    [{ ...PUSH, flow_control: true }, 10108],
    [{ ...PUSH, direct: true }, 10091],
    [{ rate_limit_bps: 1 }, 10086],
    [{ idle_heartbeat: SECOND }, 10088],
    [{ flow_control: true }, 10089],
    [{ max_expires: 1000 }, 10115],
    [{ direct: true }, 10090],
    [{ filter_subject: "s.a", filter_subjects: ["s.b"] }, 10136],
    [{ filter_subjects: ["s.a", ""] }, 10139],
    [{ filter_subjects: ["s.a", "s.*"] }, 10138],
    [{ filter_subjects: ["s.a", "s.a"] }, 10138],
    [{ filter_subject: "s..a" }, 10052],
    [{ opt_start_seq: 1 }, 10094],
    [{ deliver_policy: "last_per_subject" }, 10094],
    [{ deliver_policy: "by_start_time" }, 10094],
    [{ sample_freq: "often" }, 10095],
    [{ metadata: { key: "x".repeat(131_072) } }, 10135],
    [{ ...GROUPS, ...PUSH }, 10178],
    [{ priority_policy: "overflow" }, 10159],
    [{ ...GROUPS, priority_groups: [""] }, 10161],
    [{ ...GROUPS, priority_groups: ["a b"] }, 10162],
    [{ priority_groups: ["A"] }, 10196],
    [{ priority_timeout: SECOND }, 10197],
    [{ ack_policy: "maybe" }, 10025],
    [{ durable_name: "D" }, 10017],
  ];
  const f = new Fixture();
  for (const [config, code] of refused)
    equal(f.put(config).error?.err_code, code, JSON.stringify(config));
  equal(f.put({}, "a/b").error.err_code, 10127);
  equal(f.put({}, "n".repeat(256)).error.err_code, 10102);
  equal(f.put({}, "C", { stream_name: "T" }).error.err_code, 10056);
  deepEqual(f.api("CONSUMER.NAMES.S").consumers, []);
});

test("pedantic mode refuses a value that would be corrected", () => {
  const f = new Fixture({ consumer_limits: { max_ack_pending: 10 } });
  const complaint = (config: Loose): string =>
    f.put(config, "C", { pedantic: true }).error.description;
  equal(complaint({ max_deliver: -2 }), "pedantic mode: max_deliver must be set to -1");
  equal(complaint({ max_batch: -1 }), "pedantic mode: max_batch must not be negative");
  match(complaint({ backoff: [SECOND] }), /first backoff value/);
  match(complaint({}), /max_ack_pending must be set/);
  const { config } = f.put({ max_deliver: -2, backoff: [SECOND] });
  deepEqual([config.max_deliver, config.ack_wait, config.max_ack_pending], [-1, SECOND, 10]);
});

test("limits of the server, the account and the stream hold", () => {
  const limits = { ...DEFAULT_OPTIONS.limits, maxRequestBatch: 7 };
  const accounts = { A: { maxAckPending: 50, maxConsumers: 2 } };
  const f = new Fixture(
    { consumer_limits: { inactive_threshold: 60 * SECOND } },
    { limits, accounts },
  );
  equal(f.put({ max_ack_pending: 51 }).error.err_code, 10121);
  equal(f.put({ max_batch: 8 }).error.err_code, 10125);
  equal(f.put({ inactive_threshold: 61 * SECOND }).error.err_code, 10153);
  const { config } = f.put();
  deepEqual([config.max_ack_pending, config.max_batch], [50, 7]);
  equal(f.add({}, "D").put({}, "E").error.err_code, 10026);
  equal(f.put({ description: "an update needs no room" }).error, undefined);
});

test("the action decides whether a consumer may exist", () => {
  const f = new Fixture();
  equal(f.put({}, "C", { action: "update" }).error.err_code, 10149);
  const { created } = f.put({}, "C", { action: "create" });
  f.advance(10);
  equal(f.put({}, "C", { action: "create" }).created, created);
  equal(f.put({ description: "other" }, "C", { action: "create" }).error.err_code, 10148);
});

test("an update keeps the position and refuses fixed members", () => {
  const f = new Fixture().fill(6, ["s.a", "s.b"]).add({ filter_subject: "s.a" });
  deepEqual(seen(f.fetch(2)), [1, 3]);
  equal(f.put({ filter_subject: "s.b", headers_only: true }).num_pending, 2);
  const [message] = f.fetch(1);
  deepEqual(
    [message?.subject, message?.body, message?.headers],
    ["s.b", "", { "Nats-Msg-Size": "3" }],
  );
  const refusal = (config: Loose): string => f.put(config).error.description;
  equal(refusal({ ack_policy: "all" }), "ack policy can not be updated");
  equal(refusal({ deliver_policy: "new" }), "deliver policy can not be updated");
  equal(refusal({ max_waiting: 1 }), "max waiting can not be updated");
  equal(refusal(PUSH), "can not update pull consumer to push based");
});

test("each deliver policy starts where it should, with an exact count", () => {
  const policies: [Loose, number[]][] = [
    [{ deliver_policy: "last" }, [6]],
    [{ deliver_policy: "last", filter_subjects: ["s.a", "s.b"] }, [5]],
    [{ deliver_policy: "new" }, []],
    [{ deliver_policy: "by_start_sequence", opt_start_seq: 2, filter_subject: "s.a" }, [4]],
    [{ deliver_policy: "last_per_subject", filter_subject: "s.*" }, [4, 5, 6]],
    [
      { deliver_policy: "by_start_time", opt_start_time: new Date(START + 500).toISOString() },
      [4, 5, 6],
    ],
  ];
  for (const [config, expected] of policies) {
    const f = new Fixture().fill(3, ["s.a", "s.b", "s.c"]);
    f.advance(1000);
    equal(f.fill(3, ["s.a", "s.b", "s.c"]).put(config).num_pending, expected.length);
    deepEqual(seen(f.fill(1, ["s.a"]).fetch(10)), [...expected, 7], JSON.stringify(config));
  }
});

test("names are sorted and paged, and a deleted consumer leaves nothing behind", () => {
  const f = new Fixture();
  const subscriptions = f.bus().subscriptionCount;
  f.add({}, "C")
    .add({}, "A")
    .add({ ...PUSH, flow_control: true, idle_heartbeat: SECOND }, "B");
  deepEqual(f.api("CONSUMER.NAMES.S", { offset: 1 }).consumers, ["B", "C"]);
  equal(f.api("CONSUMER.LIST.S").consumers[0].config.durable_name, "A");
  equal(f.api("CONSUMER.DELETE.S.C", { force: true }).error.err_code, 10038);
  const waiting = f.pull({ batch: 1 });
  const deleted = f.advisories("DELETED");
  for (const name of "ABC") equal(f.api(`CONSUMER.DELETE.S.${name}`).success, true);
  deepEqual([seen(waiting), deleted[0]?.json.action], [["409 Consumer Deleted"], "delete"]);
  waiting.close();
  deleted.close();
  equal(f.bus().subscriptionCount, subscriptions);
  f.restart({ kill: true });
  equal(f.info().error.err_code, 10014);
});

test("the kept order of a list follows each change of the consumers", () => {
  const f = new Fixture().add({}, "C").add({}, "A");
  const listed = (): string => {
    const names = f.api("CONSUMER.LIST.S").consumers.map(({ name }: Loose) => name);
    deepEqual(f.api("CONSUMER.NAMES.S").consumers, names);
    return names.join("");
  };
  equal(listed(), "AC");
  f.add({}, "B").add({ direct: true, durable_name: "", ack_policy: "none", ...PUSH }, "H");
  equal(listed(), "ABC");
  f.api("CONSUMER.DELETE.S.A");
  equal(listed(), "BC");
});

test("an ephemeral consumer is deleted once nobody asks or has an ack to send", () => {
  const f = new Fixture().fill(1);
  const config = { ack_policy: "explicit", ack_wait: 20 * SECOND };
  const { name } = f.api("CONSUMER.CREATE.S", { stream_name: "S", config });
  match(name, /^\w{8}$/);
  const inbox = f.pull({ batch: 2, expires: 10 * SECOND }, name);
  f.advance(24_000);
  deepEqual([seen(inbox), f.info(name).name], [[1, "408 Request Timeout"], name]);
  f.advance(2100);
  equal(f.info(name).error.err_code, 10014);
});

test("a paused consumer delivers nothing until its time, also after a restart", () => {
  const f = new Fixture().fill(2).add();
  const pause_until = new Date(START + 60_000).toISOString();
  equal(f.api("CONSUMER.PAUSE.S.C", { pause_until }).paused, true);
  deepEqual(seen(f.pull({ batch: 1, no_wait: true })), ["404 No Messages"]);
  f.restart({ kill: true });
  ok(f.put({ description: "an update keeps the pause" }).pause_remaining > 0);
  const [inbox, events] = [f.pull({ batch: 1 }), f.advisories("PAUSE")];
  f.advance(59_000);
  equal(inbox.length, 0);
  f.advance(1000);
  deepEqual([seen(inbox), events[0]?.json.paused], [[1], false]);
});

test("a reset drops what is pending and restarts the consumer sequence", () => {
  const f = new Fixture().fill(5).add().add({ deliver_policy: "new" }, "N");
  f.ack(f.fetch(3)[0]);
  equal(f.api("CONSUMER.RESET.S.C").reset_seq, 2);
  deepEqual(f.counts(), { delivered: [0, 1], floor: [0, 1], unacked: 0, redelivered: 0, left: 4 });
  equal(f.api("CONSUMER.RESET.S.C", { seq: 5 }).num_pending, 1);
  f.restart();
  deepEqual(seen(f.fetch(9)), [5]);
  equal(f.api("CONSUMER.RESET.S.N", { seq: 1 }).error.description, "invalid reset: not allowed");
});

test("a generated name is not in the config of the create response", () => {
  const { name, config } = new Fixture().api("CONSUMER.CREATE.S", { stream_name: "S", config: {} });
  deepEqual([name.length, config.name], [8, undefined]);
});

slowTest("consumers for sourcing do not use up an account's limit, but cannot evade it", () => {
  const f = new Fixture({ storage: "memory" }, { accounts: { A: { maxConsumers: 1 } } });
  for (let i = 0; i < 1001; i++) f.add({ sourcing: true }, `N${i}`);
  equal(f.put({ sourcing: true }, "MORE").error.err_code, 10026);
  equal(f.put().error, undefined);
});

test("a deliver subject that acts on a server is refused", () => {
  const f = new Fixture();
  for (const deliver_subject of ["$GR.a.b", "_GR_.a.b", "_R_.a", "$JS.ACK.a", "$JS.hub.API.INFO"]) {
    equal(f.put({ deliver_subject }).error?.err_code, 10112, deliver_subject);
  }
});
