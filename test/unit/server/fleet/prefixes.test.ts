/** Programs that do not know the device's name: a spool's `prefix`, and a fleet's `strip_prefix`. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { RemoteOptionsInput } from "../../../../src/config/index.ts";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import { commandPrefixes, localSubject } from "../../../../src/fleet/contract/local-subject.ts";
import { devicePermissions } from "../../../../src/fleet/contract/names.ts";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { PATIENT } from "../../../support/until.ts";
import { Client as JetStream } from "../jetstream/client.ts";
import { Client as Mqtt, start } from "../mqtt/client.ts";
import { until } from "../peers.ts";

const SPOOL = {
  subjects: [">"],
  prefix: "telemetry.{{name()}}",
  confirm: "stream",
  batch: true,
} as const;
const BROKER = { mqtt: { port: -1 }, jetstream: { domain: "device" } };

interface Site {
  readonly hub: Server;
  readonly manager: FleetManager;
  /** Each call gives the options of the same device. */
  readonly options: (remote?: RemoteOptionsInput) => StartOptions;
  /** The readings that the hub has got once the spool is empty, as `subject payload`. */
  readonly readings: (device: Server) => Promise<string[]>;
}

async function startSite(t: TestContext, name = "pump"): Promise<Site> {
  const users = [
    { user: "office", password: "pw" },
    { user: name, password: "pw", permissions: devicePermissions(name) },
  ];
  const hub = await start(t, {
    jetstream: { domain: "hub" },
    storeDir: directory(),
    mqtt: { port: -1 },
    leafnodes: { port: -1 },
    authorization: { users },
    noAuthUser: "office",
  });
  const manager = new FleetManager(await hub.connect(), { timeout: 60_000 });
  await manager.init();
  await manager.add(name);
  const stream = { name: "T", subjects: ["telemetry.>"], storage: "memory", allow_batched: true };
  await (await JetStream.of(t, hub)).ok("STREAM.CREATE.T", stream);
  const got: string[] = [];
  hub.subscribe("telemetry.>", (m) => void got.push(`${m.subject} ${m.string()}`));
  const storeDir = directory();
  const usual = {
    url: hub.leafUrl,
    user: name,
    password: "pw",
    requestIsolation: true,
    fleet: { stripPrefix: true },
    spool: SPOOL,
  };
  return {
    hub,
    manager,
    options: (remote) => ({
      ...BROKER,
      serverName: "box",
      storeDir,
      leafnodes: { remotes: [{ ...usual, ...remote }] },
    }),
    async readings(device) {
      await device.flush();
      await until(
        () => JSON.stringify(device.spools),
        () => device.spools[0]?.msgs === 0,
      );
      await hub.flush();
      return got.splice(0);
    },
  };
}

test("the hub gets each reading once below the prefix, and local clients see no change", async (t) => {
  const { options, readings } = await startSite(t);
  const device = await start(t, options({ denyExports: ["zb.secret", "telemetry.*.zb.key"] }));
  const [sensor, display] = [await Mqtt.connect(device), await Mqtt.connect(device)];
  for (const topic of ["zb/door", "zb/secret", "zb/key", "telemetry/pump/level", "telemetry/pumps"])
    await sensor.publish(topic, "1", 1, true);
  deepEqual(
    await readings(device),
    ["zb.door", "level", "telemetry.pumps"].map((one) => `telemetry.pump.${one} 1`),
  );
  await display.subscribe("+/door", 1);
  equal((await display.message()).topic, "zb/door");
  const { links, notes } = device.explain("zb.door");
  equal(links[0]?.out.crosses, true);
  match(notes.join(), /hub gets it on "telemetry.pump.zb.door"/);
  equal(device.explain("zb.key").links[0]?.out.reasons[0]?.rule, "deny_exports");
});

test("commands lose their prefix, and no command, answer or server traffic becomes a reading", async (t) => {
  const { hub, manager, options, readings } = await startSite(t);
  const device = await start(t, options());
  const [nc, lamp, js] = [
    await device.connect(),
    await Mqtt.connect(device),
    await JetStream.of(t, device),
  ];
  await rejects(nc.request("valve", "", PATIENT), /no responders/i);
  device.subscribe("valve", (m) => void m.respond(m.subject));
  equal((await nc.request("valve", "", PATIENT)).string(), "valve");
  await js.ok("STREAM.CREATE.L", { name: "L", subjects: ["$KV.L.>"], storage: "memory" });
  await nc.request("$KV.L.key", "1", PATIENT);
  const pushed = nc.subscribe("push");
  await js.ok("CONSUMER.CREATE.L", {
    stream_name: "L",
    config: { deliver_subject: "push", idle_heartbeat: 1e8 },
  });
  await until("a delivery and a heartbeat", () => pushed.getReceived() >= 2);
  await lamp.subscribe("lamp/set", 1);
  device.publish("commands.pump.other", "local");
  hub.publish("commands.pump.$JS.API.STREAM.DELETE.L", "");
  const results = new Map<string, string>();
  hub.subscribe(
    "fleet.result.pump.*",
    (m) => void results.set(m.subject.slice(-1), String(m.headers.get("Frond-State"))),
  );
  for (const [id, subject] of [
    "valve",
    "lamp.set",
    "$JS.API.STREAM.DELETE.L",
    "_INBOX.a",
  ].entries())
    await manager.request("pump", subject, "", { id: String(id) });
  equal((await lamp.acknowledged()).topic, "lamp/set");
  await until("the results", () => results.size === 4);
  deepEqual(Object.fromEntries(results), { 0: "done", 1: "done", 2: "failed", 3: "failed" });
  match(JSON.stringify(device.inner.fleet.devices?.view(1)), /"invalid":1/);
  await js.ok("STREAM.INFO.L");
  deepEqual(await readings(device), []);
});

test("an MQTT 5 program on a device with a non-ASCII name sends only its readings", async (t) => {
  const { hub, manager, options, readings } = await startSite(t, "süd");
  const device = await start(t, options());
  const lamp = await Mqtt.connect(device, { v5: true });
  const answers: string[] = [];
  hub.subscribe("fleet.result.süd.*", (m) => void answers.push(m.string()));
  await lamp.subscribe("lamp/set", 1);
  hub.publish("commands.süd.lamp.set", "plain");
  equal((await lamp.acknowledged()).payload, "plain");
  await manager.request("süd", "lamp.set", "ON");
  const { properties } = await lamp.acknowledged();
  const at = properties.indexOf("_INBOX");
  await lamp.publish(properties.slice(at, at + properties.charCodeAt(at - 1)), "ok", 1, true);
  equal(await until("the answer", () => answers[0] ?? null), "ok");
  await lamp.publish("lamp/state", "ON", 1, true);
  deepEqual(await readings(device), ["telemetry.süd.lamp.state ON"]);
});

test("a hub that subscribes to the local subjects gets no reading on them", async (t) => {
  const { hub, options, readings } = await startSite(t);
  const live: string[] = [];
  hub.subscribe("zb.>", (m) => void live.push(m.subject));
  const remote = { user: "office", fleet: false, denyExports: ["telemetry.box.zb.key"] };
  const device = await start(t, options(remote));
  const sensor = await Mqtt.connect(device);
  for (const qos of [0, 1]) {
    for (const topic of ["zb/key", "zb/door"]) await sensor.publish(topic, "1", qos);
    deepEqual(await readings(device), ["telemetry.box.zb.door 1"]);
  }
  deepEqual(live, []);
});

test("a backlog follows a corrected prefix in batches, and urgent, latest and peek see local subjects", async (t) => {
  const { options, readings } = await startSite(t);
  // From a file, cached readings may leave while the disk still reads the alarm.
  const withPrefix = (prefix: string): StartOptions =>
    options({ urgent: ["alarm"], spool: { ...SPOOL, prefix, latest: ["mode"], store: "memory" } });
  const device = await start(t, withPrefix("typo"));
  const levels = Array.from({ length: 200 }, (_, n) => `level ${100 + n}`);
  for (const line of ["mode a", "mode b", ...levels, "alarm on"])
    device.publish(...(line.split(" ") as [string, string]));
  await device.flush();
  await until("the denial", () => /permissions/.test(device.spools[0]?.refusal ?? ""));
  equal(device.spools[0]?.peek()[0]?.subject, "mode");
  await device.update(withPrefix(SPOOL.prefix));
  deepEqual(
    await readings(device),
    ["alarm on", "mode b", ...levels].map((one) => `telemetry.pump.${one}`),
  );
  ok((device.spools[0]?.batches?.confirmed ?? 0) > 100);
});

test("a spool of all subjects keeps no abandoned pull request alive", async (t) => {
  const device = await start(t, (await startSite(t)).options());
  const js = await JetStream.of(t, device);
  await js.ok("STREAM.CREATE.L", { name: "L", subjects: ["job"], storage: "memory" });
  await js.ok("CONSUMER.CREATE.L.c", {
    stream_name: "L",
    config: { durable_name: "c", ack_policy: "none" },
  });
  const next = "$JS.API.CONSUMER.MSG.NEXT.L.c";
  device.publish(next, "1", { reply: "_INBOX.gone" });
  await device.request("job", "first", PATIENT);
  await device.request("job", "second", PATIENT);
  const got: string[] = [];
  device.subscribe("_INBOX.here", (m) => void got.push(m.string()));
  device.publish(next, "1", { reply: "_INBOX.here" });
  equal(await until("a job", () => got[0] ?? null), "first");
});

test("a backlog that was denied under the server's name leaves once the fleet names the device", async (t) => {
  const { options, readings } = await startSite(t);
  const device = await start(t, options({ fleet: false }));
  device.publish("level", "1");
  await until("the denial", () => /permissions/.test(device.spools[0]?.refusal ?? ""));
  await device.update(options());
  deepEqual(await readings(device), ["telemetry.pump.level 1"]);
});

test("a new deny rule stops a reading that already waits", async (t) => {
  const { options } = await startSite(t);
  const before = await start(t, options({ disabled: true }));
  for (const subject of ["secret", "level"]) before.publish(subject, "1");
  await before.flush();
  await before.stop();
  const device = await start(t, options({ denyExports: ["secret"] }));
  await until("the other reading", () => device.spools[0]?.confirmed?.stream === 1);
  match(device.spools[0]?.refusal ?? "", /"secret".*export lists/);
});

test("a hub's MQTT clients get stored and retained messages below the server's name", async (t) => {
  const { hub, options, readings } = await startSite(t);
  const [early, late] = [await Mqtt.connect(hub), await Mqtt.connect(hub)];
  await early.subscribe("telemetry/#", 1);
  const device = await start(
    t,
    options({ user: "office", fleet: false, spool: { ...SPOOL, confirm: "auto" } }),
  );
  await (await Mqtt.connect(device)).publish("zb/door", "open", 1, true);
  deepEqual(await readings(device), ["telemetry.box.zb.door open"]);
  equal((await early.message()).topic, "telemetry/box/zb/door");
  await late.subscribe("#");
  equal((await late.message()).topic, "telemetry/box/zb/door");
});

for (const [user, count] of [
  ["pump", 1],
  ["office", 3],
] as const)
  test(`an offline device with the rights of ${user} has ${count} records of a retained message`, async (t) => {
    const { options, readings } = await startSite(t);
    const remote = { user, fleet: { name: "pump" } };
    const before = await start(t, options(remote));
    before.publish("first", "1");
    await readings(before);
    await before.stop();
    const device = await start(t, options({ ...remote, disabled: true }));
    await (await Mqtt.connect(device)).publish("door", "open", 1, true);
    equal(device.spools[0]?.msgs, count);
    await device.update(options(remote));
    deepEqual(await readings(device), ["telemetry.pump.door open"]);
  });

test("a setting keeps MQTT's copies out of a spool that has never had a link, until a reload", async (t) => {
  const offline = (await startSite(t)).options({ disabled: true });
  const spooling = (value: string) => ({
    ...offline,
    serverMetadata: { "frond.spool_mqtt_copies": value },
  });
  const device = await start(t, spooling("false"));
  const sensor = await Mqtt.connect(device);
  await sensor.publish("door", "open", 1, true);
  equal(device.spools[0]?.msgs, 1);
  await device.update(spooling("true"));
  await sensor.publish("door", "shut", 1, true);
  equal(device.spools[0]?.msgs, 4);
});

test("a command's prefix ends with the name, or else before the first wildcard", () => {
  const templates = [
    "c.{{name()}}.lamp.>",
    "site.*.dev-{{name()}}.>",
    "c.all.>",
    "wake.{{name()}}",
  ];
  const subjects = ["c.pump.lamp.set", "site.7.dev-pump.a.b", "c.all.stop", "wake.pump"];
  deepEqual(
    subjects.map((one) => localSubject(utf8ToLatin1(one), commandPrefixes(templates, "pump"))),
    ["lamp.set", "a.b", "stop", "wake.pump"],
  );
});
