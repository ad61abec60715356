/** What a device shows of itself: its name and requests on its dashboard, and the age of its link's error. */
import { deepEqual, doesNotMatch, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Status } from "../../../../src/fleet/contract/status.ts";
import type { Views } from "../../../../src/monitoring/dashboard/views.ts";
import type { Message } from "../../../../src/server/index.ts";
import { until } from "../peers.ts";
import { fleetHub, queueHas } from "./hub.ts";

test("a device's dashboard has its fleet name and its requests, without their payloads", async (t) => {
  const { hub, device } = await fleetHub(t);
  const { server } = await device({ serverName: "pi", http: "127.0.0.1:-1" });
  const view = async <Name extends keyof Views>(name: Name): Promise<Views[Name]> => {
    const text = await (await fetch(`${server.monitoringUrl}/ui/api/${name}`)).text();
    doesNotMatch(text, /secret/);
    return JSON.parse(text) as Views[Name];
  };
  const rows = async (): Promise<string[]> =>
    (await view("commands")).rows.map(({ id, subject, status }) => `${id} ${subject}: ${status}`);
  deepEqual((await view("status")).fleetNames, ["pump"]);

  hub.publish("commands.pump.valve", "secret", { headers: { "Frond-Request": "shut" } });
  await queueHas(server, 1, 0);
  deepEqual(await rows(), ["shut commands.pump.valve: Waiting for a program"]);
  const request = await new Promise<Message>((resolve) =>
    server.subscribe("commands.pump.valve", resolve),
  );
  deepEqual(await rows(), ["shut commands.pump.valve: Running"]);
  server.publish(request.reply, "secret");
  await queueHas(server, 0, 1);
  deepEqual(await rows(), ["shut commands.pump.valve: Done. The result waits for the hub"]);
});

test("a status says how long ago the link's last error occurred", async (t) => {
  const { hub, device } = await fleetHub(t);
  const statuses: Status[] = [];
  hub.subscribe("fleet.status.pump", (message) =>
    statuses.push(JSON.parse(message.string()) as Status),
  );
  const { inner } = (await device()).server;
  await until("the first status", () => statuses.length > 0);
  const began = performance.now();
  const link = inner.remotes.all[0]?.link;
  ok(link);
  inner.drive(() => inner.engine.close(link, "Stale Connection"));
  const { last_error_age: age } = await until(
    "the error",
    () => statuses.find((one) => one.last_error) ?? null,
  );
  ok(age !== undefined && age <= (performance.now() - began) / 1000);
});
