/** Requests for real jobs: large answers, late answers, restarts, deadlines and long queues. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { headers, type Msg } from "@nats-io/transport-node";
import { FleetSite, HOUR, MINUTE, SECOND } from "./fleet-site.ts";
import { run } from "./virtual-time.ts";

/** A program that collects its requests, and calls `handle` for each. */
async function program(site: FleetSite, handle: (m: Msg) => unknown = () => {}) {
  const [nc, got] = [await site.connect(), [] as Msg[]];
  const callback = (_: unknown, m: Msg): void => {
    got.push(m);
    handle(m);
  };
  nc.subscribe("commands.pump.>", { callback });
  await run(2 * SECOND);
  return { nc, got };
}

/** The payload says how many bytes the answer has. */
const sized = (m: Msg): boolean => m.respond("x".repeat(Number(m.string())));
const linesWith = ({ log }: FleetSite, text: RegExp): string[] =>
  log.filter((line) => text.test(line));
const SPOOL = 'spool { subjects: ["telemetry.>"], confirm: stream, store: memory }';

for (const [limit, size, remote] of [
  [65_536, 100_000, SPOOL],
  [65_536, 1_000_000, ""],
  [3000, 3500, ""],
] as const) {
  test(`an answer of ${size} bytes is cut to an account's max_payload of ${limit}, and stops nothing`, async (t) => {
    const site = await FleetSite.online(t, { account: `limits { max_payload: ${limit} }`, remote });
    await site.api("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
    await program(site, sized);
    const sizes = [size, size - 1, 2000];
    for (const one of sizes) await site.request("log", `${one}`);
    for (let i = 0; i < 20; i++, await run(3 * SECOND))
      site.program.publish("telemetry.pump.level", `${i}`);
    for (const one of sizes) {
      const { state, truncated, data } = await site.result(`${one}`);
      deepEqual(
        [state, truncated ?? data?.length, truncated !== undefined],
        ["done", one, one > limit],
      );
    }
    ok(linesWith(site, / pump .*connection closed/i).length <= 2);
    const { state } = await site.api("STREAM.INFO.READINGS");
    if (remote !== "") equal((state as { messages: number }).messages, 20);
  });
}

test("a status gives up members to fit a user's max_payload", async (t) => {
  const site = await FleetSite.online(t);
  for (const link of site.hub.engine.links.values())
    link.account.limits = { ...link.account.limits, maxPayload: 130 };
  site.line.reset();
  await run(2 * HOUR);
  ok(linesWith(site, / pump .*connection closed/i).length <= 5);
  const { store, backlog } = site.statuses.at(-1)?.status ?? {};
  deepEqual([store !== undefined, backlog], [true, undefined]);
});

for (const [limit, lifted] of [
  [{ max_msgs: 1 }, { max_msgs: -1 }],
  [{ max_bytes: 100 }, { max_bytes: -1 }],
  [{ max_msg_size: 10 }, { max_msg_size: -1 }],
  [{ subjects: ["other"] }, { subjects: ["fleet.result.>"] }],
] as const) {
  test(`a result that ${JSON.stringify(limit)} refuses is reported, and stored later`, async (t) => {
    const site = await FleetSite.online(t);
    await site.editStream("FLEET_RESULTS", limit);
    const { got } = await program(site, sized);
    for (const id of "abc") site.send("log", "5", { "Frond-Request": id });
    await run(2 * MINUTE);
    deepEqual([got.length, site.problems], [3, ["results_not_stored"]]);
    await site.editStream("FLEET_RESULTS", lifted);
    await run(11 * MINUTE);
    deepEqual(
      [await site.states("a", "b", "c"), (await site.result("c")).answer],
      [["done", "done", "done"], "xxxxx"],
    );
  });
}

test("small results pass one for which the stream has no room", async (t) => {
  const site = await FleetSite.online(t);
  await site.editStream("FLEET_RESULTS", { max_bytes: 20_000 });
  await program(site, sized);
  for (const id of ["50000", "1", "2"]) await site.request("log", id);
  await run(30 * SECOND);
  deepEqual(
    [await site.states("1", "2"), site.problems],
    [["done", "done"], ["results_not_stored"]],
  );
  await site.editStream("FLEET_RESULTS", { max_bytes: -1 });
  await run(2 * MINUTE);
  equal((await site.result("50000")).data?.length, 50_000);
});

for (const fault of ["a lost link", "a power failure"]) {
  test(`commands follow when ${fault} takes the acknowledgement after a full queue`, async (t) => {
    const site = await FleetSite.online(t, { fleet: "max_bytes: 10000" });
    for (let i = 0; i < 10; i++) site.send("plan", "x".repeat(3000));
    await run(10 * SECOND);
    site.line.isOn = false;
    site.subscribe();
    await run(3 * SECOND);
    if (fault === "a power failure") await site.cutPower();
    site.line.reset();
    site.line.isOn = true;
    if (fault === "a power failure") await site.wake().then(() => site.subscribe());
    equal((await site.received(10, 30 * SECOND)).length, 10);
  });
}

test("a late answer replaces a timeout, also after a restart, and a second one is ignored", async (t) => {
  const site = await FleetSite.online(t);
  const { got } = await program(site);
  await site.request("update", "a");
  await run(11 * MINUTE);
  deepEqual(await site.states("a"), ["timeout"]);
  await site.cutPower();
  await site.wake();
  const reply = got[0]?.reply ?? "";
  site.program.publish(`${reply}x`, "guessed");
  for (const text of ["installed", "again"]) {
    site.program.publish(reply, text);
    await run(5 * SECOND);
  }
  const { state, answer, late, error } = await site.result("a");
  deepEqual([state, answer, late, error], ["done", "installed", true, null]);
});

for (const [attempts, delay, late] of [
  [3, 2, undefined],
  [1, 2, undefined],
  [1, 60, true],
] as const) {
  test(`a job with ${attempts} attempts that restarts the server and answers after ${delay} s runs once`, async (t) => {
    const site = await FleetSite.online(t);
    await site.request("upgrade", "a", { attempts });
    const first = await program(site);
    await site.stopDevice();
    await site.startDevice();
    const { nc, got } = await program(site);
    await run(delay * SECOND);
    nc.publish(first.got[0]?.reply ?? "", "upgraded");
    await run(MINUTE);
    const row = await site.result("a");
    deepEqual([got.length, row.state, row.late], [0, "done", late]);
  });
}

test("each repeat is logged with its cause, also on a device that runs only for seconds", async (t) => {
  const site = await FleetSite.online(t);
  await site.request("valve", "a");
  void (await program(site)).nc.close();
  await program(site);
  for (let starts = 0; starts < 4; starts++) {
    await site.stopDevice();
    await site.startDevice();
    await program(site);
  }
  match(
    linesWith(site, /repeats the request a/).join("\n"),
    /2 of 3.*connection closed\n.*3 of 3.*server stopped/,
  );
});

test("a program gets the deadline by its device's clock, and can report that it has passed", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  site.clockError = 5 * HOUR;
  await site.wake();
  await site.request("valve", "a", { ttl: MINUTE });
  await site.request("light", "b");
  await run(20 * SECOND);
  const [a, b] = (await program(site)).got;
  const time =
    Date.parse(a?.headers?.get("Frond-Deadline") ?? "") -
    Date.parse((await site.result("a")).sent ?? "");
  ok(Math.abs(time - 5 * HOUR - MINUTE) < SECOND, `${time}`);
  equal(b?.headers?.has("Frond-Deadline"), false);
  const expired = headers();
  expired.set("Frond-State", "expired");
  a?.respond("", { headers: expired });
  await run(SECOND);
  deepEqual(await site.states("a"), ["expired"]);
});

test("a slow clock on the device does not shorten the deadline for another machine", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  site.clockError = -5 * HOUR;
  await site.wake();
  const { got } = await program(site);
  for (const link of site.device.engine.links.values())
    if (!link.kind.isServer) Object.defineProperty(link, "host", { value: "203.0.113.7" });
  await site.request("valve", "a", { ttl: MINUTE });
  await run(5 * SECOND);
  const time =
    Date.parse(got[0]?.headers?.get("Frond-Deadline") ?? "") -
    Date.parse((await site.result("a")).sent ?? "");
  ok(Math.abs(time - MINUTE) < SECOND, `${time}`);
});

test("a request expires although the hub has raised its TTL to that of the delete markers", async (t) => {
  const site = await FleetSite.online(t);
  await site.editStream("FLEET_COMMANDS", { subject_delete_marker_ttl: HOUR * 1e6 });
  await site.stopDevice();
  await run(SECOND);
  await site.request("valve", "a", { ttl: 5 * SECOND });
  await run(MINUTE);
  deepEqual(await site.states("a"), ["expired"]);
  await site.wake();
  const { got } = await program(site);
  await run(MINUTE);
  deepEqual([got.length, await site.states("a")], [0, ["expired"]]);
});

test("a request that expires in a dead link is unknown", async (t) => {
  const site = await FleetSite.online(t);
  site.line.isOn = false;
  await site.request("valve", "a", { ttl: 5 * SECOND });
  await run(10 * SECOND);
  deepEqual(await site.states("a"), ["unknown"]);
});

test("a device looks at each of many waiting subjects only a few times", async (t) => {
  const count = 1500;
  const site = await FleetSite.online(t, { up: 100_000, roundTrip: 2 });
  Object.assign(site.disk, { writeDelay: 0, syncDelay: 1 });
  const { WaitingCommands } = await import("../../../src/fleet/device/waiting.ts");
  const { mock } = t.mock.method(WaitingCommands.prototype, "subscribersOf");
  for (let i = 0; i < count; i++) site.send(`s${i}`, "1", { "Frond-Request": `r${i}` });
  await site.until("the queue", () => site.queue.msgs === count, 5 * MINUTE);
  await program(site, sized);
  await site.until("the answers", () => site.queue.delivered === count, 5 * MINUTE);
  ok(mock.callCount() < 30 * count, `${mock.callCount()} looks`);
});

test("a client that answers no PING stays connected while it holds a request, and no longer", async (t) => {
  const site = await FleetSite.online(t);
  const { nc, got } = await program(site);
  t.mock.method(
    (nc as unknown as { protocol: { processPing(): void } }).protocol,
    "processPing",
    () => {},
  );
  await site.request("firmware", "a", { answerTimeout: HOUR });
  const { staleConnections } = site.device.engine.output.counters;
  await run(50 * MINUTE);
  deepEqual([got.length, staleConnections.clients], [1, 0]);
  await run(20 * MINUTE);
  deepEqual([await site.states("a"), staleConnections.clients > 0], [["timeout"], true]);
  void nc.close();
});

test("a subscriber that may not receive a request causes no further writes", async (t) => {
  const site = await FleetSite.online(t, {
    remote: "account: LINK",
    device: `accounts {
      LINK { exports: [{ stream: "commands.>" }] }
      APP { imports: [{ stream: { account: LINK, subject: "commands.>" } }]
        users: [{ user: u, password: p, permissions { subscribe { deny: "commands.pump.valve" } } }, { user: v, password: p }] } }`,
  });
  (await site.connect({ user: "u", pass: "p" })).subscribe("commands.pump.>");
  await site.request("valve", "a", { attempts: 1 });
  await run(MINUTE);
  const { mock } = t.mock.method(site.disk, "write");
  await run(30 * MINUTE);
  equal(mock.callCount(), 0);
  (await site.connect({ user: "v", pass: "p" })).subscribe("commands.pump.>", {
    callback: (_, m) => void m.respond(),
  });
  await run(5 * SECOND);
  deepEqual([await site.states("a"), mock.callCount() > 0], [["done"], true]);
});
