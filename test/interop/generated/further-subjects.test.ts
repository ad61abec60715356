/** The manual's recipes, as printed, in which devices mirror a bucket of the hub and call a service there. */
import { deepEqual, equal, match } from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connectAsync } from "mqtt";
import { samplesOf } from "../../support/prometheus.ts";
import { frondServer, natsCli, natsServer, skipWithout, until } from "../servers.ts";
import { blockOf } from "./manual.ts";
import { reload, Site, stop } from "./site.ts";

const PLAIN = "jetstream { domain: device }";
const MIRROR = blockOf("fleets/fleet-recipes", "mirror { name: setpoints");

/** Enough for the origin to wait for flow control. */
const BULK = { keys: 60, bytes: 500_000 };

for (const kind of [frondServer, natsServer])
  test(
    `below ${kind.name}, a device mirrors a bucket, calls a service, and recovers from a restore`,
    { skip: skipWithout(kind, natsCli) },
    async (t) => {
      const site = await Site.create(t);
      let hub = await site.startHub(kind);
      site.run("frond fleet issue acme pump-1");
      site.install("pump-1");
      await site.start("pump-1");
      await site.lists("pump-1", { state: "online" });
      site.edit("acme/device.conf", PLAIN, MIRROR);
      const refusal = /the mirror KV_setpoints would stay empty[^]*keys edit acme device/;
      site.refuses("frond fleet issue acme pump-2", refusal);
      site.refuses("frond fleet push acme '*'", refusal);
      const doctor = "cd pump-1; frond doctor -c copy.conf";
      site.write(
        "pump-1/config/copy.conf",
        site.read("pump-1/config/device.conf").replace(PLAIN, MIRROR),
      );
      site.write(
        "pump-1/copy.conf",
        site.read("pump-1/server.conf").replace("device.conf", "copy.conf"),
      );
      match(site.shell(doctor).text, /lacks the permissions for the mirror KV_setpoints/);

      const install = "frond fleet install acme/hubs/localhost.tar --dir hub";
      site.run(blockOf("fleets/fleet-recipes", "kv add setpoints").replace(/sudo .*/, install));
      await reload(hub);
      const put = (value: string) => site.run(`nats --context acme kv put setpoints max ${value}`);
      const office = await site.connect();
      for (let key = 0; key < BULK.keys; key++)
        await office.request(`$KV.setpoints.${key}`, new Uint8Array(BULK.bytes), {
          timeout: 60_000,
        });
      await office.close();
      put("18");
      site.run("frond fleet push acme '*'");
      equal(/lacks the permissions/.test(site.shell(doctor).text), false);
      const [read = "", call = ""] = blockOf("fleets/fleet-recipes", "kv get setpoints").split(
        "\n",
      );
      const onDevice = (line: string) =>
        site.shell(`NATS_URL=127.0.0.1:${site.ports.devicePort} NATS_TIMEOUT=5s ${line}`).text;
      const reads = (value: string) =>
        until(
          () => `${value}, and not ${onDevice(read)}`,
          () => onDevice(read).trim() === value,
        );
      await reads("18");
      const service = site.background("frond --context acme reply quote 'EUR 7'");
      await until("the service's answer", () => onDevice(call).includes("EUR 7"));
      await stop(service);

      const [data, copy] = [join(site.dir, "hub/data"), join(site.dir, "copy")];
      await stop(hub);
      cpSync(data, copy, { recursive: true });
      hub = await site.start("hub", kind);
      put("21");
      put("23");
      await reads("23");
      const recreate = blockOf("fleets/fleet-recipes", "frond.mirror").replace("--no-wait", "");
      await stop(hub);
      rmSync(data, { recursive: true });
      cpSync(copy, data, { recursive: true });
      await site.start("hub", kind);
      put("27");
      const codes = (): string[] =>
        JSON.parse(
          site.shell("frond --context acme fleet ls pump-1 --json").stdout,
        )[0].problems.map(({ code }: { code: string }) => code);
      await until("the problem", () => codes().includes("mirror_diverged"));
      const metrics = await fetch(`http://127.0.0.1:${site.ports.deviceMonitorPort}/metrics`);
      deepEqual(
        samplesOf(await metrics.text())
          .named("frond_sourcing_diverged")
          .map(({ value }) => value),
        [1],
      );
      match(site.run(recreate), /created KV_setpoints again/);
      equal(codes().includes("mirror_diverged"), false);
      await reads("27");
      match(site.run(recreate), /no mirror has diverged, so nothing was deleted/);
      site.refuses(
        "frond --context acme fleet request pump-1 frond.mirror nope",
        /there is no mirror nope/,
      );
    },
  );

test("an office without the key store can push a file that has a mirror", async (t) => {
  const site = await Site.create(t);
  await site.startHub();
  site.run("frond fleet issue acme pump-1");
  site.edit("acme/device.conf", PLAIN, MIRROR);
  rmSync(join(site.dir, ".data"), { recursive: true });
  const { code, text } = site.shell("frond fleet push acme '*' --no-wait");
  equal(code, 0, text);
  match(text, /cannot check the permissions for mirrors and sources/);
  match(text, /Sent the serial 1 to 1 device/);
});

test("keys edit keeps what a device needs, and the stream drops an MQTT 5 sensor's retry", async (t) => {
  const site = await Site.create(t);
  const edit = "frond auth account keys edit acme device --operator acme";
  const listed = () => site.run("frond auth account keys ls acme --operator acme");
  const before = listed();
  site.refuses(`${edit} --rm 'telemetry.{{name()}}.>'`, /every device of a fleet needs/);
  site.refuses(`${edit} --pub-allow a..b`, /not a valid subject/);
  match(site.run(`${edit} --pub-allow 'alarm.{{name()}}'`), /Next, run "frond fleet create acme"/);
  match(listed(), /telemetry\.\{\{name\(\)\}\}\.>.*alarm\.\{\{name\(\)\}\}/);
  site.run(`${edit} --rm 'alarm.{{name()}}'; frond fleet create acme`);
  equal(listed(), before);

  await site.startHub();
  site.run("frond fleet issue acme pump-1");
  site.install("pump-1");
  await site.start("pump-1");
  const [, name = "", id = ""] =
    /user-property (\S+) (\S+)/.exec(blockOf("links/spool", "mosquitto_pub")) ?? [];
  const sensor = await connectAsync({
    port: site.ports.deviceMqttPort,
    host: "127.0.0.1",
    protocolVersion: 5,
  });
  t.after(() => sensor.end(true));
  for (const [topic, own] of [
    ["sale", id],
    ["sale", id],
    ["last", "other"],
  ] as const)
    await sensor.publishAsync(topic, "19.90", {
      qos: 1,
      properties: { userProperties: { [name]: own } },
    });
  deepEqual(await site.stored(2), { "telemetry.pump-1.sale": 1, "telemetry.pump-1.last": 1 });
});
