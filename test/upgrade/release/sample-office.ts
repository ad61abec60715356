/** Writes an office with its key store and a hub's archive, and the store of a server that was killed. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { pack, ROOT } from "./releases.ts";

/** The start of the consumer `ahead`, which is beyond the stream's end. */
export const START_AHEAD = 10;

/** Runs `frond fleet` in a folder that is also the user's home. */
export function fleetIn(home: string, ...words: string[]): string {
  const command = [join(ROOT, "dist/bin/frond.js"), "fleet", ...words];
  const env = { HOME: home, USERPROFILE: home };
  return execFileSync(process.execPath, command, {
    cwd: home,
    env,
    encoding: "utf8",
    stdio: "pipe",
  });
}

export function writeSampleOffice(folder: string): void {
  writeOffice(join(folder, "office"), "--hub localhost");
  writeOffice(join(folder, "office-fronts"), "--hub a.test b.test c.test --front x.test y.test");
}

function writeOffice(home: string, flags: string): void {
  mkdirSync(home);
  fleetIn(home, "create", "acme", ...flags.split(" "));
  // A context has absolute paths, and `create` writes it again.
  for (const name of [".config", ".cache"])
    rmSync(join(home, name), { recursive: true, force: true });
  pack(home);
}

/** The copy of a running store has `running.lock`, and records in `consumer-changes`. */
export async function writeKilledStore(folder: string): Promise<void> {
  const storeDir = directory();
  const server = await startServer({ jetstream: { storeDir } });
  const client = await server.connect();
  const { streams, consumers } = await jetstreamManager(client);
  await streams.add({ name: "ORDERS", subjects: ["orders.*"] });
  for (const kind of ["new", "paid", "paid"]) await jetstream(client).publish(`orders.${kind}`);
  await consumers.add("ORDERS", { durable_name: "changed", filter_subject: "orders.new" });
  await consumers.update("ORDERS", "changed", { filter_subject: "orders.paid" });
  await consumers.add("ORDERS", {
    durable_name: "ahead",
    deliver_policy: "by_start_sequence",
    opt_start_seq: START_AHEAD,
  });
  const copy = join(folder, "killed");
  cpSync(storeDir, copy, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  await client.close();
  await server.stop();
  pack(copy);
}
