/** The office copes with answers of nats-server that a Frond hub does not give. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { listStreams } from "../../../src/office/manager/health/stream-list.ts";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { ensureStreams } from "../../../src/office/setup/issue.ts";
import type { Plan } from "../../../src/office/setup/plan.ts";
import { start } from "../server/peers.ts";

async function officeAnswered(t: TestContext, answer: (request: string) => object) {
  const nc = await (await start(t, {})).server.connect();
  nc.subscribe("$JS.API.>", {
    callback: (_, request) => void request.respond(JSON.stringify(answer(request.string()))),
  });
  return new FleetManager(nc);
}

test("a stream is listed once, although offline streams count in the offset", async (t) => {
  const names = ["A", "OFFLINE", "C", "D", "E"];
  const { api } = await officeAnswered(t, (request) => {
    const page = names.slice(JSON.parse(request).offset).slice(0, 3);
    const online = page.filter((name) => name !== "OFFLINE");
    return {
      total: names.length,
      streams: online.map((name) => ({ config: { name } })),
      ...(online.length < page.length && { missing: ["OFFLINE"], offline: { OFFLINE: "too new" } }),
    };
  });
  const { streams, offline } = await listStreams(api);
  deepEqual(
    streams.map(({ config }) => config.name),
    ["A", "C", "D", "E"],
  );
  deepEqual([...offline], [["OFFLINE", "too new"]]);
});

for (const [hubs, requests] of [
  [1, 1],
  [3, 5],
] as const)
  test(`issue asks ${hubs} hubs ${requests} times whether the account has JetStream`, async (t) => {
    let asked = 0;
    const fleet = await officeAnswered(t, () => {
      asked++;
      return { error: { err_code: 10_039, description: "JetStream not enabled for account" } };
    });
    const plan = { hubs: Array.from({ length: hubs }, (_, i) => ({ host: `h${i}` })) };
    await rejects(ensureStreams(fleet, plan as unknown as Plan), /--jetstream/);
    equal(asked, requests);
  });
