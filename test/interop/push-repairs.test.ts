/** `frond fleet push` refuses mistakes, and gets a repair past whatever waits ahead of it. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { connectAsync } from "mqtt";
import { FleetManager } from "../../src/office/manager/index.ts";
import { cancelRequest } from "../../src/office/manager/requests/cancel.ts";
import { DeviceConfig } from "../../src/office/setup/device-config.ts";
import { FleetFolder } from "../../src/office/setup/folder.ts";
import { checkReadings } from "../../src/office/setup/push/readings.ts";
import { Office, startHub } from "./fleet-office/office.ts";
import { Site, stop } from "./generated/site.ts";
import { frondServer, natsServer, type Program, skipWithout, until } from "./servers.ts";

const [PUSH, FLEET, CONF] = [
  "frond fleet push acme pump-1",
  "frond --context acme fleet",
  "acme/device.conf",
];

async function online(t: TestContext, hub: Program) {
  const site = await Site.create(t);
  await site.startHub(hub);
  site.edit(CONF, "fleet {", "fleet {\nmax_bytes: 4KB");
  site.edit("acme/device-ports.conf", /$/, "max_payload: 16KB\n");
  site.run("frond fleet issue acme pump-1");
  site.install("pump-1");
  const device = await site.start("pump-1");
  await site.lists("pump-1", { config: 0 });
  return { site, device };
}

/** How many readings the office fetches to check the present `device.conf`. */
async function fetchesOfCheck(site: Site): Promise<number> {
  const nc = await site.connect();
  try {
    const fleet = new FleetManager(nc);
    const { devices } = await fleet.list();
    const fetches = nc.subscribe("$JS.API.DIRECT.GET.READINGS");
    const config = new DeviceConfig(FleetFolder.open(`${site.dir}/acme`));
    for (const { config: own } of config.chosenGroups)
      deepEqual((await checkReadings(fleet.api, config, own.managed, devices)).warnings, []);
    await nc.flush();
    return fetches.getReceived();
  } finally {
    await nc.close();
  }
}

async function mistakes(t: TestContext, hub: Program): Promise<void> {
  const { site, device } = await online(t, hub);
  const original = site.read(CONF);
  site.run("cp -r acme copy");
  const sensor = await connectAsync({
    port: site.ports.deviceMqttPort,
    clientId: "gauge",
    reconnectPeriod: 0,
    keepalive: 0,
  });
  t.after(() => sensor.end(true));
  for (const topic of ["tank/level", "door"]) await sensor.publishAsync(topic, "1", { qos: 1 });
  await site.stored(2);
  site.write(CONF, original.replace('[">"]', '["tank.*", door]'));
  equal(await fetchesOfCheck(site), 0, "a harmless change needs only the subjects' names");
  site.write(CONF, original.replace('[">"]', '["tank/#"]'));
  equal(await fetchesOfCheck(site), 2);
  site.refuses(PUSH, /nothing was sent:\n.*would be sent: door, tank.level/);
  site.write(CONF, `${original}authorization { user: a, password: b }`);
  site.refuses(PUSH, /MQTT client "gauge" would be locked out/);

  await stop(device);
  site.write(CONF, original.replace('[">"]', '["tnak.>"]'));
  site.run(`${PUSH} --force --no-wait`);
  site.edit(CONF, "tnak", "tank");
  match(
    site.run(`${PUSH} --no-wait`),
    /no longer be sent: door.*withdrew the waiting change config-2/s,
  );
  site.refuses("frond fleet push copy pump-1 --serial 3", /serial 3 has other content/);
  const woken = await site.start("pump-1");
  await woken.said(/config-3 is done/);
  doesNotMatch(woken.text, /config-2/);
  site.refuses(`${FLEET} result config-2`, /cancelled/);

  site.refuses("frond fleet push copy pump-1", /serial 3 has other content/);
  site.run("frond fleet push copy pump-1 --force");
  equal(site.read("pump-1/config/device.conf"), `${original}# serial: 4\n`);
}

async function obstacles(t: TestContext, hub: Program): Promise<void> {
  const { site } = await online(t, hub);
  const request = (id: string, size: number): string =>
    site.run(`${FLEET} request pump-1 valve ${id.padEnd(size, ".")} --id ${id} --no-wait`);
  const reports = (code: string) =>
    until(code, () => site.shell(`${FLEET} ls --json`).stdout.includes(code));
  for (const id of ["large", "larger"]) request(id, 20_000);
  await reports("oversized_command");
  match(site.run(`${FLEET} cancel large`), /1 cancelled/);
  site.edit(CONF, "strip_prefix: true", "strip_prefix: false");
  match(site.run(`${PUSH} --no-wait`), /waits behind the request larger/);
  match(site.run(`${PUSH} --force`), /1 done.*deleted the request larger/s);

  const nc = await connect({ port: site.ports.devicePort });
  t.after(() => nc.close());
  const [ids, got]: [string[], string[]] = [["a", "b", "c", "d"], []];
  nc.subscribe("valve", {
    callback: (_, m) => void m.respond(`${got.push(m.string().charAt(0))}`),
  });
  await nc.flush();
  site.refuses(`${FLEET} result large`, /cancelled/);
  for (const id of ids) request(id, 3000);
  site.edit(CONF, "strip_prefix: false", "strip_prefix: true");
  // The test covers each form of the command below one kind of hub.
  if (hub === frondServer) site.run(`${PUSH} --no-wait`);
  else match(site.run(PUSH), /1 done/);
  await until("all requests", () => got.length >= ids.length);
  deepEqual(got, ids);
}

for (const hub of [frondServer, natsServer]) {
  const options = { skip: skipWithout(hub) };
  test(
    `a forced cancel stops the repeats of a sent request below ${hub.name}`,
    options,
    async (t) => {
      const office = await Office.open(t, await startHub(t, hub, 1, ["enabled"]));
      for (const id of ["stuck", "next"]) await office.fleet.request("a", id, "", { id });
      await office.receive("a");
      equal((await office.fleet.cancel("stuck"))[0]?.state, "waiting");
      equal((await cancelRequest(office.fleet.api, "stuck", true))[0]?.state, "unknown");
      equal((await office.take("a")).subject, "commands.a.next");
      await office.status("a", { store: { seq: 2, consumer_seq: 2, complete_after: 1 } });
      const [row] = await office.has("stuck", { a: "unknown" });
      match(row?.error ?? "", /withdrawn after the hub had sent it/);
      await office.answer("a", "stuck");
      await office.has("stuck", { a: "done" });
    },
  );
  test(`no mistake or other copy passes unnoticed below ${hub.name}`, options, (t) =>
    mistakes(t, hub),
  );
  test(`a repair passes oversized requests and a full queue below ${hub.name}`, options, (t) =>
    obstacles(t, hub),
  );
}
