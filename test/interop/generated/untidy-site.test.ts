/** A healthy site with lamps, a spare device, a forwarded port and a sourced stream passes every check. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { reservePorts } from "../../support/ports.ts";
import { type Running, until } from "../servers.ts";
import { blockOf } from "./manual.ts";
import { reload, Site, stop } from "./site.ts";

const FLEET = "frond --context acme fleet";
const TWO_DAYS = 2 * 86_400;
const SOURCING =
  "--sub-allow '$JS.device.API.CONSUMER.>' '$JS.FC.>' --pub-allow '$JSC.R.>' '$JS.S.>'";

/** The router has a process of its own, because this one blocks during each command. */
async function hubBehindRouter(site: Site, inner: number): Promise<Running> {
  const { leafPort } = site.ports;
  site.write(
    "router.cjs",
    `const net = require("node:net");
    net.createServer((near) => require("node:stream").pipeline(near, net.connect(${inner}), near, () => {}))
      .listen(${leafPort}, () => console.log("forwarding"));`,
  );
  await site.background(`'${process.execPath}' router.cjs`).said(/forwarding/);
  site.edit("acme/hub.conf", `port: ${leafPort}`, `port: ${inner}`);
  site.run(`frond auth account keys add acme sourced --fleet ${SOURCING}; frond fleet create acme`);
  return site.startHub();
}

/** The hub sources the stream `LOG` of pump-1. */
async function startPump(site: Site): Promise<void> {
  site.install("pump-1");
  site.run(`frond auth user rm -f pump-1 acme
    frond auth user add pump-1 acme --key sourced --credential wider.creds
    mv wider.creds pump-1/config/device.creds`);
  await site.start("pump-1");
  const nc = await connect({ port: site.ports.devicePort });
  const options = { timeout: 60_000 };
  await nc.request("$JS.API.STREAM.CREATE.LOG", '{"name":"LOG","subjects":["log"]}', options);
  for (const line of ["a", "b", "c"]) await nc.request("log", line, options);
  await nc.close();
  await site.lists("pump-1", { state: "online" });
  const sources = [{ name: "LOG", external: { api: "$JS.device.API" } }];
  await site.api("STREAM.CREATE.LOGS", { name: "LOGS", sources });
}

/** Somebody has tried the spare device with one message, two days ago. */
async function startSpare(site: Site, ports: readonly number[]): Promise<Running> {
  site.install("spare");
  const { devicePort, deviceMqttPort, deviceMonitorPort } = site.ports;
  for (const [i, port] of [devicePort, deviceMqttPort, deviceMonitorPort].entries())
    site.edit("spare/server.conf", `:${port}`, `:${ports[i]}`);
  const spare = await site.start("spare");
  const nc = await connect({ port: ports[0] ?? 0 });
  nc.publish("test", reading(TWO_DAYS));
  await nc.drain();
  return spare;
}

const reading = (age: number): string =>
  JSON.stringify({ published: new Date(Date.now() - 1000 * age), value: 1 });

/** Each lamp was set up two days ago, and has reported every ten minutes since. Resolves with the number of readings. */
async function storeLamps(site: Site): Promise<number> {
  const before = (seconds: readonly number[]): number[] => seconds.map((one) => TWO_DAYS - one);
  const history = ["hall", "yard"].flatMap((lamp): [string, number[]][] => [
    [`tele.${lamp}.LWT`, before([0, 95, 610])],
    [`stat.${lamp}.POWER`, before([700, 704, 760, 1900])],
    [`tele.${lamp}.STATE`, before(Array.from({ length: 289 }, (_, i) => 600 * i))],
  ]);
  const nc = await site.connect();
  const stored = await Promise.all(
    history.flatMap(([subject, ages]) =>
      ages.map((age) =>
        nc.request(`telemetry.pump-1.${subject}`, reading(age), { timeout: 60_000 }),
      ),
    ),
  );
  await nc.close();
  return stored.length;
}

const cronJobs = (word: string): string[] =>
  [...blockOf("fleets/fleet-recipes", word).matchAll(/^(?:[\d*]\S* ){5}(.*)/gm)].map(
    ([, job = ""]) => job,
  );

test("a healthy, untidy site", async (t) => {
  const site = await Site.create(t);
  const [inner = 0, ...sparePorts] = await reservePorts(4);
  const hub = await hubBehindRouter(site, inner);
  site.run("frond fleet issue acme pump-1 spare");
  await startPump(site);
  const spare = await startSpare(site, sparePorts);
  const readings = 1 + (await storeLamps(site));
  await site.stored(readings);
  await site.lists("spare", { state: "online" });

  await t.test("has its sourced stream at the hub", () =>
    until("the log", async () => (await site.api("STREAM.INFO.LOGS")).state.messages === 3).then(
      () => {},
    ),
  );

  await t.test("is renewed, with one warning about the forwarded port", async () => {
    match(site.run("frond fleet create acme >/dev/null"), /^.*Unless you forward that port.*\n$/);
    equal(site.run("frond fleet install acme/hubs/localhost.tar --dir hub >/dev/null"), "");
    await reload(hub);
  });

  await t.test("gets no advice to switch a lamp twice", async () => {
    for (const [id, flag, needsAnswer] of [
      ["toggle", "--no-answer", false],
      ["ask", "", true],
    ] as const) {
      site.run(`${FLEET} request pump-1 cmnd.${id}.POWER TOGGLE --id ${id} --no-wait ${flag}`);
      const text = await until("the queued request", () => {
        const shown = site.shell(`${FLEET} result ${id}`).text;
        return shown.includes("1 queued") && shown;
      });
      equal(text.includes("waits for a program"), needsAnswer, text);
      equal(text.includes("--no-answer"), false, text);
    }
  });

  await t.test(
    "forces no change on a device with one reading, and sends it to the others",
    async () => {
      site.edit("acme/device.conf", '[">"]', '["tele.>", "stat.>"]');
      site.refuses("frond fleet push acme '*'", /spare +failed +none of the recent.*--force/);
      await site.lists("pump-1", { config: 1 });
      const nc = await connect({ port: sparePorts[0] ?? 0 });
      nc.publish("test", reading(TWO_DAYS));
      await nc.drain();
      equal((await site.stored(readings + 1))["telemetry.spare.test"], 2);
      site.run("frond fleet push acme spare --force");
      await site.lists("spare", { config: 1 });
    },
  );

  const skip = site.shell("command -v jq").text === "" && "jq is not installed";
  await t.test("checks a vital sensor against a fixed age", { skip }, () => {
    const [job = ""] = cronJobs("any(.age");
    const mail = (subject: string): string => site.run(job.replace("freezer.temp", subject));
    equal(mail("tele.hall.STATE"), "");
    for (const subject of ["stat.hall.POWER", "unknown"]) match(mail(subject), /no recent reading/);
  });

  await t.test("causes no mail, once the spare device is ignored", async () => {
    equal(site.run(`${FLEET} >/dev/null`), "");
    await stop(spare);
    await site.lists("spare", { state: "offline" });
    site.refuses(`${FLEET} ls --silent 1h`, /^spare /m);
    deepEqual(
      cronJobs("fleet prune").map((job) =>
        site.run(job.replace("--silent", "--ignore 'telemetry.spare.>' --silent")),
      ),
      ["", ""],
    );
  });

  await t.test(
    "still protects a working device from a change that suits only another",
    async () => {
      const nc = await site.connect();
      await nc.request("telemetry.spare.tele.own", reading(0), { timeout: 60_000 });
      await nc.close();
      site.edit("acme/device.conf", '"tele.>", "stat.>"', '"tele.own"');
      site.refuses(
        "frond fleet push acme '*' --no-wait",
        /pump-1 +failed +none of the recent[^]*1 failed, 1 waiting/,
      );
      site.edit("acme/device.conf", "tele.own", "tlee.>");
      site.refuses("frond fleet push acme '*' --no-wait", /nothing was sent/);
    },
  );
});
