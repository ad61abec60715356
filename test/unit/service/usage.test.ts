/** Usage from servers' totals: counted once, whoever starts again, and by month. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { shownState } from "../../../src/service/store/account-row.ts";
import type { ServerStats } from "../../../src/service/hub/hub-link.ts";
import { completeLimits, DEFAULT_PLANS } from "../../../src/service/plans/plan.ts";
import type { Mail } from "../../../src/service/plans/mail.ts";
import { UsageMeter } from "../../../src/service/plans/usage-meter.ts";
import { Usage } from "../../../src/service/plans/usage.ts";
import { accountJwt, crypto, openRegistry } from "./registry.ts";
import { newKey } from "../../../src/auth/index.ts";

const NOW = Date.UTC(2026, 11, 17, 12);
const DAY = 86_400_000;

const said = (server: string, messages: number, bytes: number, connections = 1): ServerStats => ({
  server,
  accounts: [{ account: "A", messages, bytes, connections, leafnodes: 1 }],
});

test("servers of a cluster add up, and each total counts once", () => {
  const usage = new Usage(null, NOW);
  ok(usage.take([said("N1", 5, 500), said("N2", 1, 100)], NOW));
  ok(!usage.take([said("N1", 5, 500), said("N2", 1, 100)], NOW));
  usage.take([said("N1", 7, 700, 0)], NOW);
  const { messages, bytes, connections, leafnodes, peak } = usage.of("A", NOW);
  deepEqual([messages, bytes, connections, leafnodes], [8, 800, 0, 1]);
  deepEqual(peak, { connections: 2, leafnodes: 2 });
});

test("a new start of the service or of a server neither loses nor repeats anything", () => {
  const before = new Usage(null, NOW);
  before.take([said("N1", 5, 500)], NOW);
  const after = new Usage(before.state(), NOW, new Set(["A"]));
  after.take([said("N1", 6, 600)], NOW);
  equal(after.of("A", NOW).bytes, 600);
  // The server that comes back counts from nothing under another id.
  after.take([said("N9", 1, 50)], NOW);
  equal(after.of("A", NOW).bytes, 650);
});

test("departed servers are forgotten, and returning servers are not counted twice", () => {
  let usage = new Usage(null, NOW);
  for (let day = 0; day < 100; day++) {
    const now = NOW + day * DAY;
    // The service is not always there, nor is each server; one is made anew every day.
    const stats = [said("N1", day, 10 * day), said(`day ${day}`, 0, 0)];
    if (day % 5 === 0) stats.push(said("N2", 1, 100));
    if (day % 30 < 20) usage.take(stats, now);
    usage = new Usage(usage.state(), now);
  }
  // From the last day of February to the 26th of March.
  equal(usage.of("A", NOW + 99 * DAY).bytes, 990 - 730);
  ok(Object.keys(usage.state().servers).length < 12);
});

test("what a hub counted before the service first saw it is not this month's", () => {
  const usage = new Usage(null, NOW, new Set(["A"]));
  usage.take([said("N1", 5, 500)], NOW);
  usage.take([said("N1", 6, 600), said("N2", 1, 40)], NOW);
  equal(usage.of("A", NOW).bytes, 140);
});

test("usage resets at the start of a month", () => {
  const usage = new Usage(null, NOW);
  usage.take([said("N1", 5, 500)], NOW);
  usage.take([said("N1", 6, 600)], NOW + DAY);
  equal(usage.of("A", NOW + DAY).bytes, 600);
  const january = NOW + 20 * DAY;
  equal(usage.of("A", january).bytes, 0);
  usage.take([said("N1", 7, 700)], january);
  equal(usage.of("A", january).bytes, 100);
});

test("an account is told at 80 %, closed at 100 % where its plan says so, and opened next month", async () => {
  const limits = completeLimits({ data: 1000, conn: 5 });
  const plans = DEFAULT_PLANS.map((plan) => ({ ...plan, limits, overLimit: "block" as const }));
  const { registry } = await openRegistry(undefined, { plans });
  const account = newKey(crypto, "account");
  await registry.push(account.key, accountJwt(account), "");
  await registry.change(account.key, "x", "plan", () => ({ email: "ann@example.com" }));
  const mails: string[] = [];
  const events: unknown[] = [];
  let stats: ServerStats[] = [];
  const meter = new UsageMeter(new Usage(null, crypto.now()), {
    registry,
    log: () => undefined,
    now: () => crypto.now(),
    stats: async () => stats,
    write: async () => undefined,
    send: async ({ to, subject }: Mail) => void mails.push(`${to}: ${subject}`),
    announce: (_account, body) => void events.push(body),
  });
  const use = async (bytes: number): Promise<string> => {
    const live = { messages: 1, bytes, connections: 1, leafnodes: 0 };
    stats = [{ server: "N1", accounts: [{ account: account.key, ...live }] }];
    await meter.poll();
    return registry.known(account.key).blocked;
  };
  equal(await use(799), "");
  deepEqual(mails, []);
  equal(await use(800), "");
  equal(await use(801), "");
  deepEqual(mails, ["ann@example.com: 80 % of your data is used"]);
  equal(await use(1000), "2026-12");
  const states = ["active", "suspended", "active"] as const;
  const shown = [];
  for (const state of states)
    shown.push(
      shownState(await registry.change(account.key, "operator", "suspend", () => ({ state }))),
    );
  deepEqual(shown, ["blocked", "suspended", "blocked"]);
  equal(registry.limitsOf(registry.known(account.key))["conn"], 0);
  equal(mails.length, 2);
  equal(events.length, 2);
  // A larger plan opens it at once, and is told of at its own 80 %.
  const larger = { ...limits, data: 2000 };
  const [free] = plans;
  ok(free !== undefined);
  registry.settings = {
    ...registry.settings,
    plans: [...plans, { ...free, name: "L", limits: larger }],
  };
  const change = (plan: string) => registry.change(account.key, "x", "plan", () => ({ plan }));
  equal((await meter.settle(await change("L"))).blocked, "");
  await use(1599);
  equal(mails.length, 2);
  await use(1600);
  equal(mails.length, 3);
  equal((await meter.settle(await change(free.name))).blocked, "2026-12");
  crypto.time += 20 * DAY;
  equal(await use(1600), "");
  equal(registry.limitsOf(registry.known(account.key))["conn"], 5);
});

test("a warning mail that fails is tried again, also after a restart, and sent once", async () => {
  const limits = completeLimits({ data: 1000 });
  const { registry } = await openRegistry(undefined, {
    plans: DEFAULT_PLANS.map((p) => ({ ...p, limits })),
  });
  const account = newKey(crypto, "account");
  await registry.push(account.key, accountJwt(account, { name: "see evil.example/x" }), "");
  await registry.change(account.key, "x", "plan", () => ({ email: "ann@example.com" }));
  const live = { account: account.key, messages: 1, bytes: 900, connections: 1, leafnodes: 0 };
  const sent: Mail[] = [];
  let [attempts, events, isDown] = [0, 0, true];
  let stored = "null";
  const start = () =>
    new UsageMeter(new Usage(JSON.parse(stored), crypto.now()), {
      registry,
      log: () => undefined,
      now: () => crypto.now(),
      stats: async () => [{ server: "N1", accounts: [live] }],
      write: async (state) => void (stored = JSON.stringify(state)),
      send: async (mail) => {
        attempts++;
        if (isDown) throw new Error("the mail server is down");
        sent.push(mail);
      },
      announce: () => void events++,
    });
  const first = start();
  for (let round = 0; round < 16; round++) await first.poll();
  equal(attempts, 5, "the pause doubles");
  isDown = false;
  await start().poll();
  await start().poll();
  deepEqual(
    sent.map(({ subject }) => subject),
    ["80 % of your data is used"],
  );
  ok(!sent[0]?.text.includes("evil.example"));
  equal(events, 1);
});
