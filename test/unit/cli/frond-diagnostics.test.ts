/** Commands name the cause of a mistake: wrong credentials, a wrong port, a mistyped name. */
import { deepEqual, doesNotMatch, equal, match, rejects, throws } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { hashSync } from "bcryptjs";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { parseFlags } from "../../../src/cli/server/parse-flags.ts";
import { loadConfigText } from "../../../src/config/index.ts";
import { nearestName } from "../../../src/config/nearest-name.ts";
import { startServer } from "../../../src/server/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { issue, saved } from "../transports/x509.ts";
import { Desk } from "./frond-helpers.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";

function fileWith(text: string, name = "a.conf"): string {
  const file = join(directory(), name);
  writeFileSync(file, text);
  return file;
}

/** The errors and warnings of the doctor for these files, except for their open client ports. */
const complaints = (...texts: string[]): string[] =>
  examine(texts.map((text) => fileWith(text)))
    .filter(({ severity, problem }) => severity !== "note" && !problem.includes("join as a client"))
    .map(({ problem }) => problem.replace(/^\S+ /, ""));

const leafOf = (...urls: string[]): string =>
  `port: 4111, leafnodes { remotes: [${urls.map((url) => `{ url: "${url}" }`).join(",")}] }`;

const LEAF_PORT = "leafnodes { port: 7422 }\n";
const HUBS = {
  token: `${LEAF_PORT} authorization { token: s3cr3t }`,
  user: `${LEAF_PORT} authorization { user: ann, password: "${hashSync("p@ss", 4)}" }`,
  account: `${LEAF_PORT} accounts { A { users: [{ user: ann, password: "p@ss" }] } }`,
  leafUser: 'leafnodes { port: 7422, authorization { user: ann, password: "p@ss" } }',
};

slowTest("the doctor accepts the credentials that the hub accepts, in either order", () => {
  for (const [kind, hub] of Object.entries(HUBS)) {
    const leaf = leafOf(`nats://${kind === "token" ? "s3cr3t" : "ann:p%40ss"}@localhost`);
    deepEqual([complaints(hub, leaf), complaints(leaf, hub)], [[], []], kind);
  }
});

slowTest("the doctor finds credentials that the hub refuses, and shows no secret", () => {
  for (const [kind, hub] of Object.entries(HUBS)) {
    for (const login of ["ann:wr0ng@", "bob:p%40ss@", "wr0ng@", ""]) {
      const found = complaints(leafOf(`nats://${login}localhost:7422`), hub);
      equal(found.length, 1, `${kind} ${login}`);
      match(found[0] ?? "", /^does not accept /);
      doesNotMatch(found[0] ?? "", /wr0ng|p@ss|s3cr3t/);
    }
  }
});

test("the doctor does not compare a remote with another remote's hub", () => {
  const leaf = leafOf("tls://s3cr3t@one.example", "tls://ann:p%40ss@two.example");
  deepEqual(complaints(leaf, HUBS.token, HUBS.account), []);
  deepEqual(complaints(leaf, HUBS.token), []);
});

test("the doctor finds a wrong password of a route", () => {
  const member = (port: number, route: string) =>
    `cluster { name: C, port: ${port}, authorization { user: r, password: right }, routes: [${route}] }`;
  const pair = (password: string) =>
    complaints(member(6222, ""), member(6223, `"nats://r:${password}@localhost:6222"`));
  deepEqual(pair("right"), []);
  deepEqual(pair("wrong"), ['does not accept the user "r" with this password']);
});

slowTest("explain -c asks the server at the monitoring port of its file", async (t) => {
  const desk = new Desk(t);
  const hub = await startServer({ leafnodes: { port: -1 } });
  t.after(() => hub.stop());
  hub.subscribe("orders.>", () => undefined);
  const { certFile, keyFile } = saved(issue({ subject: "/CN=elsewhere" }));
  const tls = `tls { cert_file: ${JSON.stringify(certFile)}, key_file: ${JSON.stringify(keyFile)} }`;
  for (const monitor of ['http_base_path: "/m", http_port: PORT', `${tls}, https_port: PORT`]) {
    const [port] = await reservePorts(1);
    const configFile = fileWith(`listen: "127.0.0.1:-1", ${monitor.replace("PORT", `${port}`)}
      accounts { SHOP {} }, leafnodes { remotes: [{ url: "${hub.leafUrl}", account: SHOP }] }`);
    const leaf = await startServer({ configFile });
    t.after(() => leaf.stop());
    await leaf.ready({ interest: "orders.new", account: "SHOP", timeout: 60_000 });
    const asked = await desk.run(["explain", "orders.new", "-c", configFile]);
    match(asked.out, /in account SHOP[\s\S]*up\n {2}published here +crosses/, asked.err);
    equal(asked.code, 0);
    await leaf.stop();
    const stopped = await desk.run(["explain", "orders.new", "-c", configFile]);
    match(stopped.out, /published here +allowed[\s\S]*not asked: .* cannot be reached/);
    equal(stopped.code, 1);
  }
});

slowTest("explain -c checks the file's rules if it names no monitoring port", async (t) => {
  const file = fileWith(
    'leafnodes { remotes: [{ url: "nats://u:pw@hub.invalid", deny_exports: ["secret.>"] }] }',
  );
  const { out, err } = await new Desk(t).run(["explain", "secret.key", "-c", file]);
  match(out, /published here +stopped\n +deny_exports: .*a\.conf:1:\d+\n/, err);
  match(out, /no fixed monitoring port; add http:/);
});

slowTest("explain -c names a topic's subject if the file has an MQTT port", async (t) => {
  const ask = async (text: string) =>
    (await new Desk(t).run(["explain", "tank/level", "-c", fileWith(text)])).out;
  match(await ask("server_name: a, jetstream {}, mqtt { port: 1883 }"), /Note: .*"tank\.level"/);
  doesNotMatch(await ask("server_name: a"), /tank\.level/);
});

slowTest("a client is told why the server refuses it", async (t) => {
  const server = await startServer({
    leafnodes: { port: -1 },
    accounts: { A: { users: [{ user: "a", password: "a" }], limits: { maxConnections: 1 } } },
  });
  t.after(() => server.stop());
  const first = await server.connect({ user: "a", pass: "a" });
  t.after(() => first.close());
  const desk = new Desk(t);
  const publish = (url: string) =>
    desk.run(["-s", url, "--user", "a", "--password", "a", "--timeout", "1m", "pub", "a", "b"]);
  const [leaf, full] = await Promise.all([publish(server.leafUrl), publish(server.clientUrl)]);
  equal(leaf.err, "frond: error: nats: attempted to connect to leaf node port\n");
  match(full.err, /maximum account active connections exceeded/);
});

slowTest("a mistyped verb gets a suggestion, whatever follows it", async (t) => {
  const desk = new Desk(t);
  const lines = {
    "pbu a b": "pub",
    "-s nats://x docter -c a.conf": "doctor",
    "help explian": "explain",
    "auth acount": "account",
    "pub --cuont 2 a": "--count",
  };
  await Promise.all(
    Object.entries(lines).map(async ([line, meant]) => {
      const { code, err } = await desk.run(line.split(" "));
      deepEqual([code, /Did you mean (.*)\?/.exec(err)?.[1]], [1, meant], err);
    }),
  );
});

test("a mistyped flag or option gets a suggestion", async () => {
  throws(() => parseFlags(["--confg", "a"]), /not defined: -confg\n\(Did you mean --config\?\)$/);
  const files = {
    "max_paylod: 1MB": "max_payload",
    "leafnodes { remtoes: [] }": "remotes",
    'tls { certfile: "a" }': "cert_file",
    "authorization { users: [{ user: a, password: a, permissions { publsh: a } }] }": "publish",
    "accounts { A { exports: [{ stream: a, acounts: [B] }] } }": "accounts",
  };
  for (const [text, meant] of Object.entries(files)) {
    throws(() => loadConfigText(nodeHost(), text), RegExp(`\\(did you mean "${meant}"\\?\\)`));
  }
  await rejects(startServer(JSON.parse('{ "maxPaylod": 1 }')), /did you mean "maxPayload"\?/);
});

test("nothing is suggested for a word that resembles no name", () => {
  const names = ["port", "host", "p"];
  deepEqual(
    ["wibble", "x", "", "p".repeat(100_000)].map((word) => nearestName(word, names)),
    [null, null, null, null],
  );
});

test("the doctor says that two leaf nodes with one name replace each other", () => {
  const leaf = `server_name: edge, ${leafOf("tls://hub.example")}`;
  const findings = examine([fileWith(leaf), fileWith(leaf)]);
  const finding = findings.find(({ problem }) => problem.includes('same server_name "edge"'));
  equal(finding?.severity, "error");
  match(finding.why, /keep replacing each other/);
});
