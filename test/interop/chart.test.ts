/** Follows examples/fleet/README.md from mosquitto_pub through Telegraf to InfluxDB, with an outage of the hub. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Machine, Production } from "./fleet-example.ts";
import { natsCli, natsServer, reference, type Running, skipWithout, until } from "./servers.ts";

const [telegraf, influxd] = [reference("telegraf"), reference("influxd")];
/** Frond's time of a publish may differ by this much from the test's. */
const TOLERANCE = 250;

interface Series {
  readonly tags: { readonly subject: string };
  readonly values: readonly (readonly [time: string, value: number])[];
}

/** Runs the page's query until it returns so many points, and sorts them by time. */
function points(office: Machine, count: number) {
  let text = "";
  return until(
    () => `${count} points in:\n${text}`,
    () => {
      ({ text } = office.attempt("SELECT"));
      const { results } = JSON.parse(text) as { results: { series?: Series[] }[] };
      const all = (results[0]?.series ?? []).flatMap(({ tags, values }) =>
        values.map(([time, value]) => ({ subject: tags.subject, time: Date.parse(time), value })),
      );
      return all.length >= count && all.sort((a, b) => a.time - b.time);
    },
  );
}

async function stop(...programs: readonly Running[]): Promise<void> {
  for (const { child } of programs) child.kill("SIGINT");
  await Promise.all(programs.map((program) => program.ended()));
}

test(
  "the database has each reading once, at the time of its publish",
  { skip: skipWithout(natsServer, natsCli, telegraf, influxd) },
  async (t) => {
    const fleet = await Production.create(t);
    const { office, device } = fleet;
    const members = await fleet.startHub();
    office.run("fleet init");
    office.run("consumer add");
    for (const file of ["influxdb.toml", "telegraf.toml"]) office.install(file);
    await office.start(t, "influxd -config", influxd).said(/Listening for signals/);
    const firstTelegraf = office.start(t, "telegraf --config", telegraf);
    const firstRun = fleet.startDevice();
    await firstRun.said(/Connected leafnode/);

    const published: { from: number; to: number }[] = [];
    const publish = (): void => {
      const from = Date.now();
      device.run("mosquitto_pub");
      published.push({ from, to: Date.now() });
    };
    publish();
    await points(office, 2);

    await stop(firstTelegraf);
    await stop(...members);
    for (let n = 0; n < 4; n++) {
      publish();
      await sleep(2000);
    }
    firstRun.child.kill("SIGKILL");
    await firstRun.ended();
    fleet.startDevice();
    const restarted = await fleet.startHub();
    await until("the consumer's leader", () =>
      restarted.some(({ text }) => /new consumer leader.*telegraf/.test(text)),
    );
    office.start(t, "telegraf --config", telegraf);

    const stored = await points(office, 2 * published.length);
    for (const [name, wanted] of Object.entries({ level: 4.3, alarm: 1 })) {
      const own = stored.filter(({ subject }) => subject === `telemetry.pump-1.${name}`);
      deepEqual(
        own.map(({ value }) => value),
        published.map(() => wanted),
      );
      for (const [i, { from, to }] of published.entries()) {
        const time = own[i]?.time ?? 0;
        ok(
          time > from - TOLERANCE && time < to + TOLERANCE,
          `${name} ${i}: ${time - from} ms late`,
        );
      }
    }
    await until("Telegraf's acknowledgements", () =>
      /Outstanding Acks: 0 /.test(office.attempt("consumer info").text),
    );
    // A device that connects before the stream has a leader reports its waiting readings for a moment.
    let list = "";
    await until(
      () => `a list without problems:\n${list}`,
      () => {
        const { text, stderr } = office.shell("frond --context office fleet --json");
        list = text;
        // The hub's problems go to standard error.
        if (stderr !== "") return false;
        return (JSON.parse(list) as { problems: unknown[] }[]).every(
          ({ problems }) => problems.length === 0,
        );
      },
    );
  },
);
