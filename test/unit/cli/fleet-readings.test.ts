/** The rules for a fleet's readings: which subject is a silent sensor, what a number is, and how CSV escapes text. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { ignoring } from "../../../src/cli/frond/commands/fleet/readings/ignore.ts";
import { silentFirst } from "../../../src/cli/frond/commands/fleet/readings/notes.ts";
import { JetStreamApi } from "../../../src/office/manager/api.ts";
import { Downloads } from "../../../src/cli/frond/commands/fleet/readings/export.ts";
import { writeCsv } from "../../../src/office/manager/readings/csv.ts";
import { readingRow, readLatest } from "../../../src/office/manager/readings/latest.ts";
import { judgeSilence } from "../../../src/office/manager/readings/rhythm.ts";
import { SilenceCheck } from "../../../src/office/manager/readings/silence.ts";
import { silenceBudgets } from "../../../src/office/manager/readings/subject-reader.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../server/peers.ts";

const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];
const TIME = "2020-01-02T03:04:05.000Z";

async function hub(t: TestContext) {
  const { server } = await start(t, { jetstream: true, storeDir: directory(), debug: false });
  const nc = await server.connect();
  const api = new JetStreamApi(nc, { timeout: 60_000 });
  const config = { name: "READINGS", subjects: ["telemetry.>"], storage: "memory" };
  await api.call("STREAM.CREATE.READINGS", { ...config, allow_direct: true });
  const publish = (subject: string, payload: string) =>
    nc.request(`telemetry.${subject}`, payload, { timeout: 60_000 });
  /** Each subject has the ages of its readings, in seconds. */
  const plant = async (histories: Record<string, number[]>): Promise<void> => {
    const now = Date.now();
    const all = Object.entries(histories).flatMap(([subject, ages]) =>
      ages.map((age) => ({ subject, published: new Date(now - 1000 * age) })),
    );
    for (const { subject, published } of all.toSorted((a, b) => +a.published - +b.published))
      nc.publish(`telemetry.${subject}`, JSON.stringify({ published, value: 1 }));
    await publish("planted.all", "");
  };
  const csv = async (filter: string): Promise<string> => {
    let all = "";
    await writeCsv(api, { filter }, (text) => Promise.resolve(void (all += text)));
    return all.slice(all.indexOf("\n") + 1);
  };
  return { nc, api, publish, plant, csv };
}

/** The ages of `count` readings, of which the last has the age `end`. */
const every = (interval: number, count: number, end: number): number[] =>
  Array.from({ length: count }, (_, i) => end + i * interval);

/** Evenly spread between 0 and 1, and the same in each run. */
const noise = (i: number): number => (i * 0.618_034) % 1;

function randomly(interval: number, count: number, end: number): number[] {
  let age = end;
  return Array.from({ length: count }, (_, i) => (age -= interval * Math.log(1 - noise(i))));
}

/** A sensor that reports each change, and otherwise once an hour. */
function withHeartbeat(changeInterval: number, count: number, end: number): number[] {
  let age = end;
  return Array.from(
    { length: count },
    (_, i) => (age += Math.min(HOUR + 20 * noise(i), -changeInterval * Math.log(1 - noise(i * i)))),
  );
}

test("only a subject with a rhythm is silent, and the most recently silent comes first", async (t) => {
  const { nc, api, plant } = await hub(t);
  const dead = {
    "a.shortest": every(10, 9, 2 * HOUR),
    "a.jitter": every(600, 60, 3 * HOUR).map((age, i) => age + 200 * noise(i)),
    "a.lossy": every(600, 60, 4 * HOUR).filter((_, i) => i % 7 !== 3),
    "a.outage": [...every(600, 20, 5 * HOUR), ...every(600, 40, DAY)],
    "a.triple": every(600, 30, 6 * HOUR).flatMap((age) => [age, age + 0.2, age + 0.4]),
    "a.tried": [...every(600, 40, 7 * HOUR), ...randomly(120, 20, DAY)],
    "a.fading": [...randomly(1200, 10, 8 * HOUR), ...every(600, 60, 13 * HOUR)],
    "a.heartbeat": withHeartbeat(HOUR, 60, 10 * HOUR),
    "a.door": [...every(HOUR, 40, 11 * HOUR), ...randomly(HOUR, 40, 12 * HOUR)],
    "a.meter": every(DAY, 9, 6 * DAY),
  };
  await plant({
    ...dead,
    "a.live": every(300, 30, 100),
    "a.daily": every(DAY, 10, 3 * DAY),
    "a.resting": withHeartbeat(HOUR, 60, 4 * HOUR),
    "a.dimmer": every(HOUR, 3, DAY).flatMap((age) => every(20, 8, age)),
    "a.lamp": [0, 4, 60, 1200].map((age) => 2 * DAY + age),
    "a.restarts": every(30, 8, DAY),
    "a.fade": every(1, 30, DAY),
    "a.motion": randomly(120, 100, 9 * HOUR),
    "a.shutter": every(DAY, 4, 20 * HOUR).flatMap((age) => every(1, 30, age)),
    "a.timer": every(DAY, 10, 5 * DAY).flatMap((age) => [age, age + 5 * HOUR]),
  });
  const { sensors, now } = await readLatest(api, "telemetry.a.>");
  const rows = sensors.map((one) => readingRow(one, now())).toSorted(silentFirst);
  deepEqual(
    rows.filter((row) => row.silent).map((row) => row.subject),
    Object.keys(dead).map((subject) => `telemetry.${subject}`),
  );
  equal(rows.find((row) => row.subject.endsWith("outage"))?.interval, 600);

  const check = new SilenceCheck(api, 1000 * HOUR);
  const summary = (await check.run(["a"])).get("a");
  deepEqual(
    [summary?.silent_sensors, summary?.silent_subjects, summary?.unchecked_subjects],
    [10, ["shortest", "jitter", "lossy"], 0],
  );
  const before = nc.stats().outMsgs;
  equal((await check.run(["a"])).get("a")?.silent_sensors, 10);
  ok(nc.stats().outMsgs - before < 25, "the next run reads no history");
});

/** Irregular readings for some days. `isOff` takes the time before the last one. */
const changes = (
  interval: number,
  days: number,
  end: number,
  isOff: (time: number) => boolean = () => false,
): number[] => randomly(interval, (days * DAY) / interval, end).filter((age) => !isOff(age - end));
const atNight = (time: number): boolean => time % DAY > 17 * HOUR;
const atWeekend = (time: number): boolean => time % (7 * DAY) > 5 * DAY;

test("a subject that sent around the clock is silent after a day, unlike one that rests", async (t) => {
  const { api, plant } = await hub(t);
  const dead = {
    "a.busy": changes(30, 4.5, 25 * HOUR),
    "a.freezer": changes(900, 7, 25 * HOUR),
    "a.moved": changes(1200, 20, 2 * DAY, (time) => time > 8 * DAY && atNight(time)),
    "a.outages": changes(1200, 7, 2 * DAY, (time) => time < 2.1 * DAY && time % DAY > 0.7 * DAY),
    "a.timers": every(1800, 220, 2 * DAY).flatMap((age) => [age, age + 300]),
  };
  await plant({
    ...dead,
    "a.recent": changes(1200, 5, 23 * HOUR),
    "a.new": changes(1200, 1.5, 5 * DAY),
    "a.fault": changes(600, 3.5, 9 * DAY),
    "a.generator": changes(600, 16, 6 * DAY, (time) => time > 2.2 * DAY && time % (7 * DAY) > HOUR),
    "a.door": changes(HOUR, 14, 14 * DAY, atNight),
    "a.hall": changes(30, 2.5, 14 * DAY, atNight),
    "a.bedroom": [...changes(1200, 7, 9 * DAY, atNight), ...every(DAY, 7, 9.85 * DAY)],
    "a.party": changes(1200, 7, 9 * DAY, (time) => time > 2 * DAY && atNight(time)),
    "a.shifts": changes(1200, 12, 2 * DAY, atWeekend),
  });
  const { sensors, now, gaps } = await readLatest(api, "telemetry.a.>");
  const silent = sensors.filter((one) => readingRow(one, now()).silent);
  deepEqual(
    [silent.map(({ subject }) => subject.slice("telemetry.".length)).toSorted(), gaps],
    [Object.keys(dead), []],
  );

  const recent = sensors.find(({ subject }) => subject.endsWith("recent"));
  ok(recent);
  const due = recent.last.time + 1000 * DAY;
  deepEqual(await judgeSilence(silenceBudgets(api), recent, now()), { until: due });
  ok((await judgeSilence(silenceBudgets(api), recent, due + 1))?.interval);
  const spent = { ...silenceBudgets(api), histories: silenceBudgets(api, 0).histories };
  equal(await judgeSilence(spent, recent, due + 1), null, "it counts as unchecked");
});

test("a quiet subject costs a few round trips in a stream of any size, and no costly count", async (t) => {
  const { nc, api, plant } = await hub(t);
  await plant({
    "a.door": randomly(120, 40, DAY),
    "a.motion": randomly(120, 140, DAY),
    "a.holiday": changes(1200, 20, 5 * DAY, atNight),
    "a.dead": every(600, 140, DAY),
    "a.tried.dead": [...every(600, 200, DAY), ...randomly(600, 70, 3 * DAY)],
  });
  const { sensors, now } = await readLatest(api, "telemetry.a.>");
  const requests: { seq: number; batch?: number }[] = [];
  nc.subscribe("$JS.API.DIRECT.GET.READINGS", { callback: (_, m) => void requests.push(m.json()) });
  const countsFromMiddle = () => requests.some(({ seq, batch }) => seq > 1 && batch !== undefined);
  for (const sensor of sensors) {
    const judge = async (bytes: number, ofHub = {}, count = sensor.count): Promise<number> => {
      const state = { ...sensor.stream.state, bytes, messages: bytes / 128 };
      const listed = { ...sensor, count, stream: { ...sensor.stream, state } };
      requests.length = 0;
      const verdict = await judgeSilence({ ...silenceBudgets(api), ...ofHub }, listed, now());
      await nc.flush();
      equal(verdict?.interval, sensor.subject.endsWith("dead") ? 600_000 : undefined);
      return requests.length;
    };
    const limit = sensor.subject.endsWith("holiday") ? 5 : 3;
    ok((await judge(2 ** 20)) <= limit, sensor.subject);
    ok((await judge(2 ** 34)) <= limit, sensor.subject);
    ok((await judge(2 ** 34, { isFrondHub: false })) <= limit && !countsFromMiddle());
    if (!sensor.subject.endsWith("dead")) continue;
    ok((await judge(2 ** 34, {}, 5000)) <= limit);
    await judge(2 ** 34, {}, 100_000);
    ok(!countsFromMiddle());
  }
});

test("--ignore takes subjects and topics, for all devices or for one", async (t) => {
  const { api, plant } = await hub(t);
  const [dead, live] = [every(MINUTE, 9, DAY), [0]];
  await plant({ "a.z.freezer": dead, "a.live": live, "b.z.freezer": dead, "b.live": live });
  await plant({ "only.z.freezer": dead });
  const silent = async (...patterns: string[]): Promise<string> => {
    const check = new SilenceCheck(api, undefined, await ignoring(patterns));
    return [...(await check.run(["a", "b", "only", "spare"]))]
      .filter(([, one]) => one.silent_sensors > 0 || one.last_reading_age === null)
      .map(([name]) => name)
      .toSorted()
      .join();
  };
  for (const pattern of ["z.freezer", "z.*", "z.>", "z/freezer", "z/#", "+/freezer", "*freez*"])
    equal(await silent(pattern), "spare", pattern);
  for (const pattern of ["z", "freezer", "z.freezer.>", "z.(", "z.freeze?"])
    equal(await silent(pattern), "a,b,only,spare", pattern);
  equal(await silent("telemetry.a.z.freezer", "telemetry.spare.>"), "b,only");
});

test("charts and CSV agree on what a number is", async (t) => {
  const { api, publish, csv } = await hub(t);
  const cases: [text: string, cell: string, number?: number][] = [
    ["21.50", "21.50", 21.5],
    ["-3,5", '"-3,5"', -3.5],
    ["3,5", '"3,5"', 3.5],
    ["-.5", "-.5", -0.5],
    ["+4.", "+4.", 4],
    ["-1,5E-2", '"-1,5E-2"', -0.015],
    [" -07\r\n", "-07", -7],
    ["", ""],
    ["0x10", "0x10"],
    ["-", "'-"],
    ["-Infinity", "'-Infinity"],
    ["-2+3", "'-2+3"],
    ["-3 °C", "'-3 °C"],
    ["-1,2,3", `"'-1,2,3"`],
    ["-1,=A1", `"'-1,=A1"`],
  ];
  for (const [i, [text, cell, number]] of cases.entries())
    for (const payload of [text, JSON.stringify({ value: text })]) {
      const subject = `a.${i}.${payload.length}`;
      await publish(subject, payload);
      const [sensor] = (await readLatest(api, `telemetry.${subject}`)).sensors;
      equal(sensor?.last.numbers.get("value"), number, payload);
      equal(/,value,(.*),hub\n/s.exec(await csv(`telemetry.${subject}`))?.[1], cell, payload);
    }
  await publish("b.x", '{"id":"0012","temperature":4}');
  const [sensor] = (await readLatest(api, "telemetry.b.x")).sensors;
  deepEqual([...(sensor?.last.numbers.keys() ?? [])], ["temperature", "id"]);
});

test("CSV has each value once, and no formula", async (t) => {
  const { publish, csv } = await hub(t);
  const cases: [json: string, ...rows: string[]][] = [
    ["-4.20", "value,-4.20"],
    [
      '{"a":[9007199254740993,true],"b":null}',
      "value.a.0,9007199254740993",
      "value.a.1,true",
      "value.b,",
    ],
    ['"=1+1","@x":"-2+3"', "value,'=1+1", "'@x,'-2+3"],
    ['" +a"', "value,' +a"],
    [String.raw`"\t1+1"`, `value,"'\t1+1"`],
    [String.raw`"a;=b;-1,5\n\"c\",\u001b"`, `value,"a;'=b;-1,5\n""c"",\\x1b"`],
    [`"${"x".repeat(5000)}"`, `value,${"x".repeat(5000)}`],
  ];
  for (const [json] of [...cases, ...cases])
    await publish("cells.=a", `{"published":"${TIME.replace("Z", "000Z")}","value":${json}}`);
  equal(
    await csv("telemetry.cells.>"),
    cases.flatMap(([, ...rows]) => rows.map((row) => `${TIME},cells,'=a,${row},device\n`)).join(""),
  );
  for (const payload of ["ON", "ON", "\0", "[".repeat(50_000) + "]".repeat(50_000)])
    await publish("bare.x", payload);
  match(await csv("telemetry.bare.>"), /^(.*value,ON,hub\n){2}.*base64,AA==,hub\n.*\]\],hub\n$/);
});

test("an export warns only if the stream has removed the beginning of its period", async (t) => {
  const { api, publish } = await hub(t);
  const warnings = async (since?: Date | number): Promise<string[]> => {
    const all: string[] = [];
    const query = { filter: "telemetry.a.>", since, warn: (text: string) => void all.push(text) };
    await writeCsv(api, query, () => Promise.resolve());
    return all;
  };
  for (const value of ["1", "2"]) await publish("a.tank", value);
  deepEqual(await warnings(1000 * DAY), []);
  await api.call("STREAM.PURGE.READINGS", { keep: 1 });
  const first = new Date((await api.existingStream("READINGS")).state.first_ts ?? "");
  match(
    (await warnings(1000 * DAY)).join(),
    new RegExp(`The record begins at ${first.toISOString()}`),
  );
  deepEqual([await warnings(first), await warnings()], [[], []]);
});

test("the name of a page's download says if its beginning is missing", async (t) => {
  const { api, publish } = await hub(t);
  const query = new URLSearchParams({ name: "a", range: "day" });
  const server = createServer((_, response) => void new Downloads(api).send(query, response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const fileName = async (): Promise<string | undefined> => {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    await response.text();
    return response.headers.get("Content-Disposition")?.split('"')[1];
  };
  for (const value of ["1", "2"]) await publish("a.tank", value);
  equal(await fileName(), "a-day.csv");
  await api.call("STREAM.PURGE.READINGS", { keep: 1 });
  equal(await fileName(), "a-day-beginning-missing.csv");
});
