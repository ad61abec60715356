/**
 * Runs the installed devices of a generated fleet with one build's library, and opens no ports for them.
 * For each message from the parent, each device publishes a reading. The answer follows after a second.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

interface Device {
  publish(subject: string, body: string): void;
  ready(options: object): Promise<unknown>;
}

const [build = "", ...names] = process.argv.slice(2);
const { startServer } = createRequire(join(build, "package.json"))("frond");
const devices: Device[] = [];

for (const name of names) {
  const home = (process.env["STATE_DIRECTORY"] = resolve(name));
  mkdirSync(home);
  execFileSync("tar", ["-C", home, "-xf", `acme/devices/${name}.tar`]);
  const configFile = join(home, "server.conf");
  const text = readFileSync(configFile, "utf8").replaceAll(/^(listen|http|mqtt)\b.*/gm, "");
  writeFileSync(configFile, text.replace('"data"', JSON.stringify(join(home, "data"))));
  devices.push(await startServer({ configFile, port: null }));
}
await Promise.all(devices.map((device) => device.ready({ links: true, timeout: 120_000 })));

async function publishInTurn(): Promise<void> {
  for (const device of devices) {
    device.publish("tank.level", "4.2");
    await sleep(1000 / devices.length);
  }
  process.send?.("published");
}

process.on("disconnect", () => process.exit()).on("message", () => void publishInTurn());
process.send?.("ready");
