/** The invariants of a fleet's commands and statuses, over slow and broken lines and with wrong clocks. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { slowTest } from "../../support/slow.ts";
import { DAY, FleetSite, HOUR, MINUTE, MOBILE, SECOND } from "./fleet-site.ts";
import { clock, run } from "./virtual-time.ts";
import { seedsOf } from "../../support/seeds.ts";

test("a short contact takes all commands, which outlive a power failure and wait for the program", async (t) => {
  const site = await FleetSite.start(t, MOBILE);
  for (const n of "123") site.send("valve", n);
  await site.wake();
  await run(SECOND);
  equal(await site.waiting(), 0);
  await site.cutPower();
  site.line.isOn = false;
  await site.startDevice();
  site.subscribe();
  deepEqual(await site.received(3), ["valve 1", "valve 2", "valve 3"]);
});

test("a command without a subscriber does not hold up other subjects", async (t) => {
  const site = await FleetSite.online(t);
  site.subscribe("commands.pump.light");
  for (const subject of ["valve", "light", "valve", "light"]) site.send(subject, "on");
  deepEqual(await site.received(2), ["light on", "light on"]);
  site.subscribe();
  deepEqual(await site.received(2), ["valve on", "valve on"]);
});

test("a device without permissions gets no live copy, and returns no command to the hub", async (t) => {
  const site = await FleetSite.online(t, { isUnrestricted: true });
  site.subscribe(">");
  await run(SECOND);
  site.send("valve", "once");
  deepEqual(await site.received(1), ["valve once"]);
  const { state } = await site.api("STREAM.INFO.FLEET_COMMANDS");
  equal((state as { messages: number }).messages, 1);
});

test("a new consumer repeats nothing, and a new stream loses nothing", async (t) => {
  const site = await FleetSite.online(t);
  site.subscribe();
  for (const n of "123") site.send("valve", n);
  await site.received(3);
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await site.createConsumer();
  site.send("valve", "4");
  deepEqual(await site.received(1), ["valve 4"]);
  for (const body of ["5", "6"]) {
    await site.api("STREAM.DELETE.FLEET_COMMANDS");
    await site.init();
    site.send("valve", body);
    deepEqual(await site.received(1), [`valve ${body}`]);
  }
});

for (const clockError of [0, 400 * DAY, -HOUR]) {
  test(`a command expires by its time at the hub and on the device, with a clock error of ${clockError} ms`, async (t) => {
    const site = await FleetSite.start(t, { ...MOBILE, maxAge: HOUR });
    site.clockError = clockError;
    site.send("ttl", "old", { "Nats-TTL": "45m" });
    site.send("age", "old");
    site.send("age", "never", { "Nats-TTL": "never" });
    await run(40 * MINUTE);
    site.send("ttl", "new", { "Nats-TTL": "45m" });
    site.send("age", "new");
    await site.wake();
    await run(4 * MINUTE);
    deepEqual([site.queue.msgs, await site.waiting()], [5, 0]);
    await site.stopDevice();
    site.line.isOn = false;
    await run(17 * MINUTE);
    await site.startDevice();
    site.subscribe();
    await run(MINUTE + SECOND);
    deepEqual(site.got, ["ttl new"], "a command that may have expired waits for the hub's time");
    site.line.isOn = true;
    deepEqual(await site.received(3, 2 * MINUTE), ["ttl new", "age never", "age new"]);
    await run(2 * MINUTE);
    deepEqual(site.statuses.at(-1)?.status["discards"], { command_max_age: 1, command_ttl: 1 });
  });
}

for (const hasHub of [true, false]) {
  test(`a date that jumps across a restart expires a stored command only without the hub (${hasHub})`, async (t) => {
    const site = await FleetSite.online(t);
    site.send("valve", "close");
    await run(5 * SECOND);
    await site.cutPower();
    site.clockError = 400 * DAY;
    site.line.isOn = false;
    await site.startDevice();
    site.subscribe();
    await run(10 * MINUTE);
    site.line.isOn = hasHub;
    await run(HOUR);
    deepEqual([site.got, site.queue.discarded["max_age"]], hasHub ? [["valve close"], 0] : [[], 1]);
  });
}

test("the hub's marker of an expired command is counted, and not delivered", async (t) => {
  const site = await FleetSite.online(t);
  site.subscribe();
  site.send("valve", "", { "Nats-Marker-Reason": "MaxAge" });
  site.send("valve", "close");
  deepEqual(await site.received(1), ["valve close"]);
  deepEqual(site.queue.discarded["max_age"], 1);
});

test("a consumer with a wider filter brings the older commands of its further subjects", async (t) => {
  const site = await FleetSite.online(t);
  site.subscribe();
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await site.createConsumer("commands.pump.valve");
  for (const [n, subject] of ["light", "valve", "light", "light", "valve"].entries()) {
    site.send(subject, `${n}`);
    await run(SECOND);
  }
  deepEqual(await site.received(2), ["valve 1", "valve 4"]);
  await site.api("CONSUMER.DELETE.FLEET_COMMANDS.pump");
  await site.createConsumer();
  deepEqual(await site.received(3), ["light 0", "light 2", "light 3"]);
});

test("a device that restarts with a full queue gets the next commands as soon as it has room", async (t) => {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 1000" });
  for (const n of "1234") site.send("valve", n.padEnd(600));
  await run(MINUTE);
  await site.stopDevice();
  await site.wake();
  site.subscribe();
  equal((await site.received(4, 10 * SECOND)).length, 4);
});

test("a stop while commands flow returns the one that is on its way", async (t) => {
  const site = await FleetSite.online(t);
  for (let n = 0; n < 20; n++) site.send("valve", `${n}`);
  for (const pause of [410, 350, 380]) {
    await run(pause);
    await site.stopDevice();
    await site.wake();
  }
  site.subscribe();
  equal((await site.received(20, 5 * SECOND)).length, 20);
});

test("a clock that is far ahead after a restart expires no new command", async (t) => {
  const site = await FleetSite.online(t);
  await site.stopDevice();
  site.clockError = 400 * DAY;
  site.send("valve", "close", { "Nats-TTL": "10m" });
  await site.wake();
  await run(MINUTE);
  site.subscribe();
  deepEqual(await site.received(1), ["valve close"]);
});

test("a device that may read the stream follows a max_age that was changed by hand", async (t) => {
  const site = await FleetSite.online(t, { isUnrestricted: true });
  await site.editStream("FLEET_COMMANDS", { max_age: MINUTE * 1e6, duplicate_window: 1e9 });
  site.send("valve", "close");
  await run(2 * MINUTE);
  deepEqual([site.queue.msgs, site.queue.discarded["max_age"]], [0, 1]);
});

for (const compression of ["off", "s2_fast"]) {
  test(`a large command crosses a thin line once, with compression ${compression}`, async (t) => {
    const site = await FleetSite.online(t, {
      up: 9.6,
      roundTrip: 2000,
      remote: `compression: ${compression}`,
    });
    site.subscribe();
    site.office.subscribe("telemetry.>", () => {});
    await run(10 * SECOND);
    for (const size of [30_000, 200_000]) {
      const before = site.line.down.bytes;
      site.send("firmware", site.random.bytes(size));
      site.send("reboot", "now");
      // TCP waits for a lost packet in the middle of a compressed block.
      if (size === 30_000) {
        await run(12 * SECOND);
        site.line.down.stall(18 * SECOND);
      }
      // Readings fill the device's send window, whose PONGs wait behind the command.
      for (let i = 0; i < 20; i++)
        site.program.publish("telemetry.pump.level", site.random.bytes(200));
      equal((await site.received(2, 10 * MINUTE)).length, 2);
      const sent = site.line.down.bytes - before;
      ok(sent < 1.2 * size, `${sent} bytes for a command of ${size}`);
    }
    equal((await site.api("CONSUMER.INFO.FLEET_COMMANDS.pump"))["push_bound"], true);
  });
}

test("a full queue leaves further commands at the hub, at little cost, until it has room", async (t) => {
  const site = await FleetSite.online(t, { fleet: "max_bytes: 3000" });
  for (let n = 1; n <= 6; n++) site.send("valve", `${n}`.padEnd(1000));
  await run(MINUTE);
  const before = site.device.remotes.all[0]?.link?.inMsgs ?? 0;
  await run(30 * MINUTE);
  equal(site.device.remotes.all[0]?.link?.inMsgs, before);
  deepEqual([site.queue.msgs, site.queue.problem], [3, "has a full command queue"]);
  site.subscribe();
  equal((await site.received(6, 10 * SECOND)).map((one) => one[6]).join(""), "123456");
});

test("a command that cannot be stored is not acknowledged until the disk works again", async (t) => {
  const site = await FleetSite.online(t);
  site.disk.capacity = site.disk.usedBytes;
  for (const n of "12") site.send("valve", n);
  await run(MINUTE);
  equal(await site.waiting(), 2);
  match(String(site.statuses.at(-1)?.status["problem"]), /^cannot store commands/);
  site.disk.capacity = Infinity;
  await run(2 * MINUTE);
  equal(await site.waiting(), 0);
  site.subscribe();
  deepEqual(await site.received(2), ["valve 1", "valve 2"]);
});

test("waiting for commands sends only the hourly status", async (t) => {
  const site = await FleetSite.online(t);
  await run(3 * HOUR);
  const link = site.device.remotes.all[0]?.link;
  deepEqual([site.statuses.length, link?.inMsgs], [4, 5]);
});

slowTest(
  "statuses cost less than 30 KB in a day of lost links, restarts and discards",
  async (t) => {
    const site = await FleetSite.online(t, { fleet: "requests_only: true" });
    for (const end = clock.now + DAY - MINUTE; clock.now < end; await run(10 * MINUTE)) {
      site.send("valve", "discarded");
      if (site.random.next() < 0.7) site.line.reset();
      else await site.stopDevice().then(() => site.wake());
    }
    // Each status has its receipt, and each of the two has its control line and packet headers.
    const bytes = site.statuses.reduce(
      (sum, { status }) => sum + JSON.stringify(status).length + 520,
      0,
    );
    ok(bytes < 30_000, `${site.statuses.length} statuses with ${bytes} bytes`);
    const gaps = site.statuses.map(({ at }, i) => at - (site.statuses[i - 1]?.at ?? at));
    ok(Math.max(...gaps) < 70 * MINUTE);
  },
);

for (const seed of seedsOf(6)) {
  slowTest(
    `random faults lose no command, and only power failures repeat one (seed ${seed})`,
    async (t) => {
      const site = await FleetSite.start(t, { up: 256, roundTrip: 300, loss: 0.02, seed });
      const { random, line } = site;
      const hasCrashes = seed % 2 === 0;
      await site.startDevice();
      let subscription: { unsubscribe(): void } | null = null;
      let sent = 0;
      /** The commands that the program had got in the seconds before a power failure. */
      const mayRepeat = new Set<string>();
      let settled = 0;
      for (let step = 0; step < 150; step++) {
        for (let n = 3 * random.next(); n > 1; n--)
          site.send(`s${Math.floor(3 * random.next())}`, `${++sent}`);
        const pause = 10 ** (4 * random.next());
        if (pause > 3000) await run(0).then(() => (settled = site.got.length));
        await run(pause);
        const fault = Math.floor(12 * random.next());
        if (fault === 0) line.reset(random.next() < 0.5);
        else if (fault === 1) line.isOn = !line.isOn || random.next() < 0.5;
        else if (fault < 4) {
          const crashes = fault === 3 && hasCrashes;
          for (const one of crashes ? site.got.slice(settled) : []) mayRepeat.add(one);
          await (crashes ? site.cutPower() : site.stopDevice());
          await site.startDevice();
          subscription = null;
        } else if (fault < 8) subscription ??= site.subscribe();
        else if (fault === 8) {
          subscription?.unsubscribe();
          subscription = null;
        }
      }
      line.isOn = true;
      subscription ??= site.subscribe();
      await site.until("all commands", () => new Set(site.got).size === sent, 30 * MINUTE);
      await run(MINUTE);
      const firsts = [...new Set(site.got)];
      deepEqual(
        site.got.filter((one, i) => site.got.indexOf(one) < i && !mayRepeat.has(one)),
        [],
      );
      for (const subject of ["s0", "s1", "s2"]) {
        const numbers = firsts
          .filter((one) => one.startsWith(subject))
          .map((one) => Number(one.slice(3)));
        deepEqual(
          numbers,
          numbers.toSorted((a, b) => a - b),
        );
      }
      deepEqual([site.queue.msgs, await site.waiting()], [0, 0]);
    },
  );
}
