/** An offline device was last seen no earlier than its last reading. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { PATIENT } from "../../support/until.ts";
import { Client } from "../server/jetstream/client.ts";
import { start, until } from "../server/peers.ts";

async function fleetWithReadings(t: TestContext, names: readonly string[], reading = "1") {
  const deny = ["$JS.API.DIRECT.GET.READINGS", "$JS.API.STREAM.MSG.GET.READINGS"];
  const users = [
    { user: "office", password: "p" },
    { user: "lister", password: "p", permissions: { publish: { deny } } },
  ];
  const { server } = await start(t, { port: -1, jetstream: true, authorization: { users } });
  const login = (user: string) => Client.of(t, server, { user, pass: "p" });
  const js = await login("office");
  const fleet = new FleetManager(js.nc, PATIENT);
  await fleet.init();
  await fleet.add(names);
  await js.ok("STREAM.CREATE.READINGS", {
    name: "READINGS",
    subjects: ["telemetry.>"],
    allow_direct: true,
  });
  for (const name of names) await js.nc.request(`fleet.status.${name}`, '{"version":1}', PATIENT);
  const reported = Date.now();
  await until("a later time", () => Date.now() > reported + 5);
  for (const name of names) await js.nc.request(`telemetry.${name}.level`, reading, PATIENT);
  return { js, fleet, login };
}

test("the list counts a device's last reading, if the login may read it", async (t) => {
  const { js, fleet, login } = await fleetWithReadings(t, ["a"]);
  const { state } = await js.ok("STREAM.INFO.READINGS");
  const stored = Date.parse((state as unknown as { last_ts: string }).last_ts);
  equal(Date.parse((await fleet.list()).devices[0]?.last_seen ?? ""), stored);

  const { devices, gaps } = await new FleetManager((await login("lister")).nc, PATIENT).list();
  deepEqual([devices[0]?.last_seen, gaps], [devices[0]?.status_time, []]);
});

test("the list reads the readings of at most 64 devices", async (t) => {
  const names = Array.from({ length: 80 }, (_, i) => `d${i}`);
  const { devices } = await (await fleetWithReadings(t, names)).fleet.list();
  const later = devices.filter(({ last_seen = "", status_time = "" }) => last_seen > status_time);
  equal(later.length, 64);
  ok(later.some(({ name }) => name === "d79"));
});

const NAMES = Array.from({ length: 20 }, (_, i) => `d${i}`);

test("the list fetches only one of many large readings", async (t) => {
  const { js, fleet } = await fleetWithReadings(t, NAMES, "x".repeat(200_000));
  const before = js.nc.stats().inBytes;
  await fleet.list();
  ok(js.nc.stats().inBytes - before < 400_000);
});

test("a login that may not read readings is refused only once", async (t) => {
  const { nc } = await (await fleetWithReadings(t, NAMES)).login("lister");
  let refusals = 0;
  const counting = (async () => {
    for await (const { type } of nc.status()) if (type === "error") refusals++;
  })();
  await new FleetManager(nc, PATIENT).list();
  await nc.flush();
  await nc.close();
  await counting;
  equal(refusals, 1);
});
