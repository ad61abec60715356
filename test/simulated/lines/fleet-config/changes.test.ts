/** Which configuration changes a device takes, and which it refuses. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { withCause } from "../../../../src/core/index.ts";
import { FleetSite, MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { configText, KEY, ManagedSite, OTHER_KEY, type Parts, sign, SPOOL } from "./site.ts";

async function storedReadings(site: FleetSite): Promise<unknown> {
  await site.api("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
  await run(MINUTE);
  return ((await site.api("STREAM.INFO.READINGS"))["state"] as { messages: number }).messages;
}

for (const [name, line, fleet] of [
  ["a mobile line", {}, ""],
  ["a mobile line, with its queue in memory", {}, "store: memory"],
  ["9.6 kbit/s with a round trip of 2 s", { up: 9.6, roundTrip: 2000 }, ""],
] as const) {
  test(`a device moves to a new address with its backlog and commands, on ${name}`, async (t) => {
    const managed = await ManagedSite.online(t, line, { fleet });
    const { site } = managed;
    deepEqual(await managed.listed(), [0, "tls://old:7422"]);
    for (let i = 0; i < 50; i++) site.program.publish("telemetry.pump.level", `${i}`);
    site.send("valve", "close");
    await run(MINUTE);
    const parts = { hosts: ["new"], fleet };
    await managed.accepts(sign(7, parts, { "ca.pem": "first\r\n", "ca2.pem": "second" }));
    deepEqual(await managed.listed(), [7, "tls://new:7422"]);
    deepEqual(managed.files, {
      "device.conf": `${configText(parts)}# serial: 7\n`,
      "ca.pem": "first",
      "ca2.pem": "second",
    });
    equal(await storedReadings(site), 50);
    site.subscribe();
    deepEqual(await site.received(1), ["valve close"]);
  });
}

test("a refusal names the error at each address", async (t) => {
  const hosts = ["old", "dead", "silent"];
  const managed = await ManagedSite.online(t, {}, { hosts, remote: "no_randomize: true" });
  const outcome = await managed.outcome(
    await managed.send(sign(1, { hosts, login: "pump:wrong" })),
  );
  match(outcome, /tls:\/\/old:7422: [^;]*(refus|reject).*; tls:\/\/dead:7422: [^;]*refused/);
  match(outcome, /; tls:\/\/silent:7422: [^;]*timed out/);
});

const MISTAKES: readonly (readonly [Parts, RegExp])[] = [
  [{ hosts: ["dead"] }, /tls:\/\/dead:7422: .*refused/],
  [{ hosts: ["old", "new", "dead"] }, /tls:\/\/dead/],
  [{ hosts: ["silent"] }, /timed out/],
  [{ hosts: [] }, /must have a URL/],
  [{ login: "pump:wrong" }, /tls:\/\/old:7422: .*(refus|reject)/],
  [{ login: "office:p" }, /device's name/],
  [{ fleet: "name: other" }, /device's name/],
  [{ fleet: "store: memory" }, /queue's store or dir/],
  [{ fleet: "dir: elsewhere" }, /queue's store or dir/],
  [{ fleet: "max_bytes: 1" }, /queue's max_bytes/],
  [{ keys: [] }, /must keep its remote/],
  [{ keys: [OTHER_KEY] }, /must keep the key/],
  [{ spool: null }, /remove the spool/],
  [{ spool: SPOOL.replace("memory", "file") }, /store or dir/],
  ...[
    "max_msgs: 10",
    "max_bytes: 70KB",
    'max_age: "5s"',
    "max_msgs: 10, discard: new",
    "confirm: hub",
    'latest: ["telemetry.>"]',
  ].map((limit) => [{ spool: `${SPOOL}, ${limit}` }, /discard its backlog of 50/] as const),
  [{ remote: "max_bandwidth: 99" }, /at least 100/],
  [{ remote: "disabled: true" }, /disabled/],
  [{ remote: "hub: true" }, /option hub/],
  [{ remote: 'account: "$SYS"' }, /account/],
  [{ remote: 'deny_imports: ["fleet.>"]' }, /may not subscribe to fleet.deliver/],
  [{ remote: 'deny_imports: ["_INBOX.>"]' }, /may not subscribe to _INBOX/],
  [{ remote: 'deny_exports: ["$JS.>"]' }, /may not publish to \$JS.ACK/],
  [{ remote: 'deny_exports: ["fleet.result.>"]' }, /may not publish to fleet.result/],
  [{ remote: 'tls { ca_file: "absent.pem" }' }, /config.absent.pem: no such file/],
  [{ remote: 'credentials: "absent.creds"' }, /absent.creds/],
  [{ remote: "urgent: [" }, /error parsing/],
  [{ remote: "of_a_later_release: true" }, /unknown field/],
  [{ remote: '}, { url: "tls://second"' }, /other remotes/],
  [
    { remote: `}, { url: "tls://second", fleet { config_keys: ${KEY.publicKey} }` },
    /only one remote/,
  ],
  [{ leafnodes: "reconnect: 9999" }, /leafnodes.reconnect/],
  [{ top: "store_dir: elsewhere" }, /store_dir/],
  [{ top: "pid_file: missing/pid, max_payload: 10" }, /pid_file/],
];

test("a wrong change fails with its reason, and leaves the files, the link and the backlog", async (t) => {
  const managed = await ManagedSite.online(t);
  const { site } = managed;
  for (let i = 0; i < 50; i++) site.program.publish("telemetry.pump.level", "x".repeat(2000));
  for (const [parts, reason] of MISTAKES)
    await managed.refuses(sign(1, parts, { "ca2.pem": "wrong" }), reason);
  await managed.refuses(
    sign(1, {}, { "a.pem": "", "ca.pem": "second" }),
    /ca.pem exists with other content/,
  );
  await managed.refuses(sign(1, {}, { "device.conf": "" }), /device.conf exists/);
  await managed.refuses(
    sign(1, { remote: "include more" }, { more: `fleet { config_keys: ${KEY.publicKey} }` }),
    /file that has config_keys/,
  );
  equal(await storedReadings(site), 50);
  await managed.accepts(sign(1, { spool: `${SPOOL}, max_msgs: 10` }, { "ca2.pem": "right" }));
});

test("a test hub with the same logins is refused, gets no message and loses no command", async (t) => {
  const [managed, other] = [await ManagedSite.online(t), await FleetSite.online(t)];
  await other.stopDevice();
  other.send("valve", "open");
  const { connector } = other.device.remotes.all[0] ?? {};
  ok(connector);
  managed.routes.set("test", (url, options) => connector.connect(url, options));
  const seen: string[] = [];
  for (const subject of ["telemetry.>", "fleet.result.>", "fleet.status.>"])
    other.office.subscribe(subject, (m) => m.string() !== "{}" && seen.push(m.subject));
  const twin = setInterval(() => other.office.publish("fleet.status.pump", "{}"), 100);
  t.after(() => clearInterval(twin));
  managed.site.program.publish("telemetry.pump.level", "1");
  await managed.refuses(
    sign(1, { hosts: ["test"], top: 'mappings { "fleet.deliver.pump": here }' }),
    /another hub or account/,
  );
  clearInterval(twin);
  deepEqual(seen, []);
  equal((await other.api("CONSUMER.INFO.FLEET_COMMANDS.pump"))["num_pending"], 1);
  await other.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await managed.refuses(sign(1, { hosts: ["test"] }), /no consumer/);
});

test("a configured address that is down does not stop a change", async (t) => {
  const managed = await ManagedSite.online(t, {}, { hosts: ["dead", "old"] });
  await managed.accepts(sign(1, { hosts: ["dead", "old"], remote: "linger: 1s" }));
  await managed.refuses(sign(2, { hosts: ["dead"] }), /dead/);
});

test("a change passes although a balancer leads most connections to members that are down", async (t) => {
  const managed = await ManagedSite.online(t);
  let dials = 0;
  managed.routes.set("balancer", () => {
    if (++dials === 3) managed.routes.delete("balancer");
    return Promise.reject(withCause(new Error("connection refused"), "closed"));
  });
  await managed.accepts(sign(1, { hosts: ["balancer"] }));
});

test("a change is refused if it would drop waiting messages or commands, or have no effect", async (t) => {
  const spool = `${SPOOL}, confirm: hub, no_interest: "1h"`;
  const managed = await ManagedSite.online(t, {}, { spool });
  managed.site.program.publish("telemetry.pump.level", "1");
  managed.site.send("valve", "close");
  await managed.reload("mappings { a: b }");
  await run(MINUTE);
  for (const option of ["no_interest: drop", "prefix: wrong", 'max_age: "100s"'])
    await managed.refuses(sign(1, { spool: `${spool}, ${option}` }), /discard its backlog/);
  await managed.refuses(sign(1, { spool, fleet: "requests_only: true" }), /plain commands/);
  await managed.refuses(sign(1, { spool, top: "mappings { c: d }" }), /server.conf replaces it/);
  await managed.accepts(sign(1, { spool: `${SPOOL}, no_interest: drop` }));
});

test("only a listed key changes a device, and only to a higher serial", async (t) => {
  const managed = await ManagedSite.online(t);
  await managed.refuses(configText(), /not a signed change/);
  await managed.refuses(sign(1, { keys: [OTHER_KEY] }, {}, OTHER_KEY), /matches no key/);
  await managed.refuses(sign(1).replace('"serial":1', '"serial":2'), /matches no key/);
  await managed.refuses(sign(1).padEnd(600_000), /the limit is/);
  const both = sign(5, { keys: [KEY, OTHER_KEY] });
  await managed.accepts(both);
  const dials = managed.site.line.dials.length;
  await managed.accepts(both);
  equal(managed.site.line.dials.length, dials, "a repeat needs no proof");
  for (const serial of [4, 5]) await managed.refuses(sign(serial), /has serial 5/);
  await managed.accepts(sign(6, { keys: [OTHER_KEY] }, {}, OTHER_KEY));
  await managed.refuses(sign(7), /matches no key/);
});

test("an answer shows no seed from a file on the device", async (t) => {
  const managed = await ManagedSite.online(t);
  managed.files = { ...managed.files, secret: `${OTHER_KEY.seed}: 1` };
  await managed.refuses(sign(1, { top: "include secret" }), /unknown field "\[REDACTED\]"/);
});

test("new logins, mappings, and spool and fleet options take effect", async (t) => {
  const managed = await ManagedSite.online(t, {}, { remote: "request_isolation: true" });
  const { site } = managed;
  await managed.accepts(
    sign(1, {
      top: "authorization { user: app, password: secret }, mappings { raw: level }, debug: true",
      remote: "request_isolation: true",
      fleet: "strip_prefix: true",
      spool: `${SPOOL.replace("telemetry.>", "level")}, prefix: "telemetry.{{name()}}"`,
    }),
  );
  match(await site.connect().then(() => "accepted", String), /Authorization/);
  const client = await site.connect({ user: "app", pass: "secret" });
  client.subscribe("valve", { callback: (_, m) => void m.respond("closed") });
  client.publish("raw", "1");
  await site.request("valve", "v");
  equal(await managed.outcome("v"), "done: closed");
  equal(await storedReadings(site), 1);
});

const EXTREMES: readonly Parts[] = [
  { fleet: 'subjects: ["elsewhere.>"]' },
  { fleet: 'subjects: ["fleet.>", "_INBOX.>"]' },
  { fleet: "strip_prefix: true, requests_only: true" },
  { remote: 'deny_imports: ["commands.>"]' },
  { remote: 'allow_imports: ["fleet.>", "_INBOX.>"]' },
  { remote: "max_bandwidth: 100" },
  { remote: 'linger: "1h"' },
  { remote: 'urgent: [">"]' },
  { remote: "max_pending: 1, pending_policy: drop" },
  { remote: "max_pending: 1, pending_policy: pause" },
  { remote: "max_pending: 1, pending_policy: close" },
  { remote: 'max_lag: "1ms", pending_policy: close' },
  { spool: `${SPOOL.replace("telemetry.>", ">")}, requests: true, rate: 1` },
  { top: 'mappings { ">": "void.>" }' },
  {
    top: 'authorization { users: [{ user: a, password: b, permissions { subscribe { deny: ">" } } }] }',
  },
];

for (const parts of EXTREMES) {
  test(`the next change repairs ${Object.values(parts).join()} after a power cut, unseen by subscribers`, async (t) => {
    const managed = await ManagedSite.online(t);
    const { site } = managed;
    await managed.accepts(sign(1, parts));
    await managed.cutPower();
    await site.wake();
    for (const subject of ["commands.pump.>", "frond.config", ">"]) site.subscribe(subject);
    await site.api("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
    for (let i = 0; i < 200; i++)
      site.program.publish("telemetry.pump.level", site.random.bytes(500));
    await run(10 * SECOND);
    await managed.accepts(sign(2));
    deepEqual(
      site.got.filter((one) => one.includes('{"version"')),
      [],
    );
  });
}

test("without config_keys a program gets the request, and a reload opts in", async (t) => {
  const managed = await ManagedSite.online(t, {}, { keys: [] });
  deepEqual(await managed.listed(), [undefined, "tls://old:7422"]);
  const client = await managed.site.connect();
  client.subscribe("commands.pump.>", { max: 1, callback: (_, m) => void m.respond("program") });
  equal(await managed.outcome(await managed.send(sign(1))), "done: program");
  const id = await managed.send(sign(1));
  await run(MINUTE);
  managed.files = { "device.conf": configText() };
  await managed.reload();
  match(await managed.outcome(id), /^done: serial 1/);
});
