/** The invariants of requests, from the manager to a nats.js program that takes time and crashes. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { headers, type Msg, type NatsConnection } from "@nats-io/transport-node";
import { slowTest } from "../../support/slow.ts";
import { finished, FleetSite, HOUR, MINUTE, MOBILE, SECOND } from "./fleet-site.ts";
import { clock, run } from "./virtual-time.ts";
import { seedsOf } from "../../support/seeds.ts";

const pause = (time: number) => new Promise<void>((resolve) => void clock.after(time, resolve));

/** The usual loop. It takes a second for each request, and crashes in one whose ID begins with "fatal". */
class Worker {
  readonly begun: string[] = [];
  readonly done: string[] = [];
  nc: NatsConnection | null = null;
  answer = (m: Msg): unknown => m.respond(`did ${m.string()}`);

  async start(site: FleetSite): Promise<this> {
    if (this.nc?.isClosed() !== false) this.#loop((this.nc = await site.connect())).catch(() => {});
    return this;
  }

  /** Starts it again after each crash, for this time. */
  async supervise(site: FleetSite, time: number): Promise<this> {
    for (const end = clock.now + time; clock.now < end; await run(3 * SECOND))
      await this.start(site);
    return this;
  }

  async #loop(nc: NatsConnection): Promise<void> {
    for await (const m of nc.subscribe("commands.pump.>")) {
      this.begun.push(m.string());
      await pause(SECOND);
      if (m.string().startsWith("fatal")) await nc.close();
      if (nc.isClosed()) return;
      this.done.push(m.string());
      this.answer(m);
    }
  }
}

test("a request waits at the hub, then on the device, and its answer outlives a power failure", async (t) => {
  const site = await FleetSite.start(t, MOBILE);
  await site.request("valve", "a");
  deepEqual(await site.states("a"), ["waiting"]);
  await site.wake();
  await run(5 * SECOND);
  deepEqual(await site.states("a"), ["queued"]);
  site.line.isOn = false;
  const worker = await new Worker().supervise(site, SECOND);
  await site.cutPower();
  site.line.isOn = true;
  await site.wake();
  await worker.supervise(site, MINUTE);
  const { state, answer } = await site.result("a");
  deepEqual([state, answer, worker.begun, site.queue.results], ["done", "did a", ["a"], undefined]);
});

for (const attempts of [1, 2, 3]) {
  test(`a request that crashes its program leaves the others their ${attempts} attempts`, async (t) => {
    const site = await FleetSite.online(t);
    await site.request("config", "fatal");
    for (const [id, subject] of Object.entries({ a: "valve", b: "light", c: "config" }))
      await site.request(subject, id, { attempts });
    await run(5 * SECOND);
    const { begun } = await new Worker().supervise(site, MINUTE);
    deepEqual(await site.states("fatal", "a", "b", "c"), ["failed", "done", "done", "done"]);
    deepEqual(begun.toSorted(), ["a", "b", "c", "fatal", "fatal", "fatal"]);
  });
}

test("a request with one attempt is not repeated after a power failure at its handover", async (t) => {
  const site = await FleetSite.online(t);
  const worker = new Worker();
  for (const id of "abcdef") {
    await site.request("valve", id, { attempts: 1 });
    await run(20 * SECOND);
    await worker.start(site);
    await site.until("the handover", () => worker.begun.includes(id), MINUTE);
    void worker.nc?.close();
    await site.cutPower();
    await site.wake();
  }
  await worker.supervise(site, MINUTE);
  deepEqual([worker.begun.join(""), await site.states("a", "f")], ["abcdef", ["failed", "failed"]]);
});

test("an unanswered request holds up only its own subject, and is not repeated after its timeout", async (t) => {
  const site = await FleetSite.online(t);
  const worker = await new Worker().start(site);
  worker.answer = (m) => m.string() !== "mute" && m.respond();
  await site.request("valve", "mute", { answerTimeout: MINUTE, attempts: 1 });
  await site.request("valve", "same");
  await site.request("light", "other", { attempts: 1 });
  await run(50 * SECOND);
  deepEqual(await site.states("mute", "same", "other"), ["queued", "queued", "done"]);
  await run(20 * SECOND);
  deepEqual(
    [await site.states("mute", "same"), worker.begun],
    [
      ["timeout", "done"],
      ["mute", "other", "same"],
    ],
  );
});

test("a request expires at the hub or on the device, but not once a program has had it", async (t) => {
  const site = await FleetSite.online(t);
  const worker = await new Worker().start(site);
  for (const id of ["fatal", "queued"]) await site.request("valve", id, { ttl: MINUTE });
  await run(10 * SECOND);
  await site.stopDevice();
  await run(SECOND);
  await site.request("valve", "waiting", { ttl: MINUTE });
  await site.request("valve", "later");
  await run(2 * MINUTE);
  await site.wake();
  await worker.supervise(site, MINUTE);
  deepEqual(await site.states("fatal", "queued", "waiting", "later"), [
    "failed",
    "expired",
    "expired",
    "done",
  ]);
  deepEqual(worker.begun, ["fatal", "later"]);
});

test("a request on an old card is lost, until that card brings its result", async (t) => {
  const site = await FleetSite.online(t);
  const oldCard = site.disk;
  await site.request("valve", "old");
  await run(10 * SECOND);
  await site.stopDevice();
  site.swapCard();
  await site.wake();
  await site.request("valve", "new");
  await run(MINUTE);
  deepEqual(await site.states("old", "new"), ["lost", "queued"]);
  await site.stopDevice();
  site.disk = oldCard;
  await site.wake();
  await new Worker().supervise(site, MINUTE);
  deepEqual(await site.states("old", "new"), ["done", "lost"]);
});

test("an error answer and invalid headers fail a request, and an invalid ID is counted", async (t) => {
  const site = await FleetSite.online(t);
  const worker = await new Worker().start(site);
  const error = headers();
  error.set("Nats-Service-Error", "jammed");
  error.set("Nats-Expected-Stream", "OTHER");
  worker.answer = (m) => m.respond("", { headers: error });
  site.send("valve", "a", { "frond-request": "a" });
  site.send("valve", "b", { "Frond-Request": "b", "Frond-Attempts": "many" });
  site.send("valve", "c", { "Frond-Request": "c.>" });
  await run(10 * SECOND);
  deepEqual(
    [await site.states("a", "b"), worker.begun, site.queue.discarded["invalid"]],
    [["failed", "failed"], ["a"], 1],
  );
  equal((await site.result("a")).error, "jammed");
  match(String((await site.result("b")).error), /Frond-Attempts/);
});

test("requests_only discards and counts plain commands", async (t) => {
  const site = await FleetSite.online(t, { fleet: "requests_only: true" });
  site.send("valve", "plain");
  await site.request("valve", "a");
  const { begun } = await new Worker().supervise(site, MINUTE);
  deepEqual([begun, site.statuses.at(-1)?.status["discards"]], [["a"], { command_plain: 1 }]);
});

for (const limit of ["max_payload", "max_msg_size"]) {
  test(`an answer above the hub's ${limit} is cut between two characters, and marked`, async (t) => {
    const site = await FleetSite.online(t, {
      hub: limit === "max_payload" ? "max_payload: 8192" : "",
    });
    if (limit === "max_msg_size") await site.editStream("FLEET_RESULTS", { max_msg_size: 8192 });
    (await new Worker().start(site)).answer = (m) => m.respond("€".repeat(10_000));
    await site.request("log", "a");
    await run(10 * SECOND);
    const { state, answer, truncated } = await site.result("a");
    deepEqual([state, truncated], ["done", 30_000]);
    match(String(answer), /^€{1300,}$/);
  });
}

test("results that may not be published are a problem, and give way to commands in a full queue", async (t) => {
  const site = await FleetSite.online(t, { deniesResults: true, fleet: "max_bytes: 1000" });
  for (let n = 0; n < 30; n++) await site.request("valve", `r${n}`);
  const { done } = await new Worker().supervise(site, 3 * MINUTE);
  const {
    results = 0,
    discarded: { result: evicted = 0 },
  } = site.queue;
  deepEqual([done.length, evicted > 0, results + evicted], [30, true, 30]);
  ok(site.problems.includes("results_denied"));
  deepEqual(await site.states("r0", "r29"), ["unknown", "unknown"]);
});

test("a result waits for a missing stream without sending, and follows when it exists", async (t) => {
  const site = await FleetSite.online(t);
  await site.api("STREAM.DELETE.FLEET_RESULTS");
  site.send("valve", "a", { "Frond-Request": "a" });
  await new Worker().supervise(site, MINUTE);
  const sent = () => site.device.remotes.all[0]?.link?.outMsgs;
  const before = sent();
  await run(20 * MINUTE);
  deepEqual([site.problems, sent()], [["results_not_stored"], before]);
  await site.init();
  await run(10 * SECOND);
  deepEqual([await site.states("a"), site.problems], [["done"], []]);
});

test("no request is handed over while its attempt cannot be stored", async (t) => {
  const site = await FleetSite.online(t);
  await site.request("valve", "a", { attempts: 1 });
  await run(10 * SECOND);
  site.disk.isReadOnly = true;
  const worker = await new Worker().supervise(site, MINUTE);
  equal(worker.begun.length, 0);
  site.disk.isReadOnly = false;
  await run(2 * MINUTE);
  deepEqual([worker.begun, await site.states("a")], [["a"], ["done"]]);
});

test("a large answer crosses a thin line once, past a spool that takes its subject", async (t) => {
  const site = await FleetSite.online(t, {
    up: 9.6,
    roundTrip: 2000,
    remote: 'spool { subjects: ["fleet.>"], store: memory }',
  });
  (await new Worker().start(site)).answer = (m) => m.respond(site.random.bytes(100_000));
  const before = site.line.up.bytes;
  await site.request("photo", "a");
  await run(5 * MINUTE);
  equal((await site.result("a")).data?.length, 100_000);
  ok(site.line.up.bytes - before < 130_000);
});

test("a stop just after an answer still brings the result to the hub", async (t) => {
  const site = await FleetSite.online(t);
  const { done } = await new Worker().start(site);
  await site.request("valve", "a");
  await site.until("the answer", () => done.length > 0, MINUTE);
  await site.stopDevice();
  deepEqual(await site.states("a"), ["done"]);
});

for (const seed of seedsOf(4)) {
  slowTest(
    `after random faults, each request's state tells what the program has done (seed ${seed})`,
    async (t) => {
      const site = await FleetSite.start(t, { up: 256, roundTrip: 300, loss: 0.02, seed });
      const [{ random, line }, worker] = [site, new Worker()];
      const below = (limit: number) => Math.floor(limit * random.next());
      const sent: { id: string; attempts: number; mayVanish: boolean }[] = [];
      const [calledUnrun, crashes] = [new Set<string>(), new Map<string, number>()];
      const crash = () => {
        // The last answer may not have been stored yet.
        for (const id of worker.begun.slice(-2)) crashes.set(id, (crashes.get(id) ?? 0) + 1);
        void worker.nc?.close();
      };
      const read = async (id: string) => {
        const row = await site.result(id);
        if (row.state === "expired" || row.state === "cancelled") calledUnrun.add(id);
        return row;
      };
      await site.startDevice();
      for (let step = 0; step < 60; step++) {
        const request = { id: `r${step}`, attempts: 1 + below(3), mayVanish: below(4) === 0 };
        sent.push(request);
        const ttl = request.mayVanish ? (1 + below(20)) * SECOND : undefined;
        await site.request(`s${below(3)}`, request.id, { attempts: request.attempts, ttl });
        await run(10 ** (1 + 3.3 * random.next()));
        await read(`r${Math.max(0, step - below(8))}`);
        const fault = below(12);
        if (fault === 0) line.reset(below(2) === 0);
        else if (fault === 1) line.isOn = !line.isOn || below(2) === 0;
        else if (fault === 2) crash();
        else if (fault === 3) {
          request.mayVanish = true;
          await finished(site.manager.cancel(request.id));
        } else if (fault < 6) {
          crash();
          await (fault === 4 ? site.cutPower() : site.stopDevice());
          await site.startDevice();
        } else await worker.start(site);
      }
      line.isOn = true;
      await worker.start(site);
      await run(HOUR + 10 * MINUTE);
      for (const { id, attempts, mayVanish } of sent) {
        const { state, answer, error } = await read(id);
        const runs = worker.begun.filter((one) => one === id).length;
        const facts = `${id} is ${state} (${error}) after ${runs} runs`;
        ok(runs <= Math.min(attempts, 1 + (crashes.get(id) ?? 0)), facts);
        ok(runs === 0 || !calledUnrun.has(id), facts);
        if (state === "done") deepEqual([answer, worker.done.includes(id)], [`did ${id}`, true]);
        else if (state !== "failed")
          ok(mayVanish && runs === 0 && /expired|cancelled|lost|unknown/.test(state), facts);
      }
      ok(worker.done.length > sent.length / 3);
      deepEqual([site.queue.msgs, site.queue.results, await site.waiting()], [0, undefined, 0]);
    },
  );
}
