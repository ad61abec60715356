/** Empty lists and malformed values in signed claims. nats-server 2.15.3 gives the expected results. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { windowAt } from "../../../../src/auth/claims/time-windows.ts";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Key } from "../../auth/fixtures.ts";
import { scopedToken, userToken } from "../../auth/tokens.ts";
import { Operator, present, push, user } from "../operators.ts";
import { dialPlain, start, until } from "../peers.ts";

type Json = Record<string, unknown>;
type Access = "refused" | "no publish" | "full";

const [USER, ROLE] = [new Key("user"), new Key("account")];
const PATIENT = { authorization: { timeout: "10m" } };
const NIGHT = { start: "12:00:00", end: "02:00:00" };
const allDay = (start: string): Json[] => [NIGHT, { start, end: "13:00:00" }];

const PERMISSIONS: readonly (readonly [Json, Access])[] = [
  [{ pub: { allow: [], deny: ["x"] } }, "no publish"],
  [{ pub: { allow: null, deny: ["x"] } }, "full"],
  [{ pub: { deny: ["x"] } }, "full"],
  [{ pub: { allow: [], deny: [] }, sub: { allow: [], deny: ["x"] } }, "full"],
  [{ pub: { deny: ["a\tqueue"] } }, "no publish"],
];
const LIMITS: readonly (readonly [Json, Access])[] = [
  [{ src: [], times: [], allowed_connection_types: [] }, "full"],
  [{ src: null, times: null, allowed_connection_types: null }, "full"],
  [{ src: "\uFEFF" }, "refused"],
  [{ times: allDay("01:00:00"), times_location: "Local" }, "full"],
  [{ times: allDay("01:00:00"), times_location: "Europe/Nowhere" }, "refused"],
  [{ times: allDay("1:00:00.5") }, "full"],
  [{ times: [{ start: "00:00:00", end: "5pm" }] }, "refused"],
  [{ times: [...allDay("01:00:00"), null] }, "refused"],
];

async function accessOf(t: TestContext, server: Server, jwt: string): Promise<Access> {
  const peer = await present(t, server.inner.clientPort, jwt, USER);
  await until("the verdict", () => peer.closed || peer.received.includes("PONG"));
  if (peer.received.includes("Authorization Violation")) return "refused";
  peer.received = "";
  peer.send("SUB a 1\r\nPUB a 0\r\n\r\nPING\r\n");
  const received = await peer.until(/PONG/);
  if (received.includes("MSG a")) return "full";
  assert.match(received, /Violation for Publish/);
  return "no publish";
}

test("empty and malformed restrictions mean the same in a user, a scope and an account's defaults", async (t) => {
  const operator = new Operator();
  const plain = operator.account();
  const scoped = (template: Json): string => {
    const account = operator.account({
      signing_keys: [{ kind: "user_scope", key: ROLE.public, template }],
    });
    return scopedToken(ROLE, account, USER.public);
  };
  const places = {
    user: (rights: Json) => userToken(plain, USER.public, rights),
    scope: scoped,
    defaults: (rights: Json) =>
      userToken(operator.account({ default_permissions: rights }), USER.public),
  };
  const cases = Object.entries(places).flatMap(([place, jwtOf]) =>
    [...PERMISSIONS, ...(place === "defaults" ? [] : LIMITS)].map(([rights, expected]) => ({
      name: `${place} ${JSON.stringify(rights)}`,
      jwt: jwtOf(rights),
      expected,
    })),
  );
  // Only a user's own times are validated, as in nats-server.
  const short = { times: allDay("01:00") };
  cases.push(
    { name: "user with HH:MM", jwt: places.user(short), expected: "refused" },
    { name: "scope with HH:MM", jwt: scoped(short), expected: "full" },
  );
  const { server, log } = await operator.start(t, PATIENT);
  for (const { name, jwt, expected } of cases)
    assert.equal(await accessOf(t, server, jwt), expected, name);
  assert.doesNotMatch(log.join("\n"), /Internal error/);
});

for (const mark of ["\t", "\r\n"])
  test(`a subject with ${JSON.stringify(mark)} in an account's claims reaches no connection`, async (t) => {
    const odd = (name: string): string => `${name}${mark}injected`;
    const operator = new Operator();
    const latency = { sampling: 100, results: odd("latency") };
    const exporter = operator.account({
      exports: [
        { type: "stream", subject: "news.*" },
        { type: "service", subject: "ask.*", service_latency: latency },
      ],
    });
    const imports = [
      { type: "stream", subject: "news.a", local_subject: odd("local") },
      { type: "stream", subject: "news.b", to: odd("prefix") },
      { type: "service", subject: odd("ask.remote"), local_subject: "renamed" },
      { type: "service", subject: odd("ask.interest") },
      { type: "stream", subject: "news.good" },
      { type: "service", subject: "ask.good" },
    ].map((one) => ({ ...one, account: exporter.public }));
    const importer = operator.account({
      imports,
      mappings: { [odd("source")]: [{ subject: odd("source") }] },
    });
    const leafnodes = { host: "127.0.0.1", port: -1, compression: "off", ...PATIENT } as const;
    const { server, log } = await operator.start(t, { ...PATIENT, leafnodes });
    const [service, client] = [await user(t, server, exporter), await user(t, server, importer)];
    const leaf = dialPlain(t, server.inner.leafPort);
    const jwt = userToken(importer, USER.public, { bearer_token: true });
    leaf.send(`CONNECT ${JSON.stringify({ name: "leaf", jwt })}\r\n`);
    await leaf.until(/LS\+ ask.good/);

    service.send("SUB > 1\r\nPING\r\n");
    await service.until(/PONG/);
    client.send("SUB > 1\r\nPUB renamed 0\r\n\r\nPUB ask.good 0\r\n\r\n");
    await service.until(/MSG ask.good/);
    for (const name of ["a", "b", "good"]) service.send(`PUB news.${name} 0\r\n\r\n`);
    for (const peer of [service, client]) await peer.until(/MSG news.good/);
    assert.doesNotMatch(service.received + client.received + leaf.received, /injected/);
    assert.match(log.join("\n"), /Error adding stream import .* a tab or a line break/);
  });

test("a space in an import's deprecated `to` reaches no connection", async (t) => {
  const operator = new Operator();
  const exporter = operator.account({
    exports: [
      { type: "stream", subject: "news.*" },
      { type: "service", subject: "ask.*" },
    ],
  });
  const imports = [
    { type: "stream", subject: "news.a", to: "prefix injected" },
    { type: "service", subject: "renamed", to: "ask.remote injected" },
    { type: "stream", subject: "news.good" },
    { type: "service", subject: "ask.good" },
  ].map((one) => ({ ...one, account: exporter.public }));
  const importer = operator.account({ imports });
  const { server } = await operator.start(t, PATIENT);
  const [service, client] = [await user(t, server, exporter), await user(t, server, importer)];
  service.send("SUB > 1\r\nPING\r\n");
  await service.until(/PONG/);
  client.send("SUB > 1\r\nPUB renamed 0\r\n\r\nPUB ask.good 0\r\n\r\n");
  await service.until(/MSG ask.good/);
  for (const name of ["a", "good"]) service.send(`PUB news.${name} 0\r\n\r\n`);
  await client.until(/MSG news.good/);
  assert.doesNotMatch(service.received + client.received, /injected/);
});

test("a push of malformed claims gets a short error", async (t) => {
  const operator = new Operator();
  const { server } = await operator.startFull(t, directory(), PATIENT);
  const system = await user(t, server, operator.system);
  const errorOf = (nats: Json): Promise<string> => push(system, operator.token(ROLE, nats));
  assert.match(
    await errorOf({ signing_keys: [{ kind: { toString: 1 } }] }),
    /unknown signing key scope/,
  );
  const long = await errorOf({ imports: Array.from({ length: 1000 }, () => ({})) });
  assert.match(long, /^.{1,5000}\(and 2900 more\)\]$/);
});

test("the zone Local is the server's own", () => {
  const at = (hour: number): number => new Date(2024, 0, 10, hour).getTime();
  const windows = [{ start: "09:00:00", end: "17:00:00" }];
  assert.deepEqual(windowAt(windows, "Local", at(10)), { ends: at(17) });
  assert.equal(windowAt(windows, "Local", at(18)), null);
});

test("a file's empty list of pinned accounts admits nobody, until the option is removed", async (t) => {
  const [operator, configFile] = [new Operator(), join(directory(), "server.conf")];
  const account = operator.account();
  writeFileSync(configFile, "debug: false");
  const { server, log } = await operator.start(t, { configFile });
  const earlier = await user(t, server, account);
  writeFileSync(configFile, "resolver_pinned_accounts: []");
  await server.reload(operator.options({ configFile }));
  await earlier.end();
  assert.match(log.join("\n"), /^warn .*empty resolver_pinned_accounts/m);
  await server.update({ maxPayload: 4096 });
  for (const one of [account, operator.system])
    assert.equal(await accessOf(t, server, userToken(one, USER.public)), "refused");
  await server.update({ resolverPinnedAccounts: null });
  assert.equal(await accessOf(t, server, userToken(account, USER.public)), "full");
});

test("a program may pass back the empty lists of the default options", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server } = await operator.start(t, { resolverPinnedAccounts: [], allowedAlgorithms: [] });
  assert.equal(await accessOf(t, server, userToken(account, USER.public)), "full");
});

test("an empty list of algorithms is an error in a file, as in nats-server 2.15.4", async (t) => {
  const configFile = join(directory(), "server.conf");
  writeFileSync(configFile, "listen: 127.0.0.1:-1\nallowed_algorithms: []");
  await assert.rejects(start(t, { configFile }), /allowed_algorithms cannot be empty/);
});
