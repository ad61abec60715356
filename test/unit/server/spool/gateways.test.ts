/** A site with a gateway, between a machine's spool and a hub. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";
import { drained, Inbox, numbers, Site } from "./site.ts";

test("a queue group with members at the hub and behind a gateway runs each job once", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const { server: far } = await start(t, { gateway: { name: "far", port: -1 } });
  const uplink = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => uplink.close());
  const remotes = [{ url: `nats://127.0.0.1:${uplink.port}`, reconnectMax: 20 }];
  const { server: site } = await start(t, {
    storeDir: directory(),
    systemAccount: "SYS",
    accounts: { SYS: {} },
    gateway: { name: "site", port: -1, gateways: [{ name: "far", url: far.gatewayUrl }] },
    leafnodes: { port: -1, reconnect: 20, remotes },
  });
  const [atHub, atFar] = [await hub.connect(), await far.connect()];
  const workers = [await Inbox.open(atHub, "t.>", "q"), await Inbox.open(atFar, "t.>", "q")];
  // A link announces interest in order, so the site knows both workers once it knows these.
  const all = await Inbox.open(atHub, "t.>");
  await Inbox.open(atHub, "hub");
  atFar.subscribe("far", { callback: (_, m) => void m.respond() });
  await site.ready({ interest: "hub", timeout: 120_000 });
  const asker = await site.connect();
  await until("the gateway", () => asker.request("far").then(Boolean, () => false));
  const machine = await Site.start(t, Number(new URL(site.leafUrl).port));
  await machine.up();
  await machine.publish("t.a", numbers(1, 10));
  await all.bodies(10);
  uplink.refuse(true);
  uplink.cut();
  await until("the outage", () => site.remotes.list()[0]?.state !== "up");
  await machine.publish("t.a", numbers(11, 20));
  await drained(machine.server);
  uplink.refuse(false);
  await all.bodies(20);
  await drained(site);
  await atHub.flush();
  const jobs = (): number[] =>
    workers.flatMap(({ messages }) => messages.map((m) => Number(m.string())));
  await until("all jobs", () => new Set(jobs()).size === 20);
  deepEqual(
    jobs()
      .sort((a, b) => a - b)
      .map(String),
    numbers(1, 20),
  );
});
