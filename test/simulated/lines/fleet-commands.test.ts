/** Plain commands with programs that take time or crash, new cards, and a used-up budget for statuses. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { DAY, finished, FleetSite, HOUR, MINUTE, SECOND } from "./fleet-site.ts";
import { clock, run } from "./virtual-time.ts";

/** Subscribes a handler that takes the given time for each body, and no time for any other. */
function handle(site: FleetSite, times: Record<string, number>): void {
  site.program.subscribe("commands.pump.>", (m): unknown => {
    site.got.push(m.string());
    return new Promise<void>((resolve) => {
      const time = times[m.string()] ?? 0;
      if (time < Infinity) clock.after(time, resolve);
    });
  });
}

async function crash(site: FleetSite): Promise<void> {
  await site.cutPower();
  await site.wake();
}

test("an async handler confirms when its promise resolves, and holds up its subject for 5 s", async (t) => {
  const site = await FleetSite.online(t);
  handle(site, { start: MINUTE, on: MINUTE });
  for (const [body, subject] of Object.entries({ start: "motor", stop: "motor", on: "light" }))
    site.send(subject, body);
  await run(4.9 * SECOND);
  deepEqual([site.got, site.queue.delivered], [["start", "on"], 0]);
  await run(0.4 * SECOND);
  deepEqual([site.got, site.queue.delivered], [["start", "on", "stop"], 1]);
  await run(MINUTE);
  deepEqual([site.got.length, site.queue.delivered], [3, 3]);
});

for (const [what, stop, repeats, discarded] of [
  ["repeats two unfinished commands of a subject in order", Infinity, ["start", "stop"], undefined],
  ["does not repeat a command after a later one has finished", 0, [], 1],
] as const) {
  test(`a crash ${what}`, async (t) => {
    const site = await FleetSite.online(t);
    handle(site, { start: Infinity, stop });
    for (const body of ["start", "stop"]) site.send("motor", body);
    deepEqual(await site.received(2), ["start", "stop"]);
    await crash(site);
    handle(site, {});
    deepEqual([await site.received(0), site.queue.discarded["unfinished"]], [repeats, discarded]);
  });
}

test("a request waits for the running plain command of its subject", async (t) => {
  const site = await FleetSite.online(t);
  handle(site, { start: 2 * MINUTE });
  site.send("motor", "start");
  await site.request("motor", "check");
  deepEqual(await site.received(1), ["start"]);
  deepEqual(await site.received(1, 2 * MINUTE), ["check"]);
});

test("handlers of one subject that never finish leave room for other subjects", async (t) => {
  const site = await FleetSite.online(t);
  handle(site, { start: Infinity });
  for (let n = 0; n < 130; n++) site.send("motor", "start");
  equal((await site.received(128, HOUR)).length, 128);
  site.send("light", "on");
  deepEqual([await site.received(1), site.problems], [["on"], ["failing_command"]]);
});

for (const end of ["cutPower", "stopDevice"] as const) {
  test(`a command whose handler has not finished in three runs is discarded and reported (${end})`, async (t) => {
    const site = await FleetSite.online(t);
    site.send("config", "fatal");
    for (let start = 0; start < 4; start++) {
      handle(site, { fatal: Infinity });
      await run(3 * SECOND);
      await site[end]();
      await site.wake();
    }
    site.send("config", "good");
    handle(site, {});
    deepEqual(await site.received(4), ["fatal", "fatal", "fatal", "good"]);
    const { devices } = await finished(site.manager.list());
    deepEqual(devices[0]?.discards, { command_unfinished: 1 });
    ok(site.log.some((line) => line.includes('discarded a command on "commands.pump.config"')));
  });
}

/** Lets the process survive a handler's rejection, as a program with such a listener does. */
function surviveRejections(t: TestContext): void {
  const listeners = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", () => {});
  t.after(() => {
    process.removeAllListeners("unhandledRejection");
    for (const listener of listeners) process.on("unhandledRejection", listener);
  });
}

/** Subscribes a handler that fails the command "start" after `delay`, during the next `duration`. */
function failStart(site: FleetSite, duration: number, delay = 0): void {
  const end = clock.now + duration;
  site.program.subscribe("commands.pump.>", async (m) => {
    site.got.push(m.string());
    if (m.string() !== "start" || clock.now >= end) return;
    await new Promise<void>((resolve) => void clock.after(delay, resolve));
    throw new Error("the machine is not ready");
  });
}

for (const [seconds, attempts, discarded] of [
  [10, 4, undefined],
  [28, 5, undefined],
  [60, 5, 1],
] as const) {
  test(`a handler that throws for ${seconds} s gets ${attempts} attempts, and delays no other subject`, async (t) => {
    surviveRejections(t);
    const site = await FleetSite.online(t);
    failStart(site, seconds * SECOND);
    for (const body of ["start", "stop"]) site.send("motor", body);
    site.send("light", "on");
    await run(33 * SECOND);
    deepEqual(site.got, ["start", "on", ...Array<string>(attempts - 1).fill("start"), "stop"]);
    equal(site.queue.discarded["unfinished"], discarded);
  });
}

for (const [what, seconds, attempts] of [
  ["ends the program", 0.5, 3],
  ["the program survives for 8 s", 8, 9],
] as const) {
  test(`a command is tried in three runs after a throw that ${what}`, async (t) => {
    surviveRejections(t);
    const site = await FleetSite.online(t);
    site.send("motor", "start");
    for (let start = 0; start < 3; start++) {
      const before = site.got.length;
      failStart(site, Infinity);
      await site.until("an attempt", () => site.got.length > before, 2 * MINUTE);
      await run(seconds * SECOND);
      await site.stopDevice();
      await site.wake();
    }
    const tried = site.got.length;
    handle(site, {});
    await run(2 * MINUTE);
    deepEqual([site.got.length, site.queue.discarded["unfinished"]], [tried, 1]);
    ok(tried <= attempts);
  });
}

test("a handler that throws after a later command has finished gets no repeat", async (t) => {
  surviveRejections(t);
  const site = await FleetSite.online(t);
  failStart(site, Infinity, 10 * SECOND);
  for (const body of ["start", "stop"]) site.send("motor", body);
  await run(MINUTE);
  deepEqual([site.got, site.queue.discarded["unfinished"]], [["start", "stop"], 1]);
});

test("a command that ends the program does not use up the last attempt of another", async (t) => {
  const site = await FleetSite.online(t);
  site.send("valve", "close");
  site.send("config", "fatal");
  for (let start = 0; start < 3; start++) {
    handle(site, { close: 4 * SECOND, fatal: Infinity });
    await site.until("the fatal command", () => site.got.splice(0).includes("fatal"), MINUTE);
    await run(2 * SECOND);
    await crash(site);
  }
  deepEqual([site.queue.delivered, site.queue.discarded["unfinished"]], [1, 1]);
});

test("a command that has disconnected its client three times lets other subjects go first", async (t) => {
  const site = await FleetSite.online(t);
  site.send("restart", "now");
  site.send("valve", "close");
  await run(SECOND);
  for (let start = 0; start < 4; start++) {
    const nc = await site.connect();
    nc.subscribe("commands.pump.>", {
      callback(_, command) {
        site.got.push(command.string());
        void nc.close();
      },
    });
    await run(5 * SECOND);
  }
  deepEqual(site.got, ["now", "now", "now", "close"]);
  await run(MINUTE);
  deepEqual(site.problems, ["failing_command"]);
  handle(site, {});
  deepEqual((await site.received(6)).slice(4), ["close", "now"]);
});

for (const limit of ["ttl", "max_age"]) {
  test(`a command expires by its ${limit} on a device without a clock whose budget for statuses is used up`, async (t) => {
    const site = await FleetSite.online(t, { maxAge: limit === "ttl" ? DAY : MINUTE });
    site.clockError = -1000 * DAY;
    for (let wake = 0; wake < 15; wake++) await site.stopDevice().then(() => site.wake());
    await site.stopDevice();
    await run(SECOND);
    const statuses = site.statuses.length;
    site.send("door", "open", limit === "ttl" ? { "Nats-TTL": "1m" } : undefined);
    await run(45 * SECOND);
    await site.wake();
    await run(SECOND);
    site.line.isOn = false;
    await run(20 * SECOND);
    site.subscribe();
    await run(MINUTE);
    deepEqual([site.got, site.queue.discarded[limit], site.statuses.length - statuses], [[], 1, 1]);
  });
}

test("the time that a machine has slept counts towards a command's age", async (t) => {
  const site = await FleetSite.online(t);
  site.send("door", "open", { "Nats-TTL": "30m" });
  await run(SECOND);
  site.device.fleet.devices?.clockSet(HOUR);
  site.subscribe();
  await run(SECOND);
  deepEqual([site.got, site.queue.discarded["ttl"]], [[], 1]);
});

test("a command that is published on a device without permissions arrives once, now or later", async (t) => {
  const site = await FleetSite.online(t, { isUnrestricted: true });
  site.program.publish("commands.pump.valve", "early");
  await run(SECOND);
  site.subscribe();
  await run(SECOND);
  site.program.publish("commands.pump.valve", "local");
  site.send("valve", "local");
  deepEqual(await site.received(3), ["valve early", "valve local", "valve local"]);
});

test("a recreated consumer does not repeat the commands that an earlier card has taken", async (t) => {
  const site = await FleetSite.online(t);
  for (const subject of ["light", "valve"]) site.send(subject, "old");
  await run(SECOND);
  await site.stopDevice();
  site.swapCard();
  await site.wake();
  site.subscribe();
  site.send("valve", "1");
  await run(SECOND);
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await site.createConsumer();
  site.send("light", "2");
  deepEqual(await site.received(2), ["valve 1", "light 2"]);
});

for (const hasClone of [true, false]) {
  test(`a missed delivery is blamed on another store only if there was one (${hasClone})`, async (t) => {
    const site = await FleetSite.online(t);
    const card = site.disk;
    site.send("valve", "first");
    await run(5 * SECOND);
    await site.cutPower();
    site.send("valve", "missed", { "Nats-TTL": "40s" });
    site.swapCard();
    if (hasClone) await site.wake();
    await run(MINUTE);
    await site.stopDevice();
    site.disk = card;
    await site.wake();
    site.send("valve", "last");
    await run(MINUTE);
    const { devices } = await finished(site.manager.list());
    deepEqual(
      devices[0]?.problems?.map(({ code }) => code) ?? [],
      hasClone ? ["store_changed"] : [],
    );
  });
}

test("a recreated consumer repeats nothing on a device with many subjects", async (t) => {
  const site = await FleetSite.online(t);
  site.subscribe();
  for (let n = 0; n < 40; n++) site.send(`s${n}`, "on");
  await site.received(40);
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await site.createConsumer();
  deepEqual([await site.received(0), await site.waiting()], [[], 0]);
});

for (const isEvicted of [false, true])
  test(`a command whose sync has failed survives a power cut after its ack (evicted: ${isEvicted})`, async (t) => {
    const site = await FleetSite.online(t);
    site.disk.failsSyncs = true;
    site.send("valve", "on");
    await run(20 * SECOND);
    equal(await site.waiting(), 1);
    if (isEvicted) site.disk.evictDropped();
    site.disk.failsSyncs = false;
    await run(10 * MINUTE);
    equal(await site.waiting(), 0);
    await crash(site);
    handle(site, {});
    deepEqual(await site.received(1), ["on"]);
  });

test("a command that is synced after its link has ended does not acknowledge one of a new stream", async (t) => {
  const site = await FleetSite.online(t);
  const acks: string[] = [];
  site.disk.syncDelay = 10 * MINUTE;
  site.send("valve", "old");
  await run(SECOND);
  site.disk.syncDelay = 30;
  equal(await site.waiting(), 1);
  site.line.reset();
  await site.api("STREAM.DELETE.FLEET_COMMANDS");
  await site.init();
  site.office.subscribe("$JS.ACK.>", (m) => acks.push(m.subject));
  await run(11 * MINUTE);
  deepEqual([site.queue.msgs, acks], [1, []]);
});

for (const [code, remote] of Object.entries({
  readings_denied: "",
  readings_waiting: 'spool { subjects: ["telemetry.>"], store: memory }',
})) {
  test(`a reading that the login may not publish is reported as ${code}`, async (t) => {
    const site = await FleetSite.online(t, { remote });
    site.office.subscribe("telemetry.>", () => {});
    await run(SECOND);
    site.program.publish("telemetry.level", "4");
    await run(2 * MINUTE);
    deepEqual(
      [site.problems, site.statuses.filter(({ status }) => !status["problem"]).length],
      [[code], 1],
    );
    ok(String(site.statuses.at(-1)?.status["problem"]).includes("telemetry.level"));
    const { devices } = await finished(site.manager.list());
    const listed = devices[0]?.problems.find((problem) => problem.code === code);
    ok(listed?.text.includes("telemetry.level"), JSON.stringify(devices));
  });
}
