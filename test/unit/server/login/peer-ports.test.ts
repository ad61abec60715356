/** A route or gateway port without a login is refused if clients need one. */
import { deepEqual, doesNotThrow, equal, match, rejects, throws } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { OptionsSource } from "../../../../src/cli/server/options-source.ts";
import { loadConfigText, type PlainOptions } from "../../../../src/config/index.ts";
import { openPeerPorts } from "../../../../src/server/login/peer-ports.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { testSuperCluster } from "../../../../src/testing/servers/servers.ts";
import { start } from "../peers.ts";

const hostWith = (text: string) => ({
  readFile: () => text,
  env: () => undefined,
  join: () => "",
  dirname: () => "",
  sha256: () => "",
});
const TLS = "cert_file: a.pem, key_file: a.key";
const TOKEN = "authorization { token: t }";
const BOTH = "cluster { name: a, port: 6222 }, gateway { name: a, port: 7222 }";
const declared = (blocks: string) => `server_metadata { "frond.open_ports": "${blocks}" }`;

function openIn(text: string, hasHook = false): string[] {
  const { options } = loadConfigText(hostWith(""), text);
  return openPeerPorts(options, hasHook).map(({ block }) => block);
}

const load = (text: string, flags: PlainOptions = {}) =>
  new OptionsSource("a.conf", flags, hostWith(text), null).load();

test("each kind of client login needs a login at both ports", () => {
  for (const login of [
    TOKEN,
    "authorization { users: [] }",
    "accounts { A { users: [{ user: a, password: p }] } }",
    'accounts { "$SYS" { users: [{ user: a, password: p }] } }',
    "leafnodes { port: 7422, authorization { user: a, password: p } }",
    "websocket { port: 8080, no_tls: true, authorization { token: t } }",
    "mqtt { port: 1883, authorization { token: t } }",
    `mqtt { port: 1883, listeners: [{ listen: "0.0.0.0:1884", tls { ${TLS}, verify: true } }] }`,
    `tls { ${TLS}, verify: true }`,
    `listen: "127.0.0.1:4222", ${TOKEN}`,
  ])
    deepEqual(openIn(`${login}, ${BOTH}`), ["cluster", "gateway"], login);
  deepEqual(openIn(BOTH, true), ["cluster", "gateway"], "a hook");
});

test("a server without any client login may have open ports", () => {
  for (const text of ["", "accounts { A {}, B {} }", `tls { ${TLS} }`, "leafnodes { port: 7422 }"])
    deepEqual(openIn(`${text}\n${BOTH}`), [], text);
});

for (const block of ["cluster", "gateway"])
  test(`what protects the port of ${block}`, () => {
    const isOpen = (members: string): boolean =>
      openIn(`${TOKEN}, ${block} { name: a, ${members} }`).length > 0;
    for (const members of [
      'listen: "127.0.0.1:6222"',
      'listen: "[::1]:6222"',
      "port: 6222, authorization { user: r, password: p }",
      `port: 6222, tls { ${TLS}, ca_file: ca.pem }`,
      `port: 6222, tls { ${TLS}, pinned_certs: ["${"a".repeat(64)}"] }`,
      "port: 0",
    ])
      equal(isOpen(members), false, members);
    for (const members of [
      "port: -1",
      'listen: "192.0.2.1:6222"',
      "port: 6222, authorization { timeout: 2 }",
      `port: 6222, tls { ${TLS}, verify: true }`,
    ])
      equal(isOpen(members), true, members);
  });

test("the key opens only the ports that it names", () => {
  const openWith = (blocks: string) => openIn(`${TOKEN}, ${BOTH}, ${declared(blocks)}`);
  deepEqual(openWith("cluster"), ["gateway"]);
  deepEqual(openWith("Gateway"), ["cluster"]);
  deepEqual(openWith("gateway, cluster"), []);
  deepEqual(openWith("cluster routes"), ["cluster", "gateway"]);
});

test("the error has the position, and the declaration that it suggests works", () => {
  const text = `${TOKEN}\n${BOTH}`;
  throws(
    () => load(text),
    ({ message }: Error) => {
      match(message, /^a\.conf:2:\d+: the route port 0\.0\.0\.0:6222 is open.*\n.*gateway port/);
      doesNotThrow(() => load(`${text}\n${/server_metadata .*/.exec(message)?.[0]}`));
      return true;
    },
  );
});

test("flags count as the file does", () => {
  throws(() => load("cluster { port: 6222 }", { authorization: { token: "t" } }), /route port/);
  const authorization = { user: "r", password: "p" };
  doesNotThrow(() => load(`${TOKEN}, cluster { port: 6222 }`, { cluster: { authorization } }));
});

const cluster = { name: "C", host: "0.0.0.0", port: -1 };
const REFUSAL = { code: "CONFIG", message: /the route port .* is open/ };

test("a program's server does not start, also if only a hook checks the logins", async (t) => {
  await rejects(start(t, { cluster, authorization: { token: "t" } }), REFUSAL);
  await rejects(start(t, { cluster, authenticate: () => false }), REFUSAL);
});

test("an update cannot add a client login beside an open port, or remove the declaration", async (t) => {
  const { server } = await start(t, { cluster });
  const authorization = { token: "t" };
  await rejects(server.update({ authorization }), REFUSAL);
  await server.update({ authorization, serverMetadata: { "frond.open_ports": "cluster" } });
  await rejects(server.reload({ cluster, authorization }), REFUSAL);
});

test("the clusters of frond/testing take a file with logins", async (t) => {
  const configFile = join(directory(), "a.conf");
  writeFileSync(configFile, `listen: "127.0.0.1:-1", ${TOKEN}`);
  const [[server] = []] = await testSuperCluster((end) => t.after(end), {
    configFile,
    clusters: 1,
  });
  match(`${server?.routeUrl} ${server?.gatewayUrl}`, /127\.0\.0\.1.*127\.0\.0\.1/);
});
