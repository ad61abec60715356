/** The same random conversations with nats-server and with Frond. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { LISTENERS } from "./config.ts";
import { CONFIG, conversation, play } from "./conversations.ts";
import { findReference, startReference } from "./reference.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { seedsOf } from "../../support/seeds.ts";

const seeds = seedsOf(40);
const reference = await findReference();
const skip = "missing" in reference ? reference.missing : false;

test(
  `${seeds.length} random conversations give the same output as with nats-server`,
  { skip },
  async (t) => {
    if ("missing" in reference) return;
    const folder = directory();
    const configFile = join(folder, "nats.conf");
    writeFileSync(configFile, LISTENERS + CONFIG);
    const server = await startServer({ configFile });
    t.after(() => server.stop());
    const theirs = await startReference(reference.command, CONFIG);
    t.after(() => theirs.stop());
    const port = (url: string): number => Number(new URL(url).port);
    const ours = { client: port(server.clientUrl), leaf: port(server.leafUrl) };
    for (const seed of seeds) {
      const steps = conversation(seed);
      const [mine, their] = [await play(steps, ours), await play(steps, theirs)];
      const at = mine.findIndex((heard, i) => heard.join("\0") !== their[i]?.join("\0"));
      const said = JSON.stringify(steps.slice(0, at + 1));
      assert.deepEqual(mine[at], their[at], `FROND_SEED=${seed}, after ${said}`);
    }
  },
);
