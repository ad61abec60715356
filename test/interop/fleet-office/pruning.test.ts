/** Random histories of requests, pruned at a time within the history. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { RequestLists } from "../../../src/office/manager/history/lists.ts";
import { FleetError, type RequestRow } from "../../../src/office/manager/index.ts";
import { Random } from "../../../src/testing/index.ts";
import { seedsOf } from "../../support/seeds.ts";
import { frondServer, natsServer, skipWithout } from "../servers.ts";
import { Office, startHub, statesOf } from "./office.ts";

const STEPS = 60;

class Play {
  readonly #office: Office;
  readonly #random: Random;
  readonly #running: RequestLists;
  readonly #ids = new Set<string>();
  readonly #names = ["a", "b", "c"];
  readonly #times: number[] = [];
  /** The requests that devices have taken, and may still answer. */
  #held: { name: string; id: string; isLate: boolean }[] = [];

  constructor(office: Office, seed: number) {
    this.#office = office;
    this.#random = new Random(seed);
    this.#running = new RequestLists(office.fleet.api);
  }

  async step(): Promise<void> {
    const [{ fleet }, random] = [this.#office, this.#random];
    const [roll, name, id] = [
      random.below(100),
      random.pick(this.#names),
      `r${this.#times.push(Date.now())}`,
    ];
    if (roll < 15 || this.#ids.size === 0)
      this.#ids.add((await fleet.request(random.pick([name, "*"]), "job", "", { id })).id);
    else if (roll < 48) await this.#deliver(name);
    else if (roll < 82) await this.#answer();
    else if (roll < 87) await fleet.cancel(random.pick([...this.#ids]));
    else if (roll < 89 && this.#names.length > 2) await fleet.forget(this.#names.pop() ?? "");
    else await this.prune();
    if (random.chance(0.3)) await this.#running.refresh();
  }

  async prune(): Promise<void> {
    const [before, includeOpen] = [await this.#rows(), this.#random.chance(0.5)];
    const age = Date.now() - this.#random.pick(this.#times.slice(-25));
    const { forgotten } = await this.#office.fleet.prune({
      results: age,
      ...(includeOpen && { includeOpen }),
    });
    const [latestCutoff, after] = [Date.now() - age, await this.#rows()];
    for (const [id, rows] of before) {
      const left = after.get(id) ?? [];
      if (left.length > 0) deepEqual(statesOf(left), statesOf(rows), `the states of ${id}`);
      else this.#ids.delete(id);
      for (const { name, state, answer, finished = "" } of rows) {
        ok(left.length > 0 || !/waiting|queued/.test(state), `${id} was freed while ${state}`);
        if (Date.parse(finished) > latestCutoff || (left.length > 0 && !includeOpen))
          equal(left.find((row) => row.name === name)?.answer, answer, `${name}'s answer to ${id}`);
      }
    }
    equal(forgotten, before.size - this.#ids.size);
    this.#held = this.#held.filter(({ id }) => this.#ids.has(id));
  }

  async #deliver(name: string): Promise<void> {
    if ((await this.#office.consumer(name)).num_pending === 0) return;
    const id = (await this.#office.take(name)).headers?.get("Frond-Request") ?? "";
    this.#held.push({ name, id, isLate: false });
  }

  async #answer(): Promise<void> {
    const [held] = this.#held.splice(this.#random.below(this.#held.length), 1);
    if (held === undefined) return;
    const { name, id, isLate } = held;
    const state = this.#random.pick(isLate ? ["done", "failed"] : ["done", "failed", "timeout"]);
    await this.#office.answer(
      name,
      id,
      state === "timeout" ? "" : name + id,
      state,
      isLate ? { "Frond-Late": "true" } : {},
    );
    if (state === "timeout") this.#held.push({ name, id, isLate: true });
  }

  /** The rows of each ID, on whose states all three readers must agree. */
  async #rows(): Promise<Map<string, RequestRow[]>> {
    const [{ fleet }, all] = [this.#office, new Map<string, RequestRow[]>()];
    const readers = Object.entries({ running: this.#running, new: new RequestLists(fleet.api) });
    for (const [, lists] of readers) await lists.refresh();
    for (const id of this.#ids) {
      const rows = await fleet.results(id).catch((error: unknown) => {
        if (error instanceof FleetError && error.code === "NO_REQUEST") return [];
        throw error;
      });
      for (const [which, lists] of readers)
        deepEqual(statesOf(lists.ofRequest(id)), statesOf(rows), `${id} in the ${which} list`);
      all.set(id, rows);
    }
    return all;
  }
}

for (const kind of [frondServer, natsServer]) {
  test(
    `pruning keeps states and newer answers below ${kind.name}`,
    { skip: skipWithout(kind), concurrency: 3 },
    async (t) => {
      const seeds = seedsOf(3);
      const hub = await startHub(
        t,
        kind,
        1,
        seeds.map(() => "enabled"),
      );
      const runs = seeds.map((seed, account) =>
        t.test(`seed ${seed}`, async (one) => {
          const play = new Play(await Office.open(one, hub, account), seed);
          for (let i = 0; i < STEPS; i++) await play.step();
          await play.prune();
        }),
      );
      await Promise.all(runs);
    },
  );
}

for (const kind of [frondServer, natsServer])
  test(
    `pruning keeps waiting commands below ${kind.name}`,
    { skip: skipWithout(kind) },
    async (t) => {
      const hub = await startHub(t, kind, 1, ["enabled", "enabled"]);

      await t.test("after a cancel during an earlier run", async (one) => {
        const office = await Office.open(one, hub);
        const day = async (id: string): Promise<void> => {
          await office.fleet.request("a", "report", "");
          await office.take("a");
          await office.fleet.request("b", "valve", "", { id });
        };
        await day("mistake");
        await office
          .hooked((subject) => subject.includes("PURGE") && office.fleet.cancel("mistake"))
          .prune();
        await day("shut");
        await office.fleet.prune();
        await office.has("shut", { b: "waiting" });
        equal(await office.stored(), 1);
      });

      await t.test("on a subject of one token", async (one) => {
        const office = await Office.open(one, hub, 1, {
          subjects: ["commands.{{name()}}.>", "all"],
        });
        for (const subject of ["all", "commands.a.first", "all", "commands.a.last"])
          await office.publish(subject);
        for (const name of "abca") await office.take(name);
        equal((await office.fleet.prune()).deleted, 2);
        equal((await office.take("a")).subject, "all");
      });
    },
  );
