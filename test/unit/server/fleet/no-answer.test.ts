/** Requests for subscribers that never answer, such as Tasmota and Zigbee2MQTT. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import { Client as Mqtt } from "../mqtt/client.ts";
import { fleetHub, queueHas } from "./hub.ts";

const MQTT = {
  serverName: "pump",
  jetstream: { domain: "pump" },
  mqtt: { port: -1, jsApiTimeout: 60_000 },
};

async function site(t: TestContext) {
  const { hub, device } = await fleetHub(t);
  const manager = new FleetManager(await hub.connect(), { timeout: 60_000 });
  await manager.init();
  const { server } = await device(MQTT);
  return {
    server,
    manager,
    send: (id: string, noAnswer = true) => manager.request("pump", "lamp", id, { id, noAnswer }),
    outcome: async (id: string) => {
      const [row] = await manager.results(id, { wait: true });
      return `${row?.state}: ${row?.sent_only === true ? "only sent" : row?.error}`;
    },
    lamp: async (v5: boolean, qos = 0) => {
      const client = await Mqtt.connect(server, { v5 });
      await client.subscribe("commands/pump/#", qos);
      return client;
    },
  };
}

describe("a request with noAnswer", { concurrency: true }, () => {
  for (const v5 of [false, true])
    test(`waits for an MQTT ${v5 ? 5 : 3} subscriber, and arrives once and in order`, async (t) => {
      const { server, send, outcome, lamp } = await site(t);
      server.subscribe(">", () => {});
      for (const id of ["ON", "OFF"]) await send(id);
      await queueHas(server, 2, 0);
      const client = await lamp(v5);
      for (const id of ["ON", "OFF"]) equal(await outcome(id), "done: only sent");
      deepEqual(await client.payloads(), ["ON", "OFF"]);
      await rejects(send("ON", false), { code: "ID_IN_USE" });
    });

  test("is told apart from a request that needs an answer while both are queued", async (t) => {
    const { server, manager, send } = await site(t);
    await send("TOGGLE");
    await send("ASK", false);
    await queueHas(server, 2, 0);
    for (const [id, needsAnswer] of [
      ["TOGGLE", false],
      ["ASK", true],
    ] as const) {
      const queued = new AbortController();
      const [row] = await manager.results(id, {
        wait: true,
        signal: queued.signal,
        onProgress: ([one]) => one?.state === "queued" && queued.abort(),
      });
      equal(row?.needs_answer, needsAnswer);
    }
  });

  test("is not repeated after its subscriber has ended, and has no reply subject", async (t) => {
    const { server, send, outcome, lamp } = await site(t);
    const client = await lamp(false, 1);
    for (const id of ["TOGGLE", "OFF"]) await send(id);
    await client.message();
    client.drop();
    match(await outcome("TOGGLE"), /^failed: .*may have arrived/);
    const got = (await server.connect()).subscribe("commands.pump.lamp", { max: 1 });
    for await (const m of got) deepEqual([m.string(), m.reply], ["OFF", ""]);
    equal(await outcome("OFF"), "done: only sent");
  });

  test("replaces a request that MQTT 3 cannot answer, which names the flag", async (t) => {
    const { manager, send, outcome, lamp } = await site(t);
    const [client, hinted] = [await lamp(false), new AbortController()];
    await send("ON", false);
    const [row] = await manager.results("ON", {
      wait: true,
      signal: hinted.signal,
      onProgress: ([one]) => one?.hint?.includes("--no-answer") === true && hinted.abort(),
    });
    deepEqual([row?.state, row?.error], ["queued", null]);
    await send("OFF");
    equal(await outcome("OFF"), "done: only sent");
    match(await outcome("ON"), /^failed: .*replaced/);
    deepEqual(await client.payloads(), ["OFF"]);
  });

  test("overtakes requests that an MQTT 5 client ignores, which are then not repeated", async (t) => {
    const { send, outcome, lamp } = await site(t);
    const client = await lamp(true);
    for (const id of ["ON", "DIM"]) await send(id, false);
    await send("OFF");
    equal(await outcome("OFF"), "done: only sent");
    deepEqual(await client.payloads(), ["ON", "DIM", "OFF"]);
    client.drop();
    const next = await lamp(true);
    for (const id of ["ON", "DIM"]) match(await outcome(id), /^failed: .*overtaken/);
    deepEqual(await next.payloads(), []);
  });

  test("leaves a slow MQTT 5 program its time to answer", async (t) => {
    const { manager, send, outcome, lamp } = await site(t);
    const client = await lamp(true);
    await send("SLOW", false);
    await send("OFF");
    equal(await outcome("OFF"), "done: only sent");
    const { properties } = await client.message();
    const at = properties.indexOf("\x08\x00") + 3;
    await client.publish(properties.slice(at, at + properties.charCodeAt(at - 1)), "finished");
    const [row] = await manager.results("SLOW", { wait: true });
    deepEqual([row?.state, row?.answer, row?.late], ["done", "finished", undefined]);
  });
});
