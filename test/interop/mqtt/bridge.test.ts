/** A Mosquitto bridge with its default settings. */
import { deepEqual } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { Running, skipWithout } from "../servers.ts";
import { installed, startBroker } from "./brokers.ts";
import { Device, numbers } from "./clients.ts";

const mosquitto = installed("mosquitto", "mosquitto");

test("a bridge at QoS 2 gets its whole backlog", { skip: skipWithout(mosquitto) }, async (t) => {
  const broker = await startBroker(t);
  const [port = 0] = await reservePorts(1);
  const dir = directory();
  const lines = [
    `user ${userInfo().username}`,
    "log_type all",
    "allow_anonymous true",
    "persistence true",
    `listener ${port} 127.0.0.1`,
    "connection up",
    `address 127.0.0.1:${broker.port}`,
    "topic t in 2",
  ];
  writeFileSync(join(dir, "mosquitto.conf"), `${lines.join("\n")}\n`);
  const startBridge = async () => {
    const bridge = new Running(t, [...mosquitto.command, "-c", "mosquitto.conf"], dir);
    await bridge.said(/Received SUBACK/);
    return { bridge, reader: await Device.connect(t, port, { clientId: "reader", clean: false }) };
  };
  const { bridge, reader } = await startBridge();
  await reader.subscribe("t", 1);
  bridge.child.kill("SIGTERM");
  await bridge.ended();
  const sender = await Device.connect(t, broker.port);
  await Promise.all(numbers(200).map((text) => sender.publish("t", text, { qos: 2 })));
  deepEqual(await (await startBridge()).reader.payloads(200), numbers(200));
});
