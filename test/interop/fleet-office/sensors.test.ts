/** Silent sensors, CSV and the ranges of a chart, below each kind of hub. */
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { test, type TestContext } from "node:test";
import { ApiError, CODES, JetStreamApi } from "../../../src/office/manager/api.ts";
import { type CsvQuery, writeCsv } from "../../../src/office/manager/readings/csv.ts";
import { readLatest, type Sensor } from "../../../src/office/manager/readings/latest.ts";
import { readRange } from "../../../src/office/manager/readings/range.ts";
import { SilenceCheck } from "../../../src/office/manager/readings/silence.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  natsServer210,
  Running,
  skipWithout,
  until,
} from "../servers.ts";
import { Office, startHub } from "./office.ts";
import { addReadingsStream, ago, plant, stamped } from "./readings.ts";

const [HOUR, DAY] = [3600, 86_400];

async function csv(o: Office, query: CsvQuery): Promise<string> {
  let all = "";
  await writeCsv(o.fleet.api, query, (text) => Promise.resolve(void (all += text)));
  return all.slice(all.indexOf("\n") + 1);
}

async function silence(o: Office, hasBatches: boolean): Promise<void> {
  const series = (subject: string, interval: number, age: number) =>
    plant(o, 9, (i) => [subject, stamped(ago(age + (8 - i) * interval), i)]);
  await plant(o, 2400, (i) => [
    `a.homeassistant.sensor.${i % 600}.config`,
    stamped(ago(3 * DAY - i), 0),
  ]);
  await series("a.boiler.live", HOUR, 0);
  await series("a.boiler.dead", 10, 2 * HOUR);
  await series("b.daily", DAY, 2 * HOUR);
  await plant(o, 1, () => ["b.door", stamped(ago(0), 1)]);
  const run = async (check: SilenceCheck, calls: number) => {
    const before = o.nc.stats().outMsgs;
    const found = await check.run(["a", "b", "c"]);
    ok(o.nc.stats().outMsgs - before <= calls);
    return ["a", "b", "c"].map((name) => {
      const { last_reading_age: age = null, silent_subjects } = found.get(name) ?? {};
      return [age && Math.floor(age / HOUR), silent_subjects];
    });
  };
  const check = new SilenceCheck(o.fleet.api, 1000 * HOUR);
  for (const calls of [hasBatches ? 14 : 22, 11])
    deepEqual(await run(check, calls), [
      [0, ["boiler.dead"]],
      [0, []],
      [null, []],
    ]);
  deepEqual((await run(new SilenceCheck(o.fleet.api, 3000 * HOUR), 11))[0], [0, []]);
}

async function aroundTheClock(o: Office): Promise<void> {
  // Two timers share a subject, for five days.
  const age = (i: number): number => 7 * DAY - 2 * HOUR * (i >> 1) - 1200 * (i % 2);
  await plant(o, 120, (i) => ["d.freezer", stamped(ago(age(i)), i)]);
  await plant(o, 120, (i) => [i % 24 < 18 ? "d.day" : "d.night", stamped(ago(age(i)), i)]);
  deepEqual((await new SilenceCheck(o.fleet.api).run(["d"])).get("d")?.silent_subjects, [
    "freezer",
  ]);
}

async function periods(o: Office): Promise<void> {
  // Five days arrive as a backlog, and two between the readings of another device.
  const reading = (i: number) => ["long.level", stamped(ago((7000 - i) * 86.4), i)] as const;
  await plant(o, 5000, reading);
  await plant(o, 8000, (i) => (i % 4 === 0 ? reading(5000 + i / 4) : ["other.x", "0"]));
  const filter = "telemetry.long.level";
  const rows = (await csv(o, { filter })).trim().split("\n");
  deepEqual(
    rows.map((row) => Number(row.split(",")[4])),
    [...Array(7000).keys()],
  );
  const [since, end] = [10, 6000].map((i) => new Date(rows[i]?.split(",")[0] ?? ""));
  equal(await csv(o, { filter, since, until: end }), `${rows.slice(10, 6000).join("\n")}\n`);
  equal(await csv(o, { filter, since: new Date(Date.now() + 1e9) }), "");

  const before = o.nc.stats();
  await rejects(
    writeCsv(o.fleet.api, { filter }, () => Promise.reject(new Error("disk full"))),
    /disk full/,
  );
  ok(o.nc.stats().inMsgs - before.inMsgs < 2100, "it reads one batch ahead");

  const [sensor] = (await readLatest(o.fleet.api, filter)).sensors as [Sensor];
  const { points, isSampled } = await readRange(o.fleet.api, sensor, Date.now() - 6000 * DAY);
  ok(isSampled && o.nc.stats().outMsgs - before.outMsgs < 640);
  const values = points.map(({ numbers }) => numbers.get("value") ?? 0).sort((a, b) => a - b);
  ok(
    values.every((value, i) => value >= 1000 && value - (values[i - 1] ?? 1000) < 40),
    values.join(),
  );
  equal(values.at(-1), 6999);
  const [daily] = (await readLatest(o.fleet.api, "telemetry.b.daily")).sensors as [Sensor];
  const few = await readRange(o.fleet.api, daily, Date.now() - 2000 * DAY);
  deepEqual([few.points.length, few.isSampled], [2, false]);
}

async function withoutConsumer(t: TestContext, o: Office): Promise<void> {
  const api = new JetStreamApi(o.nc, { timeout: 600_000 });
  const call = api.call.bind(api);
  t.mock.method(api, "call", (...args: Parameters<typeof call>) =>
    args[0].startsWith("CONSUMER.")
      ? Promise.reject(new ApiError(CODES.denied, "denied"))
      : call(...args),
  );
  await plant(o, 2000, () => ["wide.x", "x".repeat(4000)]);
  const before = o.nc.stats().outMsgs;
  equal(await writeCsv(api, { filter: "telemetry.wide.>" }, () => Promise.resolve()), 2000);
  ok(o.nc.stats().outMsgs - before <= 10, "batches of the first size would need over 30 calls");
}

async function commands(t: TestContext, o: Office, hub: string): Promise<void> {
  const start = (args: string): Running =>
    new Running(
      t,
      [
        ...frondCli.command,
        ...`--no-context --timeout 60s -s nats://u0:p@${hub} fleet ${args}`.split(" "),
      ],
      directory(),
    );
  const run = async (code: number, args: string): Promise<string> => {
    const program = start(args);
    await program.ended();
    equal(program.child.exitCode, code, program.text);
    return program.text;
  };
  o.nc.subscribe("fleet.deliver.a");
  match(await run(1, "ls a --silent 1h"), /Online\. It has 1 silent sensor: boiler\.dead/);
  match(await run(0, "ls a --silent 1h --ignore boiler/dead"), /No device matches/);
  await plant(o, 1, () => ["c.test", stamped(ago(2 * DAY), 1)]);
  match(await run(0, "ls c --silent 1h --ignore telemetry.c.>"), /No device matches/);
  match(await run(1, "ls c --silent 1h --json"), /"last_reading_age": \d/);
  match(await run(1, "ls c --silent 1h --ignore boiler.>"), /^c /m);
  match(await run(1, "ls --ignore x"), /--ignore needs --silent/);
  match(await run(0, "ls b --silent 1h"), /No device matches/);
  const table = await run(0, "readings a");
  match(table, /boiler\.dead.*\n.*boiler\.live[^]*1 of 2 subjects is silent/);
  doesNotMatch(table, /\.config/);
  match(
    await run(0, "readings * +/dead --since 1d --until 2099-01-01 --csv"),
    /^time,.*\n(.*,a,boiler\.dead,.*\n){9}$/,
  );
  await o.publish("telemetry.a.boiler/live", "slash");
  match(await run(0, "readings a boiler/live"), / slash\n/);
  match(await run(1, "readings a --since 2027-02-30 --csv"), /expected an age/);
  match(await run(0, "request b lamp/set ON --no-answer --no-wait"), /use the subject lamp\.set/);

  const serve = start("serve --readings --port 0 --allow-host fleet.example.com");
  await serve.said(/metrics/);
  const url = /http:[^ ]+(?=\/ui)/.exec(serve.text)?.[0] ?? "";
  const page = async (path: string): Promise<string> => (await fetch(url + path)).text();
  await until("the metrics", async () =>
    /last_reading_age_seconds\{name="a"\}[^]*silent_sensors\{name="a"\} 1\n/.test(
      await page("/metrics"),
    ),
  );
  match(await page("/ui/api/device?name=a"), /"level":"warning"/);
  match(await page("/ui/api/readings.csv?name=b&range=day"), /^time,.*\n.*daily.*\n.*door.*\n$/);
  const download = await fetch(`${url}/ui/api/readings.csv?name=b`);
  match(Buffer.from(await download.arrayBuffer()).toString(), /^\uFEFFtime,[^\uFEFF]*$/);
  const ignoring = start("serve --readings --port 0 --ignore *dead");
  await ignoring.said(/metrics/);
  const other = /http:[^ ]+(?=\/ui)/.exec(ignoring.text)?.[0] ?? "";
  await until("the metrics without the ignored sensor", async () =>
    (await (await fetch(`${other}/metrics`)).text()).includes('silent_sensors{name="a"} 0\n'),
  );
  match(await (await fetch(`${other}/ui/api/readings?name=a`)).text(), /"silent":0/);
  for (const [host, status] of [
    ["Fleet.example.com:443", 200],
    ["other.example.com", 403],
  ] as const) {
    const [response] = (await once(get(`${url}/ui/`, { headers: { host } }), "response")) as [
      IncomingMessage,
    ];
    equal(response.resume().statusCode, status);
  }
}

for (const kind of [frondServer, natsServer, natsServer210])
  test(`sensors at ${kind.name}`, { skip: skipWithout(kind) }, async (t) => {
    const hub = await startHub(t, kind, 1, ["enabled"]);
    const o = await Office.open(t, hub);
    await addReadingsStream(o);
    await t.test("discovery topics neither hide a dead sensor nor cost a read", () =>
      silence(o, kind !== natsServer210),
    );
    await t.test("a subject without a rhythm is a sensor if it never rested", () =>
      aroundTheClock(o),
    );
    await t.test("CSV and charts select by publish time, within their limits", () => periods(o));
    if (kind !== natsServer210)
      await t.test("CSV needs few batches if the login may create no consumer", (sub) =>
        withoutConsumer(sub, o),
      );
    if (kind === frondServer)
      await t.test("the commands and pages show them", () => commands(t, o, hub));
  });
