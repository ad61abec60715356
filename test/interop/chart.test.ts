/** Follows examples/fleet/README.md from mosquitto_pub through Telegraf to InfluxDB, with an outage of the hub. */
import { deepEqual, equal, ok } from "node:assert/strict";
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

/** Payloads with the fields that they become. The first four give `value` each type. */
const STORED: Readonly<Record<string, object>> = {
  ON: { value_text: "ON" },
  true: { value_bool: true },
  "7.5": { value: 7.5 },
  '{"value_text":1}': { value_text_number: 1 },
  '{"water_leak":false,"energy":{"power":3}}': { water_leak_bool: false, energy_power: 3 },
  '{"time":"12:30","celsius":17}': { sensor_time_text: "12:30", celsius: 17 },
  '{"time":1700000000,"celsius":18}': { sensor_time: 1_700_000_000, celsius: 18 },
  'two\n"lines"\\': { value_text: 'two\n"lines"\\' },
};
const EMPTY = ["", "null", "{}", "[]"];
const LOGGED = ["\u0001\u0002", '{"published":"today","n":1}'];

async function storesEachType({ office, device }: Production): Promise<void> {
  const sensor = device.local("mosquitto_pub -h localhost -p 8883 --cafile local.pem -q 1");
  for (const payload of [...EMPTY, ...LOGGED, ...Object.keys(STORED)])
    device.shell(`${sensor} -t telemetry/pump-1/mixed -m '${payload}'`);
  const query = `curl -sG http://127.0.0.1:8086/query -d db=fleet --data-urlencode 'q=SELECT * FROM readings WHERE subject =~ /mixed/ GROUP BY subject'`;
  let text = "";
  const { columns, values } = await until(
    () => `a point of each type in:\n${text}`,
    () => {
      ({ text } = office.shell(office.local(query)));
      type Table = { columns: string[]; values: unknown[][] };
      const table = (JSON.parse(text) as { results: { series?: Table[] }[] }).results[0]
        ?.series?.[0];
      return table?.values.length === Object.keys(STORED).length && table;
    },
  );
  const fieldsOf = (row: unknown[]): object =>
    Object.fromEntries(
      columns.flatMap((name, i) => (i === 0 || row[i] === null ? [] : [[name, row[i]]])),
    );
  deepEqual(values.map(fieldsOf), Object.values(STORED));
  equal(Number.parseInt(office.attempt("telegraf.log").text), LOGGED.length);
}

/** InfluxDB checks its limit once for each write. */
async function takesManySubjects(office: Machine): Promise<void> {
  const length = 10_000;
  for (let from = 0; from <= 100_000; from += length) {
    const body = Array.from({ length }, (_, i) => `many,subject=${from + i} value=1`).join("\n");
    const url = office.local("http://127.0.0.1:8086/write?db=fleet");
    const response = await fetch(url, { method: "POST", body });
    deepEqual([response.status, await response.text()], [204, ""]);
  }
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
    office.run("user add telegraf pumps");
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
    await t.test("each type has its own field, and the log counts what is skipped", () =>
      storesEachType(fleet),
    );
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
    await t.test("the database takes the 100,001st subject", () => takesManySubjects(office));
  },
);
