/** `frond fleet readings` and the chart's data below each kind of hub: their content and their cost. */
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { ReadingRow } from "../../../src/fleet/contract/readings.ts";
import { JetStreamApi } from "../../../src/office/manager/api.ts";
import {
  readingRow,
  readLatest,
  type Sensor,
} from "../../../src/office/manager/readings/latest.ts";
import { type Point, readRecent } from "../../../src/office/manager/readings/recent.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  natsServer210,
  Running,
  skipWithout,
} from "../servers.ts";
import { Office, startHub } from "./office.ts";
import { addReadingsStream, ago, plant, stamped } from "./readings.ts";

const HOUR = 3600;
const MIB = 2 ** 20;

async function rowsOf(o: Office, name: string): Promise<Record<string, ReadingRow>> {
  const { sensors, now } = await readLatest(o.fleet.api, `telemetry.${name}.>`);
  return Object.fromEntries(
    sensors.map((one) => [one.subject.replace(/.*\./, ""), readingRow(one, now())]),
  );
}

async function within<T>(o: Office, calls: number, bytes: number, work: () => Promise<T>) {
  const before = o.nc.stats();
  const result = await work();
  const { outMsgs, inBytes } = o.nc.stats();
  ok(outMsgs - before.outMsgs <= calls, `${outMsgs - before.outMsgs} calls`);
  ok(inBytes - before.inBytes <= bytes, `${inBytes - before.inBytes} bytes`);
  return result;
}

async function forms(o: Office): Promise<void> {
  const [time, other] = [ago(HOUR), ago(9 * HOUR)];
  const cases: [payload: string, text: string, value: unknown, header?: string][] = [
    [stamped(time, "4.20"), "4.20", 4.2],
    [stamped(time, '"ON"'), "ON", "ON"],
    [stamped(time, "9007199254740993"), "9007199254740993", 2 ** 53],
    [`{"time":"${time}","value":false}`, "false", false],
    [`{"at":"${time}","value":[1]}`, "[1]", [1]],
    [`{ "value": 3, "published": "${time}" }`, "3", 3],
    [`{"published":"${time}","time":"${other}"}`, `{"time":"${other}"}`, { time: other }],
    ['{"time":"12:30"}', '{"time":"12:30"}', { time: "12:30" }, time],
    ["\uFEFF7\r\n", "7", 7, time],
    ["\0\u0001", "(binary, 2 B)", null, time],
    ["", "", "", time],
    [stamped(time, "[".repeat(50_000) + "]".repeat(50_000)), "[".repeat(2048), null],
  ];
  for (const [i, [payload, , , header]] of cases.entries())
    await o.publish(`telemetry.forms.${i}`, payload, header ? { "Frond-Time": header } : {});
  deepEqual(
    Object.values(await rowsOf(o, "forms")).map((row) => [
      row.text,
      row.value,
      Date.parse(row.time),
    ]),
    cases.map(([, text, value]) => [text, value, Date.parse(time)]),
  );
}

async function ages(o: Office): Promise<void> {
  const series = (subject: string, count: number, interval: number, age: number) =>
    plant(o, count, (i) => [`a.${subject}`, stamped(ago(age + (count - 1 - i) * interval), i)]);
  await series("dead", 10, 60, HOUR);
  await series("daily", 10, 24 * HOUR, 30 * HOUR);
  await series("once", 1, 0, HOUR);
  await series("gone", 1, 0, 30 * HOUR);
  await series("future", 1, 0, -HOUR);
  await o.publish("telemetry.a.bare", '{"time":"2027-13-45T00:00:00Z"}');
  await o.publish(
    "telemetry.a.marked",
    `{"published":"${ago(1e9)}","time_uncertain":true,"value":1}`,
  );
  const facts = Object.entries(await rowsOf(o, "a")).map(([name, row]) => [
    name,
    [Math.round(row.age / HOUR), row.silent, row.time_uncertain ? "uncertain" : row.time_source],
  ]);
  deepEqual(Object.fromEntries(facts), {
    dead: [1, true, "device"],
    daily: [30, false, "device"],
    once: [1, false, "device"],
    gone: [30, false, "device"],
    future: [0, false, "uncertain"],
    bare: [0, false, "hub"],
    marked: [0, false, "uncertain"],
  });
}

async function limits(o: Office): Promise<void> {
  await plant(o, 3000, (i) => [`many.${i}`, "1"]);
  const many = await within(o, 510, MIB / 4, () => readLatest(o.fleet.api, "telemetry.many.>"));
  deepEqual([many.sensors.length, many.gaps], [500, ["Only 500 of 3,000 subjects were listed"]]);
  for (let i = 0; i < 30; i++) await o.publish(`telemetry.camera.${i}`, "\0".repeat(1e6));
  await plant(o, 2, () => ["camera.voltage", "12"]);
  const patient = new JetStreamApi(o.nc, { timeout: 60_000 });
  const large = await within(o, 25, 28 * MIB, () => readLatest(patient, "telemetry.camera.>"));
  match(large.gaps.join(), /of 31 subjects were read, because their readings exceed 16 MiB/);
  ok(large.sensors.some(({ last }) => last.value === 12));
}

async function chart(o: Office, hasBatches: boolean): Promise<void> {
  const read = async (calls: number, bytes: number, last: number, known?: Point[]) => {
    const [sensor] = (await readLatest(o.fleet.api, "telemetry.b.level")).sensors as [Sensor];
    const points = await within(o, calls, bytes, () => readRecent(o.fleet.api, sensor, known));
    deepEqual(
      points.map(({ numbers }) => numbers.get("value")),
      points.map((_, i) => last + 1 - points.length + i),
    );
    ok(points.length >= (hasBatches ? 1000 : 100), `${points.length} points`);
    return points;
  };
  // A backlog arrives in one burst, and live readings between those of other devices.
  await plant(o, 3000, (i) => ["b.level", `${i}`]);
  await plant(o, 2000, (i) => (i % 40 === 0 ? ["b.level", `${3000 + i / 40}`] : ["other.x", "0"]));
  const first = await read(hasBatches ? 22 : 301, MIB, 3049);
  await read(0, 0, 3049, first);
  await plant(o, 2, (i) => ["b.level", `${3050 + i}`]);
  const second = await read(4, 2000, 3051, first);
  await plant(o, 2500, (i) => ["b.level", `${3052 + i}`]);
  await read(301, MIB, 5551, second);

  // If the stream's messages average 8 MiB, the hub may search only 32 of them.
  const [sensor] = (await readLatest(o.fleet.api, "telemetry.b.level")).sensors as [Sensor];
  const state = { ...sensor.stream.state, bytes: 8 * MIB * sensor.stream.state.messages };
  const near = await readRecent(o.fleet.api, { ...sensor, stream: { ...sensor.stream, state } });
  equal(near[0]?.seq, sensor.last.seq - 32);
}

for (const [kind, allow_direct] of [
  [frondServer, true],
  [natsServer, true],
  [natsServer, false],
  [natsServer210, true],
] as const) {
  const title = `readings at ${kind.name}, ${allow_direct ? "with" : "without"} direct gets`;
  test(title, { skip: skipWithout(kind) }, async (t) => {
    // A cluster's direct gets may come from a replica that lags, so only its leader is exact.
    const size = allow_direct ? 1 : 3;
    const o = await Office.open(t, await startHub(t, kind, size, ["enabled"]));
    await rejects(rowsOf(o, "a"), /no stream stores telemetry\.a\.>/);
    await addReadingsStream(o, { name: "SENSORS", allow_direct, num_replicas: size });
    await t.test("each form of a reading has its value and its publish time", () => forms(o));
    await t.test("a subject is silent when its next reading is overdue", () => ages(o));
    await t.test("a chart has the newest readings without a hole, and reads each once", () =>
      chart(o, allow_direct && kind !== natsServer210),
    );
    await t.test("many subjects and large payloads are cut, with a warning", () => limits(o));
  });
}

test("frond fleet readings escapes values, marks a dead sensor and prints the next step", async (t) => {
  const hub = await startHub(t, frondServer, 1, ["enabled"]);
  const o = await Office.open(t, hub);
  await addReadingsStream(o, { subjects: ["telemetry.*.tank.>"] });
  await addReadingsStream(o, { name: "ALARMS", subjects: ["telemetry.*.alarm"] });
  await plant(o, 9, (i) => ["a.tank.level", stamped(ago(2 * HOUR - 90 * i), 4.25)]);
  await o.publish("telemetry.a.alarm", stamped(ago(0), String.raw`"\u001b[2J\u009b"`));
  const start = (...args: string[]): Running =>
    new Running(
      t,
      [...frondCli.command, "--no-context", "-s", `nats://u0:p@${hub}`, "fleet", ...args],
      directory(),
    );
  const run = async (code: number, ...args: string[]): Promise<string> => {
    const program = start("readings", ...args);
    await program.ended();
    equal(program.child.exitCode, code, program.text);
    return program.text;
  };
  const text = await run(0, "a");
  match(text, /^telemetry\.a\.tank\.level +\S+Z +1 h +Silent, was every 1 min.* 4\.25$/m);
  match(text, /\\x1b\[2J\\x9b\n\n1 of 2 subjects is silent.*frond fleet serve --readings\n$/s);
  const rows = JSON.parse(await run(0, "a", "tank.*", "--json")) as ReadingRow[];
  deepEqual(
    rows.map(({ value, count }) => [value, count]),
    [[4.25, 9]],
  );
  match(await run(0, "b"), /no readings on telemetry\.b\.>.*mosquitto_pub/s);
  match(await run(1, "d"), /has no device d/);
  doesNotMatch(await run(1, "*"), /4\.25/);

  await t.test("serve has no readings without its flag", async () => {
    const serve = start("serve", "--port", "0");
    await serve.said(/metrics/);
    const url = /http:\S+\/ui\//.exec(serve.text)?.[0];
    for (const view of ["readings", "chart"]) {
      const response = await fetch(`${url}api/${view}?name=a`);
      deepEqual([response.status, await response.text()], [404, "page not found\n"]);
    }
  });
});
