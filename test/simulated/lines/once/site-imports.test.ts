/** A site whose uplink is in another account than its machine, and imports the machine's subjects. */
import { deepEqual } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { FrondServer } from "../../../../src/server/server.ts";
import { SECOND } from "../site.ts";
import { run } from "../virtual-time.ts";
import { Chain, type ChainOptions } from "./chain.ts";

const { Client, Tally } = await import("../client.ts");

async function start(t: TestContext, options: ChainOptions = {}) {
  const siteFile = `no_auth_user: a, accounts {
    A { users: [{ user: a, password: p }], exports: [{ stream: "t.>" }] }
    B { users: [{ user: b, password: p }], imports: [{ stream { account: A, subject: "t.>" }, prefix: x }] }
  }`;
  const settings = { site: "queue", stream: null, siteFile, siteRemote: "account: B" } as const;
  const chain = await Chain.start(t, { ...settings, ...options });
  const importer = new Client(chain.servers.get("site") as FrondServer, { user: "b", pass: "p" });
  return { chain, importer };
}

for (const worker of ["importer", "exporter", "none"] as const)
  test(`a queue group runs each imported job once (worker at the site: ${worker})`, async (t) => {
    const { chain, importer } = await start(t);
    const jobs = new Tally();
    chain.at("hub").subscribe("x.t.> workers", jobs);
    if (worker === "importer") importer.subscribe("x.t.> workers", jobs);
    if (worker === "exporter") chain.at("site").subscribe("t.> workers", jobs);
    await run(5 * SECOND);
    chain.publish(40);
    await run(5 * SECOND);
    deepEqual([jobs.count, jobs.repeats], [40, 0]);
    chain.cut();
    await run(SECOND);
    chain.publish(40);
    await run(5 * SECOND);
    await chain.drain();
    deepEqual([jobs.count, jobs.repeats], [80, 0]);
  });

test("a machine's reconnect in an outage repeats nothing at a site without a store_dir", async (t) => {
  const { chain, importer } = await start(t, { isSiteVolatile: true });
  const tallies = [
    chain.at("hub").subscribe("x.t.>"),
    chain.at("site").subscribe("t.>"),
    importer.subscribe("x.t.>"),
    importer.subscribe("x.t.> workers"),
  ];
  await run(5 * SECOND);
  chain.cut();
  await run(SECOND);
  chain.publish(30);
  await run(5 * SECOND);
  chain.lan.reset();
  await run(30 * SECOND);
  await chain.drain();
  for (const { count, repeats } of tallies) deepEqual([count, repeats], [30, 0]);
});
