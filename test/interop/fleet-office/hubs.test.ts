/** The fleet manager below each kind of hub: the states of requests, `cancel`, `prune`, `add` and the hub's problems. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { readMessage } from "../../../src/office/manager/scan.ts";
import { frondServer, natsServer, natsServer210, skipWithout, until } from "../servers.ts";
import { Office, startHub, statesOf } from "./office.ts";

const CASES: { title: string; limits: string; run: (office: Office) => Promise<void> }[] = [];
const below = (title: string, run: (office: Office) => Promise<void>, limits = "enabled"): void =>
  void CASES.push({ title, limits, run });

const ID = { id: "x" };
const FOREIGN = { "Frond-Request": "x" };

below("a request is waiting, then queued, and then has its first result", async (o) => {
  await rejects(o.fleet.request(["a", "d*"], "valve"), { code: "NO_DEVICE" });
  await rejects(o.fleet.results("x"), { code: "NO_REQUEST" });
  await o.fleet.request("*", "valve", "close", { ...ID, attempts: 1, answerTimeout: 1500 });
  const waited = o.fleet.results("x", { wait: true });
  const { subject, headers } = await o.take("a");
  deepEqual(
    [subject, ...["Request", "Attempts", "Timeout"].map((name) => headers?.get(`Frond-${name}`))],
    ["commands.a.valve", "x", "1", "1500ms"],
  );
  await o.receive("b");
  for (let i = 0; i < 12; i++)
    for (const to of ["a", "frond/.request"]) await o.publish(`fleet.result.${to}.x`, '{"seq":1}');
  await o.has("x", { a: "queued", b: "waiting", c: "waiting" });
  await o.answer("a", "x", "closed", "done", { "Frond-Truncated": "99" });
  await o.answer("a", "x", "again", "failed");
  await o.answer("b", "x", "", "failed", { "Nats-Service-Error": "Überdruck" });
  await o.answer("c", "x", "", "timeout");
  const rows = await o.has("x", { a: "done", b: "failed", c: "timeout" });
  deepEqual([rows[0]?.answer, rows[0]?.truncated, rows[1]?.error], ["closed", 99, "Überdruck"]);
  deepEqual(statesOf(await waited), statesOf(rows));
});

below("a repeat sends only what is missing, after a crash and after prune", async (o) => {
  let isDead = false;
  const crashing = o.hooked((subject) => {
    isDead ||= subject === "commands.c.valve";
    if (isDead) throw new Error("crashed");
  });
  await rejects(crashing.request(["a", "b", "c"], "valve", "close", ID), /--id x/);
  await o.take("a");
  equal((await o.fleet.prune()).deleted, 1);
  await o.has("x", { a: "queued", b: "waiting", c: "unknown" });
  deepEqual((await o.fleet.request("*", "valve", "close", ID)).sent, ["c"]);
  deepEqual((await o.fleet.request("*", "valve", "close", ID)).sent, []);
  await rejects(o.fleet.request("a", "valve", "open", ID), { code: "ID_IN_USE" });
  await Promise.all([1, 2].map(() => o.fleet.request("a", "valve", "", { id: "twice" })));
  equal(await o.stored(), 3);
});

below(
  "a request that has left the stream is cancelled or expired only where the hub has not sent it",
  async (o) => {
    await o.fleet.request("*", "valve", "", ID);
    await o.receive("b");
    await o.fleet.api.purge("FLEET_COMMANDS", "commands.>");
    await o.publish("commands.c.later");
    await o.take("c");
    const rows = await o.fleet.results("x");
    const { a, b, c } = statesOf(rows);
    deepEqual(
      [a, c, b === "queued" || b === "unknown"],
      ["cancelled", "cancelled", true],
      JSON.stringify(rows),
    );
    const { id } = await o.fleet.request("a", "valve", "", { ttl: 1000 });
    deepEqual(statesOf(await o.fleet.results(id, { wait: true })), { a: "expired" });
  },
);

below("cancel withdraws only what the hub has not sent", async (o) => {
  await o.fleet.request("*", "valve", "", ID);
  await Promise.all([o.take("a"), o.receive("b")]);
  const states = { a: "queued", b: "waiting", c: "cancelled" };
  deepEqual(statesOf(await o.fleet.cancel("x")), states);
  deepEqual((await o.fleet.request("*", "valve", "", ID)).sent, []);
  await o.publish("commands.c.next");
  equal((await o.take("c")).subject, "commands.c.next");
  await o.fleet.prune();
  await o.has("x", states);
  const { id } = await o.fleet.request("c", "valve");
  const overtaken = o.hooked((subject) => subject.includes("MSG.DELETE") && o.take("c"));
  deepEqual(statesOf(await overtaken.cancel(id)), { c: "unknown" });
  const { stream_seq: seq } = (await o.consumer("c")).delivered;
  await o.status("c", { store: { id: "c", seq, open: [seq] } });
  await o.has(id, { c: "queued" });
});

// nats-server records the deletion of a pending message as its acknowledgement.
below("a request that is lost on the line during its cancel ends as cancelled", async (o) => {
  await o.fleet.request("a", "valve", "", ID);
  const overtaken = o.hooked((subject) => subject.includes("MSG.DELETE") && o.receive("a"));
  deepEqual(statesOf(await overtaken.cancel("x")), { a: "unknown" });
  const seq = await o.publish("commands.a.next");
  await o.take("a");
  await o.status("a", { store: { id: "a", seq, consumer_seq: 2 } });
  await o.has("x", { a: "cancelled" });
});

below("a request of another client can be read, pruned and cancelled", async (o) => {
  for (const name of "aabb") await o.publish(`commands.${name}.valve`, "", FOREIGN);
  await o.take("a");
  equal((await o.fleet.prune()).deleted, 1);
  await o.publish("commands.c.valve", "", FOREIGN);
  deepEqual((await o.fleet.request("*", "valve", "", ID)).sent, []);
  await o.has("x", { a: "queued", b: "waiting", c: "waiting" });
  await o.fleet.forget("c");
  deepEqual(statesOf(await o.fleet.cancel("x")), { a: "queued", b: "cancelled", c: "cancelled" });
  equal(await o.stored(), 0);
});

below(
  "a new card makes a request lost, and a device that cannot report makes it unknown",
  async (o) => {
    await o.status("c", {
      store: { id: "c" },
      problems: [{ code: "results_denied", text: "may not" }],
    });
    match((await o.fleet.request("*", "valve", "", ID)).warnings.join("\n"), /--fleet": c/);
    for (const name of "abc") await o.take(name);
    await o.status("a", { store: { id: "new" } });
    await o.has("x", { a: "lost", b: "queued", c: "unknown" });
    await until(
      "the warning",
      async () => (await o.fleet.list()).devices[0]?.problems[0]?.code === "store_changed",
    );
    await o.answer("a", "x");
    await o.fleet.forget("b");
    await o.fleet.add("b");
    await o.has("x", { a: "done", b: "unknown", c: "unknown" });
  },
);

below("a reply that replaces a status makes only a delivered request unknown", async (o) => {
  await o.fleet.request(["a", "b"], "valve", "", ID);
  await o.take("a");
  await o.status("a", { store: { id: "new" } });
  await o.has("x", { a: "lost", b: "waiting" });
  for (const name of "ab") o.nc.publish("fleet.status.c", "", { reply: `fleet.status.${name}` });
  await until("the replies", async () =>
    (await o.fleet.list()).devices.every(({ fault }) => fault),
  );
  match((await o.has("x", { a: "unknown", b: "waiting" }))[0]?.error ?? "", /unreadable/);
  deepEqual(statesOf(await o.fleet.cancel("x")), { a: "unknown", b: "cancelled" });
  equal((await o.fleet.prune({ results: 0 })).forgotten, 0);
  await o.status("a", { store: { id: "new" } });
  await o.has("x", { a: "lost", b: "cancelled" });
});

below("the header of a request may have any letter case", async (o) => {
  await o.publish("commands.a.valve", "", { "frond-request": "x" });
  await o.has("x", { a: "waiting" });
  deepEqual(statesOf(await o.fleet.cancel("x")), { a: "cancelled" });
});

below("a repeat does not advise a new ID if another copy was delivered", async (o) => {
  for (const name of "aa") await o.publish(`commands.${name}.valve`, "", FOREIGN);
  await o.take("a");
  await o.fleet.cancel("x");
  deepEqual((await o.fleet.request("a", "valve", "", ID)).warnings, []);
});

below("prune keeps waiting commands, also on shared subjects", async (o) => {
  await o.fleet.init({ subjects: ["commands.{{name()}}.>", "all.>"] });
  await o.fleet.add(["a", "b", "c"]);
  for (const subject of ["commands.a.1", "all.2", "commands.a.3", "commands.typo.4"])
    await o.publish(subject);
  for (const name of "abc") await o.take(name);
  deepEqual(await o.fleet.prune(), { deleted: 1, kept: 3, forgotten: 0, gaps: [] });
  deepEqual([(await o.take("a")).subject, (await o.take("a")).subject], ["all.2", "commands.a.3"]);
  equal((await o.fleet.prune()).deleted, 2);
  deepEqual(
    (await o.fleet.list()).problems.map(({ text }) => text),
    ["1 command on commands.typo.4 will reach no device"],
  );
});

below("prune forgets only requests that have ended", async (o) => {
  for (const id of "xyz") await o.fleet.request("a", "valve", id, { id });
  for (const id of "xy") equal((await o.take("a")).string(), id);
  await o.answer("a", "x");
  equal((await o.fleet.prune({ results: 3_600_000 })).forgotten, 0);
  equal((await o.fleet.prune({ results: 0 })).forgotten, 1);
  await rejects(o.fleet.results("x"), { code: "NO_REQUEST" });
  await o.has("y", { a: "queued" });
  equal((await o.take("a")).string(), "z");
});

below("an ID that prune has freed can be sent again within the duplicate window", async (o) => {
  for (const body of ["first", "second", "third"]) {
    await Promise.all([1, 2].map(() => o.fleet.request("a", "valve", body, ID)));
    equal(await o.stored(), 1);
    equal((await o.take("a")).string(), body);
    await o.answer("a", "x", body);
    equal((await o.has("x", { a: "done" }))[0]?.answer, body);
    equal((await o.fleet.prune({ results: 0 })).forgotten, 1);
  }
});

below("a recreated consumer starts after what its device has taken", async (o) => {
  await o.fleet.request("a", "first", "", ID);
  for (const subject of ["b.first", "c.first", "a.second", "b.second"])
    await o.publish(`commands.${subject}`);
  await o.answer("a", "x");
  const { time = 0 } = (await readMessage(o.fleet.api, "FLEET_COMMANDS", { seq: 2 })) ?? {};
  await o.status("a", { store: { id: "new" } });
  await o.status("b", { store: { id: "b", seq: 2, seq_time: time } });
  await o.status("c", { store: { id: "of an earlier stream", seq: 3, seq_time: time - 60_000 } });
  for (const name of "abc") await o.fleet.api.call(`CONSUMER.DELETE.FLEET_COMMANDS.${name}`);
  match((await o.fleet.add(["a", "b", "c"])).notes.join(), /new queue.* repeats/);
  for (const subject of ["a.second", "b.second", "c.first"])
    equal((await o.take(subject.slice(0, 1))).subject, `commands.${subject}`);
});

below("a full stream is reported, and a refused request can be repeated", async (o) => {
  await o.fleet.init({ maxBytes: 10_000 });
  await o.publish("commands.b.large", "x".repeat(9000));
  match((await o.fleet.list()).problems[0]?.text ?? "", /FLEET_COMMANDS is at 90 %.* b \(100 %\)/);
  const send = () => o.fleet.request("a", "valve", "x".repeat(2000), ID);
  await rejects(send(), { code: "REFUSED", message: /frond fleet prune/ });
  match((await o.has("x", { a: "unknown" }))[0]?.error ?? "", /not sent/);
  await o.take("b");
  await o.fleet.prune();
  deepEqual(
    [(await send()).sent, (await o.take("a")).data.length, (await o.fleet.list()).problems],
    [["a"], 2000, []],
  );
});

below(
  "prune makes room in a full account, and keeps the state of a request",
  async (o) => {
    const { num_replicas } = (await o.fleet.api.existingStream("FLEET_COMMANDS")).config;
    await o.publish("commands.a.large", "x".repeat(300_000 / num_replicas - 150), FOREIGN);
    await o.take("a");
    await until("the warning", async () =>
      /account is at 99 %.* a \(100 %\)/.test((await o.fleet.list()).problems[0]?.text ?? ""),
    );
    equal((await o.fleet.prune()).deleted, 1);
    await o.has("x", { a: "queued" });
  },
  "{ max_file: 300000, max_mem: 0 }",
);

below(
  "plain commands work without room for a third stream or a further consumer",
  async (o) => {
    match(
      (await o.fleet.init()).warnings[0] ?? "",
      /requests need FLEET_RESULTS.*limit on streams/,
    );
    await rejects(o.fleet.request("a", "valve"), { code: "NO_FLEET" });
    for (let i = 0; i < 12; i++) await o.publish("commands.a.valve");
    await o.take("a");
    deepEqual(await o.fleet.prune(), { deleted: 1, kept: 11, forgotten: 0, gaps: [] });
    deepEqual([(await o.fleet.forget("a")).discarded, (await o.fleet.list()).gaps], [11, []]);
  },
  "{ max_streams: 2, max_consumers: 3 }",
);

below("many results are read with few calls", async (o) => {
  await Promise.all(Array.from({ length: 2100 }, (_, i) => o.answer(`d${i}`, "x", `${i}`)));
  let calls = 0;
  const rows = await o.hooked(() => calls++).results("x");
  deepEqual(
    rows.map(({ answer }) => Number(answer)),
    Array.from({ length: 2100 }, (_, i) => i),
  );
  ok(calls < 1000, `${calls} calls`);
});

for (const [kind, size] of [
  [frondServer, 1],
  [natsServer, 1],
  [natsServer210, 1],
  [natsServer, 3],
  [natsServer210, 3],
] as const) {
  test(
    `below ${size} × ${kind.name}`,
    { skip: skipWithout(kind), concurrency: 5, timeout: 300_000 },
    async (t) => {
      const hub = await startHub(
        t,
        kind,
        size,
        CASES.map(({ limits }) => limits),
      );
      await Promise.all(
        CASES.map(({ title, run }, i) =>
          t.test(title, { timeout: 120_000 }, async (one) =>
            run(await Office.open(one, hub, i, { replicas: size })),
          ),
        ),
      );
    },
  );
}
