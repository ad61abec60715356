/** The warning about a port that admits the network, beside an MQTT port that needs a login. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { loadConfigText } from "../../../../src/config/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { openPortWarnings, portAccess } from "../../../../src/server/listen/open-ports.ts";
import { admissionTable } from "../../../../src/server/login/auth-options.ts";
import { start } from "../peers.ts";

const HOST = {
  readFile: () => "",
  env: () => "",
  join: () => "",
  dirname: () => "",
  sha256: () => "",
};
const LOCAL = 'listen: "127.0.0.1:4222"';
const TLS = "cert_file: a.pem, key_file: a.key";
const users = (local = "") =>
  `authorization { users: [{ user: local, ${local} }, { user: meter, password: pw }] }`;
const guest = (local = "") => `no_auth_user: local, ${users(local)}`;
const further = (entries = '{ listen: "192.0.2.1:1884" }', more = "") =>
  `mqtt { listen: "127.0.0.1:1883", listeners: [${entries}], ${more} }`;
const SITE = `${guest()}, ${further()}`;
const SINGLE = "mqtt { port: 1883, authorization { user: meter, password: pw } }";
const WEBSOCKET = "websocket { port: 8080, no_tls: true }";

/** The numbers of the ports that the warnings call open. */
function openIn(text: string, { hasHook = false, takesClients = true } = {}): number[] {
  const { options } = loadConfigText(HOST, text);
  const ports = portAccess(options, admissionTable(options, hasHook), takesClients);
  return openPortWarnings(ports).map((line) => Number(/connect to .*:(\d+) \w/.exec(line)?.[1]));
}

for (const [what, text, open] of [
  ["the default client port with a no_auth_user", SITE, [4222]],
  ["the default client port beside a login for MQTT alone", SINGLE, [4222]],
  ["an address of the network", `listen: "192.0.2.1:4223", ${SITE}`, [4223]],
  ["all IPv6 addresses", `listen: "[::]:4223", ${SITE}`, [4223]],
  ["a guest with permissions", `${guest('permissions { publish: "a" }')}, ${further()}`, [4222]],
  [
    "a leaf port and a WebSocket port",
    `${LOCAL}, ${SITE}, leafnodes { port: 7422 }, ${WEBSOCKET}`,
    [7422, 8080],
  ],
  ["the first MQTT port", `${LOCAL}, ${SITE.replace("127.0.0.1:1883", "0.0.0.0:1883")}`, [1883]],
  [
    "a further port with allow_anonymous",
    `${LOCAL}, ${guest()}, ${further('{ listen: "a:1884" }, { listen: "a:1885", allow_anonymous: true }')}`,
    [1885],
  ],
  [
    "a port beside one that needs a certificate",
    `mqtt { port: 1883, tls { ${TLS}, verify: true } }`,
    [4222],
  ],
  [
    "a certificate that a client may skip",
    `${SINGLE}, allow_non_tls: true, tls { ${TLS}, verify: true }`,
    [4222],
  ],
  [
    "MQTT's no_auth_user, which a client can name",
    `${users()}, ${further(undefined, "no_auth_user: local")}`,
    [4222],
  ],
] as const)
  test(`a warning names ${what}`, () => deepEqual(openIn(text), open));

for (const [what, text] of [
  ...["127.0.0.1", "127.0.0.2", "localhost", "[::1]"].map(
    (host) => [`the open port is at ${host}`, `listen: "${host}:4222", ${SITE}`] as const,
  ),
  [
    "the WebSocket port's login also applies to leaf nodes",
    `${LOCAL}, ${SINGLE}, leafnodes { listen: "127.0.0.1:7422" }
    websocket { port: 8080, no_tls: true, authorization { token: t } }`,
  ],
  ["only the monitoring port is open", `${LOCAL}, http: 8222, ${SINGLE}`],
  ["the MQTT port with a login is local", SINGLE.replace("port: 1883", 'listen: "127.0.0.1:1883"')],
  ["no port needs a login", `mqtt { port: 1883 }, ${WEBSOCKET}`],
  ["every port needs a login", `${users("password: pw")}, ${further()}, leafnodes { port: 7422 }`],
  ["there is no MQTT port", "leafnodes { port: 7422, authorization { user: a, password: b } }"],
  ["the guest may use only MQTT", `${guest("allowed_connection_types: [MQTT]")}, ${further()}`],
  [
    "MQTT's no_auth_user has a password",
    `${users("password: pw")}, ${further(undefined, "no_auth_user: local")}`,
  ],
  ["the client port needs a certificate", `${SITE}, tls { ${TLS}, verify: true }`],
] as const)
  test(`there is no warning if ${what}`, () => deepEqual(openIn(text), []));

test("there is no warning if a hook decides, or a program has no client port", () => {
  deepEqual(openIn(SINGLE, { hasHook: true }), []);
  deepEqual(openIn(SINGLE, { takesClients: false }), []);
});

const warningsIn = (log: readonly string[]) => log.filter((line) => line.includes("needs a login"));
const METER = { user: "meter", password: "pw" };
const portOf = (server: Server) => server.inner.listeners.port("clients");

test("a server warns once at its start, and refuses nothing", async (t) => {
  const mqtt = { host: "0.0.0.0", port: -1, authorization: METER };
  const { server, log } = await start(t, { host: "0.0.0.0", mqtt });
  await server.update({ debug: false });
  const [warning = "", ...more] = warningsIn(log);
  match(
    warning,
    new RegExp(`^warn .* client port 0.0.0.0:${portOf(server)} without a login.*listen: "127`),
  );
  deepEqual(more, []);
  await (await connect({ port: portOf(server) })).close();
});

test("a reload warns if it opens a port", async (t) => {
  const { server, log } = await start(t, {
    host: "0.0.0.0",
    authorization: METER,
    mqtt: { host: "0.0.0.0", port: -1, authorization: METER },
  });
  equal(warningsIn(log).length, 0);
  await server.update({ authorization: null });
  equal(warningsIn(log).length, 1);
});

test("a client does get in by naming the no_auth_user of the WebSocket port", async (t) => {
  const { server, log } = await start(t, {
    host: "0.0.0.0",
    authorization: { users: [{ user: "local" }, METER] },
    websocket: { port: -1, noTls: true, noAuthUser: "local" },
    mqtt: { port: -1, listeners: [{ listen: "192.0.2.1:1884" }] },
  });
  match(warningsIn(log).join(), /192.0.2.1:1884 needs a login.* by naming the user "local"/);
  await (await connect({ port: portOf(server), user: "local" })).close();
});
