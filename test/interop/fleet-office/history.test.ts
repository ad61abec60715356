/** What the manager reads and keeps as a fleet's history grows, and in accounts with limits. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { inParallel } from "../../../src/runtime/in-parallel.ts";
import { countsSummary } from "../../../src/fleet/contract/rows.ts";
import { RequestLists } from "../../../src/office/manager/history/lists.ts";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { journalOf } from "../../../src/office/manager/requests/records.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
  until,
} from "../servers.ts";
import { Office, startHub } from "./office.ts";

const CASES: { title: string; limits: string; run: (office: Office) => Promise<void> }[] = [];
const below = (title: string, run: (office: Office) => Promise<void>, limits = "enabled"): void =>
  void CASES.push({ title, limits, run });

const times = (count: number, work: (i: number) => Promise<unknown>): Promise<void> =>
  inParallel([...Array(count).keys()], 100, async (i) => void (await work(i)));

/** The messages to and from the hub. */
async function costOf(
  { nc }: Office,
  work: () => Promise<unknown>,
): Promise<{ calls: number; read: number }> {
  const before = nc.stats();
  await work();
  return { calls: nc.stats().outMsgs - before.outMsgs, read: nc.stats().inMsgs - before.inMsgs };
}

/** `a` answers each request, `b` fails it, and `c` sleeps. */
async function ask(o: Office, ids: Iterable<string>): Promise<void> {
  for (const id of ids) {
    await o.fleet.request("*", "report", "now", { id });
    await Promise.all([o.take("a"), o.take("b")]);
    await Promise.all([o.answer("a", id, "x".repeat(2000)), o.answer("b", id, "no", "failed")]);
  }
}

async function fillResults({ fleet: { api } }: Office): Promise<void> {
  const { config, state } = await api.existingStream("FLEET_RESULTS");
  await api.updateStream({ ...config, max_bytes: state.bytes + 1 });
}

below("the lists show no payload of a configuration change", async (o) => {
  await o.fleet.request("a", "frond.config", "password: secret", { id: "change" });
  await o.fleet.request("a", "valve", "open", { id: "plain" });
  const lists = new RequestLists(o.fleet.api);
  await lists.refresh();
  const rows = await lists.withPayloads(lists.ofDevice("a"));
  deepEqual(
    rows.map(({ subject, payload }) => [subject, payload]),
    [
      ["frond.config", undefined],
      ["valve", "open"],
    ],
  );
});

below("the lists read each message once, and follow answers, cancel and prune", async (o) => {
  const lists = new RequestLists(o.fleet.api);
  const has = async (summary: string) => equal(countsSummary(await lists.refresh()), summary);
  await times(1500, (i) => o.answer("a", `old${i}`));
  await ask(o, "xy");
  await has("1,502 done, 2 failed, 2 waiting");
  await o.fleet.request("a", "update", "v2", { id: "z" });
  await o.take("a");
  ok((await costOf(o, () => has("1,502 done, 2 failed, 1 queued, 2 waiting"))).read < 50);
  await o.answer("a", "z", "", "timeout");
  await o.fleet.cancel("x");
  await has("1,502 done, 2 failed, 1 timeout, 1 cancelled, 1 waiting");
  await o.answer("a", "z", "installed", "done", { "Frond-Late": "true" });
  await o.answer("b", "x", "", "done", { "Frond-Late": "true" });
  await has("1,503 done, 2 failed, 1 cancelled, 1 waiting");
  const [row] = await lists.withPayloads(await lists.withAnswers(lists.ofRequest("z")));
  deepEqual(
    [row?.subject, row?.payload, row?.answer, row?.late, lists.ofDevice("c").length],
    ["update", "v2", "installed", true, 2],
  );
  await o.fleet.api.purge("FLEET_RESULTS", "fleet.result.a.old700");
  await has("1,502 done, 2 failed, 1 cancelled, 1 waiting");
  await o.fleet.prune({ results: 0 });
  await o.fleet.request("a", "again", "", { id: "x" });
  await has("1 done, 1 failed, 2 waiting");
  deepEqual(
    lists.ids().map(({ id }) => id),
    ["x", "y"],
  );
});

below("a second search for an ID reads only the index and the new commands", async (o) => {
  await o.publish("commands.b.valve", "", { "Frond-Request": "early" });
  await times(1500, (i) => o.publish("commands.a.valve", "", { "Frond-Request": `r${i}` }));
  await rejects(o.fleet.results("typo"), { code: "NO_REQUEST" });
  await o.publish("commands.c.valve", "", { "Frond-Request": "new" });
  ok((await costOf(o, () => rejects(o.fleet.results("other"), { code: "NO_REQUEST" }))).read < 50);
  await o.has("early", { b: "waiting" });
  await o.has("new", { c: "waiting" });
});

below(
  "prune frees a full stream while a device sleeps, and no finished request runs again",
  async (o) => {
    await ask(o, "xyz");
    await o.fleet.request("b", "slow", "", { id: "slow" });
    await o.take("b");
    await fillResults(o);
    await rejects(o.fleet.request("a", "valve"), /--results/);
    deepEqual(await o.fleet.prune(), { deleted: 6, kept: 4, forgotten: 0, gaps: [] });
    equal((await o.fleet.prune({ results: 0 })).summarized, 6);
    await o.fleet.prune({ results: 0 });
    const [a] = await o.has("x", { a: "done", b: "failed", c: "waiting" });
    deepEqual(
      [a?.pruned, (await o.fleet.request("*", "report", "now", { id: "x" })).sent],
      [true, []],
    );
    await rejects(o.fleet.request("a", "report", "other", { id: "y" }), { code: "ID_IN_USE" });
    await o.has("slow", { b: "queued" });
    deepEqual((await o.fleet.request("a", "valve")).sent, ["a"]);
    await o.take("c");
    await o.answer("c", "x");
    equal((await o.fleet.prune({ results: 0 })).forgotten, 1);
  },
);

below(
  "prune keeps the answers of an open request, and frees the ended IDs around it",
  async (o) => {
    await o.answer("a", "before");
    await ask(o, "xy");
    await o.fleet.cancel("y");
    await o.answer("a", "after");
    const answer = async () =>
      (await o.has("x", { a: "done", b: "failed", c: "waiting" }))[1]?.answer;
    const progress = new Map<string, number>();
    o.fleet.api.onProgress = (step, share) => void progress.set(step, share);
    const { forgotten, spared } = await o.fleet.prune({ results: 0 });
    deepEqual([forgotten, spared, progress.get("Deleting results")], [3, 2, 1]);
    for (const id of ["before", "y", "after"])
      await rejects(o.fleet.results(id), { code: "NO_REQUEST" });
    await o.fleet.prune({ results: 86_400_000, includeOpen: true });
    equal(await answer(), "no");
    await rejects(o.fleet.prune({ includeOpen: true }), /needs --results/);
    equal((await o.fleet.prune({ results: 0, includeOpen: true })).summarized, 2);
    equal(await answer(), null);
  },
);

below(
  "prune deletes the answers of an open request in an account that is nearly full",
  async (o) => {
    await ask(o, "x");
    const { num_replicas } = (await o.fleet.api.existingStream("FLEET_COMMANDS")).config;
    await times(85, () => o.publish("commands.c.plan", "x".repeat(10_200 / num_replicas)));
    await until("the account's usage", async () =>
      (await o.fleet.list()).problems.some(({ code }) => code === "account_full"),
    );
    equal((await o.fleet.prune({ results: 0 })).summarized, 2);
  },
  "{ max_file: 1MB }",
);

below("a prune that empties the streams after a cancellation loses no later message", async (o) => {
  await o.fleet.request("a", "valve", "", { id: "x" });
  await o.fleet.request("c", "valve", "", { id: "y" });
  await o.take("a");
  await o.answer("a", "x");
  // Without a record of this cancellation, prune writes one and deletes it again.
  await o.fleet.api.call("STREAM.MSG.DELETE.FLEET_COMMANDS", { seq: 2 });
  equal((await o.fleet.prune({ results: 0 })).forgotten, 2);
  await o.answer("a", "old");
  await o.fleet.request(["b", "c"], "valve", "", { id: "z" });
  await o.take("b");
  await o.answer("b", "z");
  await o.fleet.prune({ results: 0 });
  const { state } = await o.fleet.api.existingStream("FLEET_RESULTS");
  deepEqual([await o.stored(), state.messages], [1, state.last_seq - state.first_seq + 1]);
  await o.has("z", { b: "done", c: "waiting" });
});

below("a prune that is interrupted in a full stream keeps all states", async (o) => {
  await ask(o, "xy");
  await fillResults(o);
  for (let [limit, isDone] = [1, false]; !isDone; limit++) {
    let changes = 0;
    const dying = o.hooked((subject) => {
      if (/PURGE.FLEET_RESULTS|UPDATE|^fleet/.test(subject) && ++changes > limit)
        throw new Error("killed");
    });
    isDone = await dying.prune({ results: 0 }).then(
      () => true,
      (error: unknown) => (limit > 30 ? Promise.reject(error) : false),
    );
    const journal = journalOf(await o.fleet.api.existingStream("FLEET_COMMANDS"));
    ok(journal.length <= 6, "the journal has at most one record for each ID and state");
    for (const id of "xy") {
      await o.has(id, { a: "done", b: "failed", c: "waiting" });
      deepEqual((await o.fleet.request("*", "report", "now", { id })).sent, []);
    }
  }
  ok((await o.fleet.api.existingStream("FLEET_RESULTS")).state.bytes < 3000);
});

below("a repeat sends nothing while prune moves the states out of a full stream", async (o) => {
  await ask(o, "x");
  await fillResults(o);
  let isJournaled = false;
  const pruner = o.hooked((subject) => {
    isJournaled ||= subject.includes("UPDATE");
    if (isJournaled && subject.startsWith("fleet.")) throw new Error("killed");
  });
  const sender = new FleetManager(o.nc);
  sender.api.consumerNames = async () => {
    await rejects(pruner.prune({ results: 0 }), /killed/);
    return o.fleet.api.consumerNames();
  };
  deepEqual((await sender.request("*", "report", "now", { id: "x" })).sent, []);
});

below("the lists notice a cancellation after that of a request which they never saw", async (o) => {
  const lists = new RequestLists(o.fleet.api);
  for (const id of "xy") await o.fleet.request("c", "valve", "", { id });
  await lists.refresh();
  await o.fleet.request("c", "valve", "", { id: "z" });
  await o.fleet.cancel("z");
  await lists.refresh();
  await o.fleet.cancel("y");
  equal(countsSummary(await lists.refresh()), "2 cancelled, 1 waiting");
});

below("prune keeps the payload's digest of the request that followed a refused one", async (o) => {
  const { config } = await o.fleet.api.existingStream("FLEET_COMMANDS");
  const limited = { ...config, max_msg_size: 1000 };
  await o.fleet.api.updateStream(limited);
  await rejects(o.fleet.request("*", "report", "x".repeat(2000), { id: "x" }), { code: "REFUSED" });
  await ask(o, "x");
  await o.fleet.prune({ results: 0, includeOpen: true });
  deepEqual((await o.fleet.request("*", "report", "now", { id: "x" })).sent, []);
});

below("two prunes at once in a full stream keep all states", async (o) => {
  await ask(o, "wxyz");
  await fillResults(o);
  await Promise.all([o.fleet, new FleetManager(o.nc)].map((one) => one.prune({ results: 0 })));
  for (const id of "wxyz") await o.has(id, { a: "done", b: "failed", c: "waiting" });
});

below("of two senders with one ID and different payloads, one is refused", async (o) => {
  for (let i = 0; i < 10; i++) {
    const sent = ["open", "close"].map((body) =>
      o.fleet.request("a", "valve", body, { id: `r${i}` }).then(
        () => "sent",
        (error: { code: string }) => error.code,
      ),
    );
    deepEqual((await Promise.all(sent)).sort(), ["ID_IN_USE", "sent"]);
  }
  equal(await o.stored(), 10);
});

below("cancel stops a request whose consumer was replaced, and calls it unknown", async (o) => {
  await o.status("a", { store: { id: "a" } });
  await o.fleet.request("a", "valve", "", { id: "x" });
  await o.fleet.api.call("CONSUMER.DELETE.FLEET_COMMANDS.a");
  await o.fleet.add("a");
  deepEqual([(await o.fleet.cancel("x"))[0]?.state, await o.stored()], ["unknown", 0]);
});

for (const limits of ["enabled", "{ max_consumers: 3 }"])
  below(
    `a request takes few calls with jetstream: ${limits}`,
    async (o) => {
      await times(1000, () => o.publish("commands.a.valve"));
      const isOld = o.nc.info?.version.startsWith("2.10") === true;
      for (const [id, most] of [
        [undefined, 7],
        ["x", isOld ? 15 : 12],
      ] as const) {
        const { calls } = await costOf(o, () =>
          new FleetManager(o.nc).request("a", "valve", "", { id }),
        );
        ok(calls <= most, `${calls} calls`);
      }
      if (!isOld) ok((await costOf(o, () => rejects(o.fleet.results("typo")))).calls < 30);
    },
    limits,
  );

below(
  "results follow --max-bytes in an account that requires sizes",
  async ({ fleet }) => {
    const sizes = async (options: object) =>
      (await fleet.init(options)).streams.map(({ maxBytes }) => maxBytes / 2 ** 20);
    deepEqual(await sizes({ maxBytes: 100 * 2 ** 20 }), [100, 16, 100]);
    deepEqual(await sizes({ resultsMaxBytes: 2 ** 20 }), [100, 16, 1]);
    const { num_replicas } = (await fleet.api.existingStream("FLEET_COMMANDS")).config;
    match((await fleet.init({ maxBytes: (600 / num_replicas) * 2 ** 20 })).notes.join(), /no room/);
  },
  "{ max_bytes_required: true, max_file: 1GB, max_mem: 0 }",
);

for (const [kind, size] of [
  [frondServer, 1],
  [natsServer, 1],
  [natsServer210, 1],
  [natsServer, 3],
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

for (const kind of [frondServer, natsServer]) {
  test(
    `prune frees a ${kind.name} at its max_file_store`,
    { skip: skipWithout(kind) },
    async (t) => {
      const config = 'listen: "127.0.0.1:-1", jetstream { store_dir: js, max_file_store: 200KB }';
      const hub = await ServerUnderTest.start(t, kind, config);
      const o = await Office.open(t, `127.0.0.1:${await hub.clientPort()}`);
      await ask(o, "x");
      for (const size of [20_000, 500, 0])
        while (await o.answer("a", "x", "x".repeat(size)).catch(() => 0));
      await rejects(o.fleet.request("a", "valve"));
      equal((await o.fleet.prune({ results: 0 })).summarized, 2);
      await o.has("x", { a: "done", b: "failed", c: "waiting" });
      deepEqual((await o.fleet.request("a", "valve")).sent, ["a"]);
    },
  );
}
