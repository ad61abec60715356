/** What a program may give `startServer`, and what it hears when that is wrong. */
import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { ConfigError, startServer, type StartOptions } from "../../../../src/server/index.ts";
import { describeOptions, SHAPES } from "../../../../src/config/index.ts";
import { reservePorts } from "../../../support/ports.ts";

/** Wrong values of every kind, and the line a program gets. */
const WRONG: readonly [unknown, string][] = [
  [null, "options: expected an object, got null"],
  ["4222", "options: expected an object, got a string"],
  [[], "options: expected an object, got an array"],
  [{ port: "4222" }, "port: expected a number, got a string"],
  [{ port: NaN }, "port: expected a number, got NaN"],
  [{ port: -5 }, "port: expected a number from -1 to 65535, got -5"],
  [{ port: 99_999 }, "port: expected a number from -1 to 65535, got 99999"],
  [{ port: new Date(0) }, "port: expected a number, got an instance of Date"],
  [{ host: null }, "host: expected a string, got null"],
  [{ maxPayload: 1.5 }, "maxPayload: expected a number, got a number (1.5)"],
  [{ serverName: () => "x" }, "serverName: expected a string, got a function"],
  [{ leafnodes: null }, "leafnodes: expected an object, got null"],
  [{ leafnodes: { remotes: "hub" } }, "leafnodes.remotes: expected an array, got a string"],
  [{ leafnodes: { remotes: [{}] } }, "leafnodes.remotes[0]: a remote needs a URL"],
  [
    { mappings: { a: { destination: 5 } } },
    "mappings.a.destination: expected a string, got a number",
  ],
  [
    { authorization: { users: [{ user: "a", permissions: { publish: { allow: [5] } } }] } },
    "authorization.users[0].permissions.publish.allow[0]: expected a string, got a number",
  ],
  [{ log: "console" }, "log: expected a function, got a string"],
  [{ configFile: 5 }, "configFile: expected a string, got a number"],
];

test("a wrong value is named by its path, with what was expected", async () => {
  for (const [options, line] of WRONG) {
    await rejects(startServer(options as StartOptions), (error) => {
      equal(error instanceof ConfigError, true);
      equal((error as Error).message, line);
      return true;
    });
  }
});

test("an unusable remote URL is an error", async () => {
  for (const url of ["http://hub", "nats://:7422", "nats://hub:99999", "hub"]) {
    await rejects(startServer({ leafnodes: { remotes: [{ url }] } }), (error) => {
      match((error as Error).message, /^leafnodes\.remotes\[0\]\.url: /);
      return true;
    });
  }
});

test("every option has a shape, so that its type and its errors are known", () => {
  const kinds = describeOptions().flatMap(({ options }) => options.map(({ kind }) => kind));
  deepEqual(
    [...new Set(kinds)].filter((kind) => kind !== "-" && !Object.hasOwn(SHAPES, kind)),
    [],
  );
});

test("options are typed to the last level", () => {
  const options: readonly StartOptions[] = [
    { port: 4222, leafnodes: { remotes: [{ url: "nats://hub", denyExports: ["a.>"] }] } },
    // @ts-expect-error a port is a number
    { port: "4222" },
    // @ts-expect-error a remote has no such option
    { leafnodes: { remotes: [{ urlz: 5 }] } },
    // @ts-expect-error a rule is a subject
    { authorization: { users: [{ user: "a", permissions: { publish: { allow: [5] } } }] } },
  ];
  equal(options.length, 4);
});

test("without a host every listener is local, and undefined means not given", async () => {
  const given: readonly StartOptions[] = [
    {},
    { port: undefined },
    { host: "127.0.0.1" },
    { host: undefined, maxPayload: 1000 },
    { listen: undefined },
  ];
  for (const options of given) {
    const [one, two] = [await startServer(options), await startServer(options)];
    match(one.clientUrl, /^nats:\/\/127\.0\.0\.1:\d+$/);
    equal(one.clientUrl.endsWith(":4222"), false);
    await Promise.all([one.stop(), two.stop()]);
  }
  const all = await startServer({
    listen: -1,
    leafnodes: { port: -1 },
    websocket: { port: -1, noTls: true },
  });
  const { nats, leafnodes, websocket } = all.inner.ports();
  deepEqual(
    [nats, leafnodes, websocket].map((urls) => urls.map((url) => new URL(url).hostname)),
    [["127.0.0.1"], ["127.0.0.1"], ["127.0.0.1"]],
  );
  await all.stop();
});

test("port: null opens no port for clients, and the server serves this process", async () => {
  const server = await startServer({ port: null });
  equal(server.clientUrl, "");
  const client = await server.connect();
  client.subscribe("q", { callback: (_error, message) => void message.respond("a") });
  equal((await client.request("q", "", { timeout: 60_000 })).string(), "a");
  await server.stop();
});

test("a log function that throws fails the start and leaves no port open", async () => {
  const [port = 0] = await reservePorts(1);
  const log = (): never => {
    throw new Error("no disk");
  };
  await rejects(startServer({ port, log }), { code: "BAD_OPTIONS", message: /log: .*no disk/ });
  const server = await startServer({ port });
  await server.stop();
});

test("a stopped server says so", async () => {
  const server = await startServer();
  await server.stop();
  const stopped = { code: "STOPPED" };
  await rejects(server.connect(), stopped);
  await rejects(server.ready(), stopped);
  await rejects(server.reload({}), stopped);
  throws(() => server.explain("a"), stopped);
});

test("reload takes what startServer took, and refuses with a code what needs a restart", async () => {
  const lines: string[] = [];
  const options: StartOptions = { port: -1, log: (_level, text) => void lines.push(text) };
  const server = await startServer(options);
  await server.reload({ ...options, maxPayload: 2000 });
  equal(server.inner.options.maxPayload, 2000);
  await rejects(server.reload({ ...options, serverName: "other" }), { code: "NEEDS_RESTART" });
  equal(server.inner.options.maxPayload, 2000);
  await server.stop();
});

test("servers use real time while a test has replaced the timers", async (t) => {
  t.mock.timers.enable();
  const hub = await startServer({ leafnodes: { port: -1 } });
  const leaf = await startServer({ leafnodes: { remotes: [{ url: hub.leafUrl }] } });
  await leaf.ready({ links: true, timeout: 120_000 });
  const client = await leaf.connect();
  client.subscribe("q", { callback: (_error, message) => void message.respond("a") });
  equal((await client.request("q", "", { timeout: 60_000 })).string(), "a");
  await client.close();
  await leaf.stop();
  await hub.stop();
});

test("a reload that is overtaken by stop() starts no remote", async (t) => {
  const server = await startServer();
  t.mock.method(server.inner.routes, "askToPin", () => server.stop());
  const reloaded = server.reload({ leafnodes: { remotes: [{ url: "nats://127.0.0.1:1" }] } });
  await rejects(reloaded, { code: "STOPPED" });
  deepEqual(server.inner.remotes.all, []);
});
