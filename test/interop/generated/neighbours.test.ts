/** Follows the recipes that put a fleet beside other software: a firewall, Mosquitto and nginx. */
import { deepEqual, equal, match } from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { reservePorts } from "../../support/ports.ts";
import { installed } from "../mqtt/brokers.ts";
import { type Running, skipWithout, until } from "../servers.ts";
import { blockOf, projectFile } from "./manual.ts";
import { Site, stop } from "./site.ts";

const [mosquitto, nginx] = [installed("mosquitto", "mosquitto"), installed("nginx", "nginx")];

async function bridge(site: Site, port: number): Promise<void> {
  const lines = blockOf("fleets/fleet-recipes", "connection frond").replace(
    "1884",
    `${site.ports.deviceMqttPort}`,
  );
  site.write(
    "mosquitto.conf",
    `listener ${port} 127.0.0.1\nallow_anonymous true\n${lines}topic cmnd/# in\n`,
  );
  const broker = site.background(`${mosquitto.command[0]} -v -c mosquitto.conf`);
  await broker.said(/Received SUBACK/);
  const lamp = site.background(`mosquitto_sub -p ${port} -t 'cmnd/#'`);
  await broker.said(/Sending SUBACK/);
  site.run(
    `mosquitto_pub -p ${port} -t cmnd/lamp/POWER -m LOCAL; mosquitto_pub -p ${port} -t bridged -m 1`,
  );
  deepEqual(await site.stored(2), { "telemetry.pump-1.bridged": 1, "telemetry.pump-1.level": 1 });
  for (const state of ["ON", "OFF"])
    match(
      site.run(`frond --context acme fleet request pump-1 cmnd.lamp.POWER ${state} --no-answer`),
      /only sent/,
    );
  await lamp.said(/OFF\n/);
  equal(lamp.text, "LOCAL\nON\nOFF\n");
}

async function pages(site: Site, hub: Running, port: number, proxyPort: number): Promise<void> {
  site.run("frond fleet issue acme --reader pages");
  const [, script] =
    /^ExecStart=(.*)'$/m.exec(projectFile("examples/fleet/frond-pages.service")) ?? [];
  await site
    .background(
      `env CREDENTIALS_DIRECTORY=acme/readers XDG_CONFIG_HOME=run ${script} --port ${port}'`,
    )
    .said(/Serving/);
  site.write("htpasswd", `ann:{SHA}${createHash("sha1").update("pw").digest("base64")}\n`);
  const location = blockOf("fleets/fleet-recipes", "proxy_pass")
    .replace("/etc/nginx/", "")
    .replace("proxy_params", "/etc/nginx/proxy_params")
    .replace("8223", `${port}`);
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path temp;`,
  );
  site.write(
    "nginx.conf",
    `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${folders.join(" ")} server { listen 127.0.0.1:${proxyPort}; ${location} } }`,
  );
  site.background(`${nginx.command[0]} -e stderr -p "$PWD" -c nginx.conf`);
  const ask = async (path: string, auth: string): Promise<string> => {
    const request = get(`http://127.0.0.1:${proxyPort}${path}`, {
      auth,
      headers: { host: "fleet.example.com" },
    });
    return text((await once(request, "response"))[0] as IncomingMessage);
  };
  const shows = (path: string, pattern: RegExp, auth = "ann:pw"): Promise<unknown> =>
    until(`${pattern} at ${path}`, async () => pattern.test(await ask(path, auth).catch(() => "")));
  await shows("/ui/", /401/, "ann:wrong");
  await shows("/ui/api/readings.csv?name=pump-1", /level,value,1/);
  await shows("/ui/api/requests", /may not read requests/);
  await stop(hub);
  await shows("/metrics", /^frond_fleet_complete 0/m);
  await site.start("hub");
  await shows("/metrics", /^frond_fleet_complete 1[^]*^frond_device_silent_sensors/m);
}

test("the recipes for a fleet's neighbours work as printed", async (t) => {
  const site = await Site.create(t);
  const [wss = 0, blocked, broker = 0, serve = 0, proxy = 0] = await reservePorts(5);
  site.edit(
    "acme/hub.conf",
    /$/,
    blockOf("fleets/fleet-recipes", "websocket {").replace("443", `${wss}`),
  );
  site.edit(
    "acme/device.conf",
    /urls: .*/,
    `urls: ["tls://localhost:${blocked}", "wss://localhost:${wss}"]`,
  );
  site.run("frond fleet create acme");
  const hub = await site.startHub();
  site.run("frond fleet issue acme pump-1");
  match(site.install("pump-1"), /accepted/);
  // A container sees the folder under another path.
  site.run("mv pump-1 mounted");
  await (await site.start("mounted")).said(/Connected leafnode/);

  await t.test("a device sends over WebSocket, and keeps local commands to itself", async () => {
    const topics = [
      "cmnd/lamp/Password1",
      "zigbee2mqtt/door/set",
      "zigbee2mqtt/door/set/pin",
      "'$x/y'",
      "_x/y",
      "asks -D publish response-topic back",
      "level",
    ];
    for (const topic of topics)
      site.run(`mosquitto_pub -V 5 -q 1 -p ${site.ports.deviceMqttPort} -m 1 -t ${topic}`);
    deepEqual(await site.stored(1), { "telemetry.pump-1.level": 1 });
    await site.lists("pump-1", { hub_url: `wss://localhost:${wss}` });
  });
  await t.test(
    "a bridge carries readings and requests once",
    { skip: skipWithout(mosquitto) },
    () => bridge(site, broker),
  );
  await t.test(
    "a reader's pages work behind nginx, and outlast the hub",
    { skip: skipWithout(nginx) },
    () => {
      site.env.NATS_TIMEOUT = "5s";
      return pages(site, hub, serve, proxy);
    },
  );
});
