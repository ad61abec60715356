/** A machine with the addresses of two sites, which lead to one hub. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import type { Server } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { start, until } from "../peers.ts";
import { drained, Inbox, numbers, Site } from "./site.ts";

const leafPort = (server: Server): number => Number(new URL(server.leafUrl).port);

for (const isNested of [false, true])
  test(`a stream stores an outage once if the machine has moved to another site (nested: ${isNested})`, async (t) => {
    const { server: hub } = await start(t, { jetstream: true, leafnodes: { port: -1 } });
    const { streams } = await jetstreamManager(await hub.connect(), { timeout: 120_000 });
    await streams.add({ name: "T", subjects: ["t.>"] });
    const stored = async (): Promise<number> => (await streams.info("T")).state.messages;
    const uplink = await FaultProxy.start({ port: leafPort(hub) });
    t.after(() => uplink.close());
    uplink.refuse(true);
    const startSite = async (port: number): Promise<Server> => {
      const remotes = [{ url: `nats://127.0.0.1:${port}`, reconnectMax: 20 }];
      const leafnodes = { port: -1, noAdvertise: true, reconnect: 20, remotes };
      return (await start(t, { httpPort: -1, leafnodes })).server;
    };
    const [cutOff, other] = [await startSite(uplink.port), await startSite(leafPort(hub))];
    const local = await Inbox.open(await cutOff.connect(), "t.>");
    const first = isNested ? await startSite(leafPort(cutOff)) : cutOff;
    const machine = await Site.start(t, leafPort(first));
    await machine.up();
    await machine.publish("t.a", numbers(1, 30));
    await local.bodies(30);
    await machine.server.stop();
    await machine.run(machine.options({}, "", { url: other.leafUrl }));
    await until("the stream to have all", async () => (await stored()) === 30);
    const links = async (): Promise<string> => (await fetch(`${first.monitoringUrl}/leafz`)).text();
    const onlyUplink = new RegExp(`"leafnodes": *${Number(isNested)}`);
    await until("the first link to end", async () => onlyUplink.test(await links()));
    uplink.refuse(false);
    await drained(cutOff);
    equal(await stored(), 30);
  });
