/** Every wire script, played over TCP into our own server, which reads its setup as configuration text. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { configOf, LISTENERS } from "./config.ts";
import { bySetup, wireScripts } from "./corpus.ts";
import { playOverTcp } from "./socket.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

for (const scripts of bySetup(wireScripts()).values()) {
  const first = scripts[0];
  if (first === undefined) continue;
  test(`our server with ${JSON.stringify([...first.setup])}`, async (t) => {
    const folder = directory();
    const configFile = join(folder, "nats.conf");
    writeFileSync(configFile, LISTENERS + configOf(first.setup));
    const server = await startServer({ configFile });
    t.after(() => server.stop());
    const ports = { client: portOf(server.clientUrl), leaf: portOf(server.leafUrl) };
    for (const script of scripts) {
      await t.test(`${script.name}: ${script.title}`, () => playOverTcp(script, ports));
    }
  });
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}
