/** Which subscriptions of a device make its remote wait for a silent link. */
import { equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connectAsync } from "mqtt";
import { receivesLiveMessages } from "../../../../src/core/model/interest/live-interest.ts";
import type { Server } from "../../../../src/server/index.ts";
import { start, until } from "../../server/peers.ts";
import { PATIENT } from "../../../support/until.ts";

async function mqttClient(t: TestContext, server: Server, clientId: string) {
  const client = await connectAsync(server.mqttUrl, { clientId, clean: false, reconnectPeriod: 0 });
  t.after(() => client.end(true));
  return client;
}

async function startDevice(t: TestContext, hubOptions = {}) {
  const { server: hub } = await start(t, { ...hubOptions, leafnodes: { port: -1 } });
  const remotes = [{ url: hub.leafUrl, fleet: { store: "memory" }, denyImports: "local" } as const];
  const { server } = await start(t, {
    serverName: "e",
    mqtt: { port: -1 },
    leafnodes: { remotes },
  });
  await server.ready({ links: true, ...PATIENT });
  const link = server.inner.remotes.all[0]?.link;
  ok(link);
  return { hub, server, waits: () => receivesLiveMessages(link) };
}

test("only a subscription that the hub can serve outside the fleet is live", async (t) => {
  const { server, waits } = await startDevice(t);
  const subjects = {
    "commands.e.>": false,
    "commands.e.valve": false,
    local: false,
    "commands.e": true,
    "commands.>": true,
    "_INBOX.a.*": true,
  };
  for (const [subject, isLive] of Object.entries(subjects)) {
    const sub = server.subscribe(subject, () => {});
    await server.flush();
    equal(waits(), isLive, subject);
    sub.unsubscribe();
  }
});

test("the inbox of server.request is live only while a request waits", async (t) => {
  const { hub, server, waits } = await startDevice(t);
  hub.subscribe("settings", (m) => m.respond(`${waits()}`));
  await until("the hub's interest", () => server.inner.remotes.all[0]?.link?.subs?.has("settings"));
  for (let n = 0; n < 2; n++) {
    equal((await server.request("settings", "", PATIENT)).string(), "true");
    equal(waits(), false);
  }
  server.subscribe("_INBOX.>", () => {});
  equal(waits(), true);
});

test("an MQTT client that publishes and takes its commands has no live interest", async (t) => {
  const { server, waits } = await startDevice(t);
  const client = await mqttClient(t, server, "sensor");
  await client.publishAsync("t/a", "1", { qos: 1, retain: true });
  await client.subscribeAsync("commands/e/#", { qos: 1 });
  equal(waits(), false);
  await client.subscribeAsync("orders/#", { qos: 1 });
  equal(waits(), true);
});

test("the retained messages of a broker at the hub are live", async (t) => {
  const { hub, server, waits } = await startDevice(t, { serverName: "hub", mqtt: { port: -1 } });
  await mqttClient(t, server, "sensor");
  await mqttClient(t, hub, "office");
  await until("the hub's interest", waits);
});
