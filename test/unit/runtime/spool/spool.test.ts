/** Spools in running servers: below a Frond hub, at a hub, through reloads, and with bad input. */
import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { loadConfigText } from "../../../../src/config/index.ts";
import { type Server, startServer } from "../../../../src/server/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";
import { SpoolService } from "../../../../src/runtime/spool/service.ts";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { logged, start, until } from "../../server/peers.ts";
import { CASES, type Hub, HUB_CONFIG, liftedDenial } from "./against-hub.ts";
import { STREAM_CASES } from "./against-streams.ts";
import { drained, Inbox, numbers, Site, spoolOf } from "../../server/spool/site.ts";
import { reservePorts } from "../../../support/ports.ts";
import { slowTest } from "../../../support/slow.ts";

const portOf = (server: Server): number => Number(new URL(server.leafUrl).port);

async function startHub(t: TestContext, config = HUB_CONFIG): Promise<Hub> {
  const configFile = join(directory(), "hub.conf");
  writeFileSync(configFile, `listen: "127.0.0.1:-1"\n${config}`);
  const { server } = await start(t, { configFile });
  const nc = await server.connect({ user: "app", pass: "p" });
  t.after(() => nc.close());
  const reload: Hub["reload"] = async (edit) => {
    writeFileSync(configFile, edit(readFileSync(configFile, "utf8")));
    await server.reload({ configFile });
  };
  return { leafPort: portOf(server), nc, reload };
}

async function inboxAt(t: TestContext, server: Server, subject: string): Promise<Inbox> {
  const nc = await server.connect();
  t.after(() => nc.close());
  return Inbox.open(nc, subject);
}

for (const [name, run] of Object.entries(CASES)) {
  test(name, async (t) => run(t, await startHub(t)));
}

for (const [name, run] of Object.entries(STREAM_CASES)) {
  test(name, (t) => run(t, (config) => startHub(t, config)));
}

slowTest("denied messages are sent after the hub lifts the denial", async (t) =>
  liftedDenial(t, await startHub(t)),
);

test("a filter can rename a message that was mapped at the limit of import_depth", async (t) => {
  const hub = await startHub(t);
  const there = await Inbox.open(hub.nc, "t.>");
  const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
  await site.server.stop();
  const options = site.options({}, "edge:p@", { filter: () => ({ subject: "t.renamed" }) });
  await site.run({ ...options, bounds: { importDepth: 1 }, mappings: { in: "t.a" } });
  await site.up();
  for (const body of numbers(1, 3)) {
    await site.publish("in", [body]);
    await drained(site.server);
  }
  deepEqual(await there.bodies(3), numbers(1, 3));
});

test("a spool follows its remote through new credentials, and stays when it is removed", async (t) => {
  const hub = await startHub(t);
  const there = await Inbox.open(hub.nc, "t.>");
  const site = await Site.start(t, hub.leafPort, {}, "edge:wrong@");
  const { path } = spoolOf(site.server);
  await site.publish("t.a", numbers(1, 3));
  await rejects(site.server.reload(site.options({ dir: directory() })), /only while it is empty/);
  await site.server.update({ leafnodes: { remotes: [] } });
  ok(site.log.some((line) => line.includes("3 messages") && line.includes(`${path} stay there`)));
  await site.server.reload(site.options({}, "edge:wrong@"));
  await site.publish("t.a", ["4"]);
  await site.server.reload(site.options({ sync: "always", maxMsgs: 9 }, "app:p@"));
  await site.publish("t.a", ["5"]);
  await site.up();
  deepEqual(await there.bodies(5), numbers(1, 5));
  equal(spoolOf(site.server).path, path);
  ok(!readFileSync(join(path, "spool.json"), "utf8").includes("wrong"));
});

test("a removed remote's messages wait for that remote, and go to no other", async (t) => {
  const spool = { subjects: ["t.>"], dir: directory() };
  const withHubs = (...ports: number[]) => ({
    leafnodes: {
      remotes: ports.map((port) => ({ url: `nats://127.0.0.1:${port}`, disabled: true, spool })),
    },
  });
  const counts = ({ spools }: Server): number[] => spools.map(({ msgs }) => msgs);
  const { server: first } = await start(t, withHubs(1, 2));
  first.publish("t.a", "1");
  await first.flush();
  await first.stop();
  const { server } = await start(t, withHubs(1));
  await server.reload(withHubs(1, 3));
  deepEqual(counts(server), [1, 0]);
  await server.reload(withHubs(3));
  server.publish("t.a", "2");
  server.publish("t.a", "3");
  await server.flush();
  await server.reload(withHubs(2));
  deepEqual(counts(server), [1]);
});

test("unnamed programs that use one directory for different hubs keep their own messages", async (t) => {
  const spool = { subjects: ["t.>"], dir: directory(), maxMsgs: 5 };
  const urls = ["a:p@127.0.0.1:1", "a:p@127.0.0.1:2", "a-token@127.0.0.1:3"];
  for (const isBack of [false, true]) {
    for (const url of urls) {
      const remotes = [{ url: `nats://${url}`, disabled: true, spool }];
      const { server } = await start(t, { leafnodes: { remotes } });
      const held = spoolOf(server)
        .peek()
        .map(({ payload }) => Buffer.from(payload).toString());
      deepEqual(held, isBack ? [url] : []);
      ok(!readFileSync(join(spoolOf(server).path, "spool.json"), "utf8").includes("-token"));
      server.publish("t.a", url);
      await server.flush();
      await server.stop();
    }
  }
});

test("an unnamed program gets its spool back after a restart with a new login", async (t) => {
  const spool = { subjects: ["t.>"], dir: directory() };
  for (const [count, login] of ["first-token", "second-token", "a:p"].entries()) {
    const remotes = [{ url: `nats://${login}@127.0.0.1:1`, disabled: true, spool }];
    const { server } = await start(t, { leafnodes: { remotes } });
    equal(spoolOf(server).msgs, count);
    server.publish("t.a", login);
    await server.stop();
  }
});

test("after a restart, a spool follows the edits of its own configuration file only", async (t) => {
  const dir = directory();
  const backlogOf = async (file: string, url: string): Promise<number> => {
    const configFile = join(dir, file);
    const spool = `spool { subjects: "t.>", dir: ${JSON.stringify(join(dir, "spool"))} }`;
    const remote = `url: "nats://${url}", disabled: true, ${spool}`;
    writeFileSync(configFile, `listen: "127.0.0.1:-1", leafnodes { remotes: [ { ${remote} } ] }`);
    const { server } = await start(t, { configFile });
    const { msgs } = spoolOf(server);
    server.publish("t.a", "1");
    await server.flush();
    await server.stop();
    return msgs;
  };
  equal(await backlogOf("a.conf", "a:p@127.0.0.1:1"), 0);
  equal(await backlogOf("b.conf", "b:p@127.0.0.1:2"), 0);
  equal(await backlogOf("a.conf", "new:p@127.0.0.1:1"), 1);
  equal(await backlogOf("a.conf", "new:p@127.0.0.1:3"), 2);
  equal(await backlogOf("c.conf", "a-token@127.0.0.1:4"), 0);
  equal(await backlogOf("d.conf", "b-token@127.0.0.1:4"), 0);
  equal(await backlogOf("moved.conf", "b:p@127.0.0.1:2"), 1);
});

slowTest("a slow disk pauses the publisher, and nothing is lost", async (t) => {
  const { server } = await Site.start(t, 1);
  const waiting: (() => void)[] = [];
  const slow = t.mock.method(
    NodeDisk.prototype,
    "write",
    function (this: NodeDisk, ...args: Parameters<NodeDisk["write"]>) {
      waiting.push(() => this.write(...args));
    },
  );
  const [publisher, other] = [await server.connect(), await server.connect()];
  t.after(() => Promise.all([publisher.close(), other.close()]));
  for (let i = 0; i < 24; i++) publisher.publish("t.a", new Uint8Array(1_000_000));
  await until("the first messages", () => spoolOf(server).msgs > 8);
  for (let i = 0; i < 50; i++) await other.flush();
  const { msgs } = spoolOf(server);
  slow.mock.restore();
  for (const resume of waiting) resume();
  await publisher.flush();
  deepEqual([msgs, spoolOf(server).msgs], [9, 24]);
});

test("a remote that a program adds gets its spool", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const { server } = await start(t);
  const spool = { subjects: "t.>", store: "memory" } as const;
  const { id } = server.remotes.add({ url: hub.leafUrl, disabled: true, spool });
  await server.ready();
  server.publish("t.a", "1");
  await server.flush();
  equal(server.remotes.get(id)?.spool?.msgs, 1);
  server.remotes.enable(id);
  deepEqual(await (await inboxAt(t, hub, "t.a")).bodies(1), ["1"]);
});

test("a hub spools for a sleeping device, also what its other leaf nodes publish", async (t) => {
  for (const known of [{ name: "device" }, { user: "dev" }]) {
    const users = ["dev", "other"].map((user) => ({ user, password: "p" }));
    const spools = [{ ...known, subjects: ["cmd.>"], dir: directory() }];
    const { server: hub } = await start(t, {
      leafnodes: { port: -1, authorization: { users }, spools },
    });
    const leaf = async (serverName: string, user: string): Promise<Server> => {
      const remotes = [{ url: hub.leafUrl.replace("//", `//${user}:p@`) }];
      return (await start(t, { serverName, leafnodes: { remotes } })).server;
    };
    const other = await leaf("other", "other");
    await other.ready({ links: true, interest: "cmd.a", timeout: 120_000 });
    hub.publish("cmd.a", "1");
    await hub.flush();
    other.publish("cmd.a", "2");
    await drained(hub, 2);
    const device = await leaf("device", "dev");
    const inbox = await inboxAt(t, device, "cmd.>");
    await drained(hub);
    device.publish("cmd.a", "own");
    await inbox.bodies(3);
    other.publish("cmd.a", "3");
    deepEqual(await inbox.bodies(4), ["1", "2", "own", "3"]);
  }
});

test("a hub's spool sends denied messages after a reload lifts the denial", async (t) => {
  const options = (deny: string) => ({
    authorization: {
      users: [{ user: "dev", password: "p", permissions: { subscribe: { deny } } }],
    },
    leafnodes: { port: -1, spools: [{ user: "dev", subjects: "cmd.>", store: "memory" as const }] },
  });
  const { server: hub, log } = await start(t, options("cmd.a"));
  const remotes = [{ url: hub.leafUrl.replace("//", "//dev:p@") }];
  const { server: device } = await start(t, { leafnodes: { reconnect: 20, remotes } });
  const inbox = await inboxAt(t, device, "cmd.>");
  hub.publish("cmd.a", "kept");
  await logged(log, /permissions do not allow it/);
  await hub.update(options("cmd.b"));
  deepEqual(await inbox.bodies(1), ["kept"]);
});

test("a spool takes the messages of leaf nodes below it, and of imports", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const spool = { subjects: ["t.>"], store: "memory" } as const;
  const { server } = await start(t, {
    accounts: {
      A: { imports: [{ stream: { account: "B", subject: "t.>" } }] },
      B: { exports: [{ stream: "t.>" }] },
    },
    leafnodes: {
      port: -1,
      authorization: { user: "u", password: "p", account: "A" },
      remotes: [{ url: hub.leafUrl, account: "A", disabled: true, spool }],
    },
  });
  const remotes = [{ url: server.leafUrl.replace("//", "//u:p@") }];
  const { server: below } = await start(t, { leafnodes: { remotes } });
  await below.ready({ links: true, interest: "t.a", timeout: 120_000 });
  below.publish("t.a", "below");
  await drained(server, 1);
  server.publish("t.a", "imported", { account: "B" });
  await drained(server, 2);
  const there = await inboxAt(t, hub, "t.a");
  server.remotes.enable(1);
  await drained(server);
  server.publish("t.a", "live", { account: "B" });
  server.publish("t.a", "end", { account: "B" });
  deepEqual(await there.bodies(4), ["below", "imported", "live", "end"]);
});

test("live traffic passes a paced replay", async (t) => {
  const hub = await startHub(t);
  const live = await Inbox.open(hub.nc, "live");
  await Inbox.open(hub.nc, "t.>");
  const site = await Site.start(t, hub.leafPort, { rate: 1 }, "app:p@");
  await site.publish("t.a", numbers(1, 1000));
  await site.up();
  await until("the replay", () => spoolOf(site.server).msgs < 1000);
  await site.publish("live", ["now"]);
  await live.bodies(1);
  ok(spoolOf(site.server).msgs > 500);
});

test("monitoring, explain and events show a full spool", async (t) => {
  const site = await Site.start(t, 1, { maxMsgs: 2 });
  const { server } = site;
  const events = server.events();
  const health = (): Promise<Response> => fetch(`${server.monitoringUrl}/healthz?links=1`);
  equal((await health()).status, 200);
  await site.publish("t.a", numbers(1, 3));
  const linkz = JSON.parse(await (await fetch(`${server.monitoringUrl}/linkz`)).text());
  const { msgs, in_flight, resent, discarded, oldest_age } = linkz.remotes[0].spool;
  const counts = { max_bytes: 0, max_msgs: 1, max_age: 0, no_interest: 0 };
  deepEqual([msgs, in_flight, resent, discarded], [2, 0, 0, counts]);
  match(oldest_age, /s$/);
  match(await (await health()).text(), /the spool for .* is full/);
  match(server.explain("t.a").notes.join(), /the spool for .* \(2 waiting, full\)/);
  deepEqual(server.explain("other").notes, []);
  for await (const event of events) if (event.type === "spool.full") break;
  equal(spoolOf(server).purge(), 2);
  equal((await health()).status, 200);
});

test("while a spool is being opened, /linkz lists its remote and /healthz fails", async (t) => {
  let [address, answers] = ["", [] as string[]];
  const prepare = t.mock.method(
    SpoolService.prototype,
    "prepare",
    async function (this: SpoolService, ...given: Parameters<SpoolService["prepare"]>) {
      const get = async (path: string): Promise<string> =>
        (await fetch(`http://${address}/${path}`)).text();
      answers = [await get("linkz"), await get("healthz?links=1")];
      prepare.mock.restore();
      return this.prepare(...given);
    },
  );
  const [httpPort = 0] = await reservePorts(1);
  address = `127.0.0.1:${httpPort}`;
  const remotes = [{ url: "nats://127.0.0.1:1", spool: { subjects: ["t.>"], dir: directory() } }];
  await start(t, { port: null, httpPort, leafnodes: { remotes } });
  equal(JSON.parse(answers[0] ?? "").remotes[0].state, "waiting");
  match(answers[1] ?? "", /the spools are being opened/);
});

test("bad options are refused with their cause", () => {
  const cases = {
    "spool { prefix: a }": /needs subjects/,
    'spool { subjects: ["a..b"] }': /a\.\.b/,
    "spool { subjects: a, max_byte: 1MB }": /unknown field "max_byte"/,
    "spool { subjects: a, max_bytes: 10 }": /max_bytes must be 0 .* at least 128/,
    "spool { subjects: a, max_msgs: -1 }": /max_msgs must be/,
    "spool { subjects: a, rate: fast }": /rate must be/,
    'spool { subjects: a, max_age: "-1h" }': /max_age must be/,
    'spool { subjects: a, sync: "0s" }': /sync must be auto or always or/,
    "spool { subjects: a, no_interest: never }": /no_interest must be keep or drop or/,
    "spool { subjects: a, store: tape }": /store must be file or memory/,
    "spool { subjects: a, confirm: yes_please }": /confirm must be auto or stream or hub/,
    "spool { subjects: a, latest: b }": /latest has "b", which is not in/,
    'spool { subjects: "a.b" }, deny_exports: "a.>"': /cannot be exported: deny_exports/,
    'spool { subjects: "a.>" }, allow_exports: b': /cannot be exported: .* allow_exports/,
  };
  const load = (text: string) =>
    loadConfigText(nodeHost(), `leafnodes { remotes = [ { url: "tls://hub", ${text} } ] }`);
  for (const [text, cause] of Object.entries(cases)) throws(() => load(text), cause, text);
  const all = `spool { subjects: ["t.>"], store: file, dir: "spool", max_bytes: 1GB, max_msgs: 0,
    max_age: 24h, discard: old, sync: "2m", rate: 0, no_interest: 60s, requests: true }`;
  const { maxAge, sync, noInterest } = load(all).options.leafnodes.remotes[0]?.spool ?? {};
  deepEqual([maxAge, sync, noInterest], [86_400_000, 120_000, 60_000]);
});

test("a folder that cannot be used stops the start, and keeps its messages", async (t) => {
  const site = await Site.start(t, 1);
  const options = site.options();
  const ownerFile = join(spoolOf(site.server).path, "spool.json");
  await site.publish("t.a", ["1"]);
  await rejects(startServer(options), /in use by another server/);
  await site.server.stop();
  await rejects(startServer({ ...options, serverName: "x" }), /belongs to another server, "edge"/);
  await rejects(startServer(site.options({ dir: ownerFile })), /Can't open the spool.*spool\.json/);
  writeFileSync(ownerFile, '{"version":2}');
  await rejects(startServer(options), /written by a newer Frond/);
  writeFileSync(ownerFile, '{"vers');
  await site.run(options);
  await logged(site.log, /missing or damaged/);
  equal(spoolOf(site.server).msgs, 1);
});
