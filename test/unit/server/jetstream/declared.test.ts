/** What a start and a reload do with declared streams and buckets. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import { send } from "../../../../src/jetstream/index.ts";
import { startServer } from "../../../../src/server/index.ts";
import { testServer } from "../../../../src/testing/public.ts";
import { Key } from "../../auth/fixtures.ts";
import { dial } from "../login/further-ports.ts";
import { Operator, request, user } from "../operators.ts";
import { logged, start, until } from "../peers.ts";
import { Client, monitor, pair } from "./client.ts";
import { DeclaredSite, errorsOf } from "./declared-site.ts";

const HOUR = 3600e9;
const log = (more = "") => `{ name: LOG, subjects: ["log.>"], ${more} }`;
const streams = (...entries: string[]) => `streams: [${entries.join(", ")}]`;

test("one call gives a test a stream and a bucket, which the clients can also create", async (t) => {
  const server = await testServer((done) => t.after(done), {
    jetstream: {
      streams: [{ name: "ORDERS", subjects: ["orders.>"], maxAge: "7d" }],
      buckets: [{ name: "state", history: 5, ttl: 60_000 }],
    },
  });
  const client = await Client.of(t, server);
  equal((await jetstream(client.nc).publish("orders.new", "tea")).stream, "ORDERS");
  const state = await new Kvm(client.nc).open("state");
  await state.put("mode", "auto");
  equal((await (await new Kvm(client.nc).create("state")).get("mode"))?.string(), "auto");
  const manager = await jetstreamManager(client.nc);
  await manager.streams.add({ name: "ORDERS", subjects: ["orders.>"], max_age: 168 * HOUR });
  await client.stream("KV_state", {
    subjects: ["$KV.state.>"],
    max_msgs_per_subject: 5,
    max_age: 60e9,
    discard: "new",
    allow_direct: true,
    deny_delete: true,
    allow_rollup_hdrs: true,
  });
  await server.update({
    jetstream: { buckets: [{ name: "state", history: 2, acceptLoss: { history: 2 } }] },
  });
  equal((await state.status()).history, 2);
  equal((await client.state("ORDERS")).messages, 1);
  const tooLong = { jetstream: { buckets: [{ name: "state", ttl: 1e16 }] } };
  await rejects(startServer(tooLong), /ttl must be/);
});

test("a subject in MQTT's spelling gives a warning, whose spelling stores the topic", async (t) => {
  const declared = (subject: string) => ({
    jetstream: { streams: [{ name: "TANK", subjects: [subject] }] },
  });
  const { server, log: lines } = await start(t, { ...declared("tank/+/v1.2"), mqtt: true });
  const [, meant = ""] = /write "(.*)"$/.exec(await logged(lines, /^warn .*only in MQTT/)) ?? [];
  await server.update(declared(meant));
  const sensor = await dial(t, Number(new URL(server.mqttUrl ?? "").port)).logIn({});
  await sensor.publish("tank/7/v1.2", "4.2", 1);
  const client = await Client.of(t, server);
  await until("the stored reading", async () => (await client.state("TANK")).messages === 1);
});

test("streams are created at each start, and one that matches is not written", async (t) => {
  const live = "{ name: LIVE, subjects: [live, now], storage: memory }";
  const site = await DeclaredSite.start(t, streams(log("max_age: 7d"), live));
  deepEqual(site.takeLog(), [
    "notice Created declared stream '$G > LOG'",
    "notice Created declared stream '$G > LIVE'",
  ]);
  await site.client.put("log.a", "1");
  const advisories = site.client.nc.subscribe("$JS.EVENT.ADVISORY.STREAM.>");
  await site.client.nc.flush();
  await site.edit(streams(log("max_age: 168h"), live.replace("live, now", "now, live")));
  await site.client.nc.flush();
  deepEqual([site.takeLog(), advisories.getReceived()], [[], 0]);
  await site.restart();
  ok(
    site.log.findIndex((one) => /Created/.test(one)) <
      site.log.findIndex((one) => /Listening for client/.test(one)),
  );
  deepEqual(site.takeLog(), ["notice Created declared stream '$G > LIVE'"]);
  await site.client.put("live", "1");
  deepEqual([await site.messages("LOG"), await site.messages("LIVE")], [1, 1]);
});

test("a start that fails at a port changes no existing stream, and the next one does", async (t) => {
  const before = streams(log("max_msgs: 100"));
  const site = await DeclaredSite.start(t, before);
  await site.client.fill("log.a", 1, 20);
  const taken = `leafnodes { listen: "${new URL((await start(t, {})).server.clientUrl).host}" }`;
  const moved = "{ name: LOG, subjects: [tank], max_msgs: 1000 }";
  const lowered = streams(log("max_msgs: 2, accept_loss { max_msgs: 2 }"));
  const raised = streams('{ name: NEW, subjects: ["log.>"] }', moved);
  for (const edit of [lowered, raised]) {
    await site.stop();
    site.write(edit, taken);
    await rejects(site.start(), { code: "PORT_IN_USE" });
    site.write(before);
    await site.start();
    deepEqual([await site.errors(), await site.messages("LOG")], [{}, 20]);
    deepEqual((await site.config("LOG")).subjects, ["log.>"]);
  }
  site.write(raised);
  await site.restart();
  await site.client.put("tank", "1");
  await site.client.put("log.a", "1");
  deepEqual([await site.messages("LOG"), await site.messages("NEW")], [21, 1]);
});

test("other subjects, higher limits and discard: new apply, and other settings stay", async (t) => {
  const site = await DeclaredSite.start(t, streams(log("max_msgs: 3, max_age: 1h")));
  await site.client.fill("log.a", 1, 3);
  await site.update("LOG", { description: "mine", max_msg_size: 99 });
  const before = await site.config("LOG");
  site.takeLog();
  await site.edit(streams("{ name: LOG, subjects: [tank], max_msgs: 4, discard: new }"));
  deepEqual(site.takeLog(), [
    `notice Updated declared stream '$G > LOG': subjects from ["log.>"] to ["tank"], discard from old to new, max_age from 1h0m0s to unlimited, max_msgs from 3 to 4`,
  ]);
  await site.restart();
  const changes = { subjects: ["tank"], max_msgs: 4, max_age: 0, discard: "new" };
  deepEqual(await site.config("LOG"), { ...before, ...changes });
  await site.client.put("tank", "4");
  deepEqual(await site.client.texts("LOG"), ["1", "2", "3", "4"]);
});

test("a limit is lowered only if accept_loss repeats it", async (t) => {
  const site = await DeclaredSite.start(t, streams(log("max_msgs: 100, discard: new")));
  await site.client.fill("log.a", 1, 5);
  let kept = "max_msgs: 100, discard: new";
  for (const [limit, left] of [
    ["max_msgs: 4", 5],
    ["discard: old", 4],
    ["max_msgs_per_subject: 3", 3],
    ["max_bytes: 80", 2],
    ["max_age: 1m", 2],
  ] as const) {
    const [option] = limit.split(":");
    const before = await site.config("LOG");
    const count = await site.messages("LOG");
    kept = `${kept.replace(new RegExp(`${option}: \\w+,?`), "")}\n${limit}`;
    const errors = await site.edit(streams(`{ name: LOG, subjects: [other]\n${kept} }`));
    match(errors["LOG"] ?? "", new RegExp(`^changing ${option} from .* accept_loss$`));
    deepEqual([await site.config("LOG"), await site.messages("LOG")], [before, count]);
    site.takeLog();
    deepEqual(await site.edit(streams(log(`${kept}\naccept_loss { ${limit} }`))), {});
    match(site.takeLog().join(), new RegExp(`^warn Updated .* its ${count} messages$`));
    equal(await site.messages("LOG"), left, limit);
  }
  equal((await site.config("LOG")).duplicate_window, 60e9);
  const two = `${kept}\nmax_bytes: 40, max_msgs: 1, accept_loss { max_msgs: 1 }`;
  match((await site.edit(streams(log(two))))["LOG"] ?? "", /^changing max_bytes from 80 to 40 c/);
  equal(await site.messages("LOG"), 2);
});

test("a bucket's history and ttl are limits too, also while it is empty", async (t) => {
  const bucket = (more: string) => `buckets: [{ name: state, ${more} }]`;
  const site = await DeclaredSite.start(t, bucket("history: 5"));
  match((await site.edit(bucket("history: 5, ttl: 7d")))["KV_state"] ?? "", /ttl from unlimited/);
  await site.client.fill("$KV.state.mode", 1, 5);
  await site.update("KV_state", { max_msgs: 50 });
  match((await site.edit(bucket("ttl: 0")))["KV_state"] ?? "", /history from 5 to 1/);
  equal(await site.messages("KV_state"), 5);
  deepEqual(await site.edit(bucket("history: 2, accept_loss { history: 2 }")), {});
  deepEqual([await site.messages("KV_state"), (await site.config("KV_state")).max_msgs], [2, 50]);
});

test("the duplicate window grows with a short max_age, unless it was set to another value", async (t) => {
  const lines = (age: string) =>
    `${streams(log(`max_age: ${age}`))}, buckets: [{ name: state, ttl: ${age} }]`;
  const site = await DeclaredSite.start(t, lines("30s"));
  const windowsAt = async (age: string) => {
    deepEqual(await site.edit(lines(age)), {});
    const configs = await Promise.all(["LOG", "KV_state"].map((name) => site.config(name)));
    return configs.map(({ duplicate_window }) => duplicate_window);
  };
  deepEqual(await windowsAt("1m"), [60e9, 60e9]);
  deepEqual(await windowsAt("1h"), [120e9, 120e9]);
  await site.update("LOG", { duplicate_window: HOUR });
  await site.update("KV_state", { duplicate_window: 10e9 });
  deepEqual(await windowsAt("0"), [HOUR, 10e9]);
});

test("a conflict with the store changes nothing, and stops nothing else", async (t) => {
  const site = await DeclaredSite.start(t, "max_file_store: 1MB");
  const names = ["A", "B", "C", "D", "E", "F"];
  for (const name of names) {
    await site.client.stream(name);
    await site.client.put(name, "1");
  }
  await site.update("D", { sealed: true });
  const before = await Promise.all(names.map((name) => site.config(name)));
  const lines = `max_file_store: 1MB, ${streams(
    "{ name: A, subjects: [A], storage: memory }",
    "{ name: B, subjects: [B], retention: workqueue }",
    "{ name: C, mirror { name: X, domain: hub } }",
    "{ name: D, subjects: [D2], discard: new }",
    "{ name: E, subjects: [E, F] }",
    "{ name: e2, subjects: [C] }",
    "{ name: HUGE, subjects: [huge], max_bytes: 2MB }",
    '{ name: MQ, subjects: ["$MQTT.msgs.a"] }',
    log(),
  )}`;
  const expected = {
    A: "its storage cannot change from file to memory",
    B: "its retention cannot change from limits to workqueue",
    C: "its mirror cannot change from none to X at $JS.hub.API",
    D: "it is sealed",
    E: "its subjects overlap those of the stream F",
    e2: "its subjects overlap those of the stream C",
    HUGE: "insufficient storage resources available",
    MQ: "its subjects overlap $MQTT.>, which MQTT's own streams need",
  };
  site.write(lines, "max_payload: 2MB");
  for (const step of [() => site.reload(), () => site.reload(), () => site.restart()]) {
    site.takeLog();
    await step();
    deepEqual(await site.errors(), expected);
    equal(site.takeLog().filter((line) => /^error .* is not applied: /.test(line)).length, 8);
    deepEqual(await Promise.all(names.map((name) => site.config(name))), before);
    for (const name of names) equal(await site.messages(name), 1);
    equal((await site.client.put("log.a", "1"))["stream"], "LOG");
    equal((await monitor(site.server, "/varz")).json.max_payload, 2 ** 21);
    equal((await monitor(site.server, "/healthz")).status, 200);
  }
  deepEqual(await site.edit("max_file_store: 1MB"), {});
});

test("streams trade subjects and room in one edit, in any order", async (t) => {
  const file = (...entries: string[]) => `max_file_store: 1000, ${streams(...entries)}`;
  const entry = (name: string, subject: string, size: number) =>
    `{ name: ${name}, subjects: [${subject}], max_bytes: ${size}, accept_loss { max_bytes: ${size} } }`;
  const site = await DeclaredSite.start(t, file(entry("A", "a", 300), entry("B", "b", 700)));
  deepEqual(await site.edit(file(entry("A", "b", 700), entry("B", "a", 300))), {});
  equal((await site.client.put("b", "1"))["stream"], "A");
  // B keeps its subject, because it gets no room.
  const errors = await site.edit(
    file(entry("C", "a", 0), entry("A", "b", 600), entry("B", "c", 401)),
  );
  deepEqual(Object.keys(errors), ["B", "C"]);
  equal((await site.client.put("a", "1"))["stream"], "B");
  // C does not get the subject, so its room goes to D.
  const entries = [entry("C", "a", 100), entry("D", "d", 100), entry("B", "c", 401)];
  deepEqual(Object.keys(await site.edit(file(...entries))), ["B", "C"]);
});

test("a message that is queued while two streams trade its subject is stored once", async (t) => {
  const file = (a: string, b: string) =>
    streams(`{ name: A, subjects: [${a}] }`, `{ name: B, subjects: [${b}] }`);
  const site = await DeclaredSite.start(t, file("a", "b"));
  const { inner } = site.server;
  const { declared, host } = inner.jetstream.service ?? {};
  ok(declared && host);
  // A fleet's push holds the streams in the same way, until its file is saved.
  const trade = declared.hold();
  await site.edit(file("b", "a"));
  const bus = host.busOf(inner.engine.global);
  // While JetStream is running, both the trade and the message must wait, and the trade is first.
  inner.drive(() =>
    host.port.run(() => {
      trade();
      send(bus, utf8ToLatin1("a"), "queued");
    }),
  );
  const next = await site.client.put("a", "next");
  deepEqual([await site.messages("A"), next["stream"], next["seq"]], [1, "B", 1]);
});

test("nothing is created over an offline stream", async (t) => {
  const site = await DeclaredSite.start(t, streams(log()));
  await site.client.fill("log.a", 1, 3);
  await site.stop();
  const files = readdirSync(site.dir, { recursive: true, encoding: "utf8" });
  const path = join(site.dir, files.find((one) => /LOG.*\.log$/.test(one)) ?? "missing");
  renameSync(path, join(site.dir, "away"));
  mkdirSync(path);
  await site.start();
  match((await site.errors())["LOG"] ?? "", /offline/);
  match((await site.edit(streams(log("storage: memory"))))["LOG"] ?? "", /offline/);
  await site.stop();
  rmdirSync(path);
  renameSync(join(site.dir, "away"), path);
  site.write("");
  await site.start();
  equal(await site.messages("LOG"), 3);
});

test("a reload undoes a deletion and a lower limit, but no higher one", async (t) => {
  const lines = streams(log("max_msgs: 5"));
  const site = await DeclaredSite.start(t, lines);
  await site.client.ok("STREAM.DELETE.LOG");
  await site.reload();
  await site.update("LOG", { max_msgs: 2 });
  deepEqual([await site.edit(lines), (await site.config("LOG")).max_msgs], [{}, 5]);
  await site.update("LOG", { max_msgs: 9 });
  match((await site.edit(lines))["LOG"] ?? "", /max_msgs from 9 to 5/);
  site.takeLog();
  deepEqual(await site.edit(""), {});
  match(site.takeLog().join(), /^notice Stream '\$G > LOG' is no longer declared/);
  await site.client.fill("log.a", 1, 9);
  equal(await site.messages("LOG"), 9);
});

test("the entries wait until a reload enables JetStream", async (t) => {
  const site = await DeclaredSite.start(t, `enabled: false, ${streams(log())}`);
  deepEqual([site.takeLog(), readdirSync(site.dir)], [[], ["server.conf"]]);
  await site.edit(streams(log()));
  equal((await site.client.put("log.a", "1"))["stream"], "LOG");
});

test("stored streams of all accounts keep their room, and an account's limits hold", async (t) => {
  const top = `no_auth_user: b, accounts {
    A { jetstream { max_streams: 1 } }, B { jetstream: enabled, users: [{ user: b }] }
    C { jetstream: enabled } }`;
  const site = await DeclaredSite.start(t, "max_file_store: 1000", top);
  await site.client.stream("OLD", { max_bytes: 800 });
  const entry = (name: string, size: number, account = "A") =>
    `{ name: ${name}, subjects: [${name}], account: ${account}, max_bytes: ${size} }`;
  site.write(
    `max_file_store: 1000, ${streams(entry("X", 300, "C"), entry("Y", 100), entry("Z", 1))}`,
    top,
  );
  await site.restart();
  deepEqual(await site.errors(), {
    X: "insufficient storage resources available",
    Z: "maximum number of streams reached",
  });
  equal(await site.client.code("STREAM.INFO.Y"), 10_059);
});

test("a mirror is created without a link, and fills when the link is up", async (t) => {
  const { link, leaf, atHub, atLeaf } = await pair(t);
  await atHub.stream("S");
  await atHub.put("S", "1");
  await (await new Kvm(atHub.nc).create("config")).put("currency", "EUR");
  await link.break();
  await leaf.update({
    jetstream: {
      streams: [{ name: "COPY", mirror: { name: "S", domain: "hub" } }],
      buckets: [{ name: "config", mirror: { name: "config", domain: "hub" } }],
    },
  });
  equal((await atLeaf.state("COPY")).messages, 0);
  await link.mend();
  await Promise.all([atLeaf.holds("COPY", 1), atLeaf.holds("KV_config", 1)]);
  await leaf.update({
    jetstream: { streams: [{ name: "COPY", mirror: { name: "S", domain: "other" } }] },
  });
  await atHub.put("S", "2");
  await atLeaf.holds("COPY", 2);
});

test("a mirror does not drain a work queue of the same server", async (t) => {
  const file = (...entries: string[]) => `domain: site, ${streams(...entries)}`;
  const jobs = "{ name: JOBS, subjects: [jobs], retention: workqueue }";
  const mirror = (name: string, origin: string, domain: string) =>
    `{ name: ${name}, mirror { name: ${origin}, domain: ${domain} }, max_msgs: 1 }`;
  const copy = mirror("COPY", "JOBS", "site");
  const refused = { COPY: "it would remove the messages of the work queue JOBS on this server" };
  const site = await DeclaredSite.start(t, file(copy, jobs));
  deepEqual(await site.errors(), refused);
  await site.client.fill("jobs", 1, 3);
  const others = [log(), mirror("NEAR", "LOG", "site"), mirror("FAR", "JOBS", "hub")];
  deepEqual(await site.edit(file(copy, ...others)), refused);
  await site.client.put("log.a", "1");
  await site.client.holds("NEAR", 1);
  equal(await site.messages("JOBS"), 3);
});

test("in operator mode, the entries apply whenever the account's JWT is loaded", async (t) => {
  const operator = new Operator();
  const [account, unknown] = [operator.account(), new Key("account")];
  const options = (more = {}) =>
    operator.options({
      httpPort: -1,
      jetstream: {
        streams: [
          { name: "LOG", subjects: ["log"], account: account.public, ...more },
          { name: "LATE", subjects: ["late"], account: unknown.public },
        ],
      },
    });
  const grant = (streamLimit: number) => {
    const limits = { conn: -1, subs: -1, payload: -1, disk_storage: -1, streams: streamLimit };
    const jwt = operator.token(account, { limits });
    operator.preload.set(account.public, jwt);
    return jwt;
  };
  const { server, log: lines } = await start(t, options());
  await logged(lines, /LATE' is not applied: its account cannot be loaded/);
  equal((await errorsOf(server))["LOG"], "its account has no JetStream");
  grant(5);
  await server.reload(options({ maxMsgs: 1, acceptLoss: { maxMsgs: 1 } }));
  const peer = await user(t, server, account);
  await request(
    peer,
    "$JS.API.STREAM.UPDATE.LOG",
    '{"name":"LOG","subjects":["log"],"max_msgs":9}',
  );
  for (const text of "123") await request(peer, "log", text);
  // The former file's accept_loss must not act on the new JWT.
  grant(6);
  await server.reload(options({ maxMsgs: 9 }));
  equal(JSON.parse(await request(peer, "$JS.API.STREAM.INFO.LOG")).state.messages, 3);
  await request(peer, "$JS.API.STREAM.DELETE.LOG");
  const system = await user(t, server, operator.system);
  await request(system, `$SYS.REQ.ACCOUNT.${account.public}.CLAIMS.UPDATE`, grant(7));
  match(await request(peer, "log", "4"), /"seq":\s*1\b/);
  await rejects(server.reload(options({ account: "$G" })), /must be a public key/);
});
