/** An MQTT program on a generated device, whose hub is away for a time. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { connectAsync } from "mqtt";
import { Site, stop } from "../generated/site.ts";
import { until } from "../servers.ts";

test("a generated fleet delivers MQTT readings and requests across an outage", async (t) => {
  const site = await Site.create(t);
  const hub = await site.startHub();
  site.run("frond fleet issue acme pump-1");
  site.install("pump-1");
  const device = await site.start("pump-1");
  await device.said(/Connected leafnode/);
  const options = { port: site.ports.deviceMqttPort, reconnectPeriod: 0, keepalive: 0 };
  const program = await connectAsync({ ...options, protocolVersion: 5 });
  t.after(() => program.end(true));
  const handled: string[] = [];
  program.on("message", (_, payload, { properties }) => {
    handled.push(String(payload));
    program.publish(properties?.responseTopic ?? "", `did ${String(payload)}`);
  });
  const request = (id: string): string =>
    site.run(`frond --context acme fleet request pump-1 valve ${id} --id ${id} --no-wait`);
  const reading = (value: string): Promise<unknown> =>
    program.publishAsync("level", value, { qos: 1 });

  await reading("before");
  await site.stored(1);
  // The device keeps this request, and the program answers it while the hub is away.
  request("early");
  await until("the request to reach the device", () =>
    site.shell("frond --context acme fleet ls").text.includes("+1 on the device"),
  );
  await stop(hub);
  await program.subscribeAsync("valve", { qos: 1 });
  await until("the early request", () => handled.length > 0);
  await reading("during");

  await site.start("hub");
  request("late");
  await reading("after");
  deepEqual(await site.stored(3), { "telemetry.pump-1.level": 3 });
  for (const id of ["early", "late"]) {
    const result = (): string => site.shell(`frond --context acme fleet result ${id}`).text;
    await until(`the result of ${id}`, () => result().includes("1 done"));
    match(result(), new RegExp(`did ${id}`));
  }
  deepEqual(handled, ["early", "late"]);
});
