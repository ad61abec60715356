/** What the office and a device say about a stream or consumer that the hub cannot open. */
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { messageOf } from "../../../src/core/index.ts";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { readLatest } from "../../../src/office/manager/readings/latest.ts";
import { ensureStreams } from "../../../src/office/setup/issue.ts";
import { StorageError } from "../../../src/storage/index.ts";
import { NodeDisk } from "../../../src/storage/node/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../server/peers.ts";
import { slowTest } from "../../support/slow.ts";
import { Desk } from "./frond-helpers.ts";

const CREATES = /fleet (init|add|issue)|add a stream/i;

/** A hub with the devices a and b, which starts again without the files of one stream or consumer. */
async function hubWithout(
  t: TestContext,
  item: string,
  readings = "READINGS",
  subject = "telemetry.>",
) {
  const publish = ["$JS.API.STREAM.INFO.*", "$JS.API.CONSUMER.LIST.*", "$JS.API.DIRECT.>"];
  const users = [
    { user: "office", password: "p" },
    { user: "viewer", password: "p", permissions: { publish } },
  ];
  const storeDir = directory();
  const options = {
    port: -1,
    jetstream: true,
    storeDir,
    accounts: { A: { jetstream: {}, users } },
  };
  const first = (await start(t, options)).server;
  const nc = await first.connect({ user: "office", pass: "p" });
  const before = new FleetManager(nc);
  await before.init();
  await before.add(["a", "b"]);
  const { streams, consumers } = await jetstreamManager(nc);
  await streams.add({ name: readings, subjects: [subject] });
  await consumers.add(readings, { durable_name: "ingest", ack_policy: "explicit" });
  await nc.request(subject.replace(">", "a.level"), "1");
  const problems = [{ code: "results_not_stored", text: "cannot report results" }];
  if (item === "FLEET_RESULTS")
    await nc.request("fleet.status.a", JSON.stringify({ version: 1, problems }));
  if (item === "b")
    await nc.request("fleet.status.b", '{"version":1,"problems":[{"code":"not_added"}]}');
  await first.stop();
  const list = Reflect.get(NodeDisk.prototype, "list");
  // An item such as S/consumers leaves the stream's configuration readable.
  const damaged = new RegExp(`(^|/)${item.replace(/\/|$/, "-[^/]*$&")}$`);
  t.mock.method(NodeDisk.prototype, "list", function (this: NodeDisk, folder: string) {
    if (damaged.test(folder)) throw new StorageError("io", "damaged inode");
    return list.call(this, folder);
  });
  const { server } = await start(t, options);
  const as = async (user: string) => new FleetManager(await server.connect({ user, pass: "p" }));
  const login = ["-s", server.clientUrl, "--user", "office", "--password", "p", "fleet"];
  const desk = new Desk(t);
  const run = async (...args: string[]) => {
    const { out, err } = await desk.run([...login, ...args]);
    return out + err;
  };
  return { fleet: await as("office"), viewer: await as("viewer"), run };
}

for (const stream of ["READINGS", "FLEET_RESULTS", "FLEET_STATUS", "FLEET_COMMANDS"]) {
  test(`the list names the offline stream ${stream}, also for a login that may not list streams`, async (t) => {
    const { fleet, viewer } = await hubWithout(t, stream);
    for (const manager of [fleet, viewer]) {
      const text = await manager.list().then(JSON.stringify, messageOf);
      match(text, new RegExp(`stream ${stream} is offline: `));
      doesNotMatch(text, CREATES);
    }
  });
}

test("the list names an offline consumer, and serves the other devices", async (t) => {
  const { fleet } = await hubWithout(t, "b");
  const { devices, gaps, problems } = await fleet.list();
  deepEqual(problems, []);
  const b = devices.find(({ name }) => name === "b");
  deepEqual(
    b?.problems.map(({ code }) => code),
    ["consumer_offline"],
  );
  equal(devices.find(({ name }) => name === "a")?.state, "offline");
  match(gaps.join(), /offline consumer of b$/);
  const { added, notes } = await fleet.add(["b", "c"]);
  deepEqual(added, ["c"]);
  match(notes.join(), /consumer of b is offline/);
  match(await fleet.forget("b").then(String, messageOf), /the consumer b is offline/);
  doesNotMatch(JSON.stringify(b), CREATES);
});

test("the list names the offline consumer of a program that reads the readings", async (t) => {
  const { fleet } = await hubWithout(t, "ingest");
  const { problems } = await fleet.list();
  deepEqual(
    problems.map(({ code, text }) => [code, text]),
    [["hub_consumer_offline", "The consumer ingest of READINGS is offline: damaged inode"]],
  );
});

slowTest("the readings of an account whose streams cannot be listed are offline", async (t) => {
  const { fleet } = await hubWithout(t, "A");
  await rejects(readLatest(fleet.api, "telemetry.a.>"), /stream READINGS is offline: /);
});

for (const stream of ["READINGS", "TELEMETRY"]) {
  test(`issuing goes on, and creates no stream for the readings, while ${stream} is offline`, async (t) => {
    const { fleet } = await hubWithout(t, stream, stream);
    const { streams, warnings } = await ensureStreams(fleet, { hubs: [] } as never);
    ok(streams.every(({ action }) => action !== "created"));
    match(warnings.join(), new RegExp(`stream ${stream} is offline`));
  });
}

test("issuing creates the stream for the readings beside an offline stream of other subjects", async (t) => {
  const { fleet } = await hubWithout(t, "ORDERS/consumers", "ORDERS", "orders.>");
  await rejects(fleet.api.stream("ORDERS"), /offline/);
  const { streams } = await ensureStreams(fleet, { hubs: [] } as never);
  deepEqual(
    streams.filter(({ action }) => action === "created").map(({ name }) => name),
    ["READINGS"],
  );
});

const COMMANDS: Record<string, string[][]> = {
  TELEMETRY: [[], ["readings", "a"], ["readings", "a", "--csv"], ["--silent", "1h"]],
  FLEET_COMMANDS: [[], ["init"], ["add", "c"], ["request", "a", "x"], ["result", "x"], ["prune"]],
  FLEET_RESULTS: [[], ["init"], ["request", "a", "x", "--no-wait"], ["result", "x"], ["prune"]],
  FLEET_STATUS: [[], ["init"], ["forget", "a"]],
};

for (const [stream, commands] of Object.entries(COMMANDS)) {
  slowTest(`each command names the offline stream ${stream}`, async (t) => {
    const { run } = await hubWithout(t, stream, "TELEMETRY");
    for (const args of commands) {
      const text = await run(...args);
      match(text, new RegExp(`stream ${stream} is offline`), args.join(" "));
      doesNotMatch(text, CREATES);
    }
  });
}

slowTest("frond spool names an unreadable spool, and purges no other in its place", async (t) => {
  const dir = directory();
  const remotes = [1, 2].map((port) => ({
    url: `nats://127.0.0.1:${port}`,
    spool: { subjects: ["t.>"], dir },
  }));
  const { server } = await start(t, { leafnodes: { remotes } });
  const [bad = "", good = ""] = server.spools.map(({ path }) => path);
  const nc = await server.connect();
  nc.publish("t.a", "kept");
  await nc.flush();
  await server.stop();
  rmSync(join(bad, "spool.json"));
  symlinkSync("spool.json", join(bad, "spool.json"));
  const desk = new Desk(t);
  const { out, err } = await desk.run(["spool", "ls", dir]);
  deepEqual([out.includes(good), out.includes(bad), err.includes(bad)], [true, false, true]);
  match((await desk.run(["spool", "purge", dir])).err, /choose the first with --peer/);
  match((await desk.run(["spool", "purge", dir, "--peer", "127.0.0.1:2"])).out, /Purged 1 /);
});
