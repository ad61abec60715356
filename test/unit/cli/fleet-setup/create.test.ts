/** What the office packs, refuses and warns of. */
import { deepEqual, doesNotMatch, equal, match, notEqual, rejects } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { PORTS, TestOffice } from "./office.ts";

type Edit = readonly [from: string | RegExp, to: string, expected: RegExp];

const [END, IN_LEAF, IN_LEAF_TLS] = [/$/, /(?<=isolate: true)/, /(?<=, timeout: 60)/];
const LEAF_TLS = /tls .*timeout: 60 \}/;

const REFUSED: readonly Edit[] = [
  [/include.*/, "", /anyone may join/],
  [/include.*/, "authorization { token: secret }", /lacks the fleet's account/],
  [/include.*/, "authorization { users: [] }", /lacks the fleet's account/],
  [/include.*/, 'authorization { token: "" }', /token is unset or empty/],
  [/^jetstream.*/m, "cluster { name: a, port: 1 }", /route port .* is open/],
  [
    /^jetstream.*/m,
    'gateway { name: a, port: 1 }, cluster { name: a, listen: "127.0.0.1:2" }',
    /gateway port/,
  ],
  [END, "resolver_preload {}", /lacks the fleet's account/],
  [/^jetstream.*/m, "", /JetStream is off/],
  ["domain: hub", "domain: hub, max_file_store: 10", /max_file_store/],
  [END, "leafnodes { isolate: true }", /no port for devices/],
  ['"hub-key.pem"', "hub.pem", /certificate\/key pair/],
  [IN_LEAF, ', min_version: "3.0.0"', /min_version/],
  [END, "no_header_support: true", /need headers/],
  [END, "max_payload: 8", /max_payload/],
  [END, "max_control_line: 256", /max_control_line/],
];

const ACCEPTED: readonly Edit[] = [
  [END, "max_connections: 5000", /^$/],
  [IN_LEAF_TLS, ", handshake_first: auto", /^$/],
  [IN_LEAF, ", no_advertise: true", /^$/],
  // A router, a tunnel, a balancer or a flag of the server can make each of these work.
  ["domain: hub", "domain: device", /same JetStream domain/],
  [/store_dir.*/, "", /temporary folder/],
  [`port: ${PORTS.leafPort}`, "port: 1", /--leaf-port/],
  ["  host: $INTERFACE", "host: localhost", /listens only on localhost/],
  [LEAF_TLS, "", /has no tls/],
  [LEAF_TLS, "tls { cert_file: own.pem, key_file: own-key.pem }", /presents own.pem/],
  [IN_LEAF_TLS, ", verify: true", /client certificate/],
  [IN_LEAF_TLS, ", handshake_first: true", /handshake_first/],
  [
    /^jetstream.*/m,
    'gateway { name: a, listen: "127.0.0.1:1" }, cluster { name: a, listen: "127.0.0.1:2" }',
    /JetStream is off/,
  ],
  [END, "max_control_line: 1000", /max_control_line may be/],
  ["isolate: true", "", /does not isolate/],
  ["s2_fast", "s2_best", /s2_best/],
  ["authorization { timeout: 60 }", "", /slow lines/],
  ['http: "127.0.0.1', 'http: "0.0.0.0', /monitoring port has no login/],
  ["$LEAF_ADDRESS", "other.invalid", /--alias/],
  [`port: ${PORTS.port}`, "port: 2", /--port/],
  [END, "max_payload: 64KB", /same max_payload/],
  [
    END,
    "websocket { port: 443, tls { cert_file: own.pem, key_file: /k.pem } }",
    /own.pem is not packed.*\n.*k.pem is not/,
  ],
];

test("create refuses a hub that is open or cannot work, and only warns of what the network may explain", async () => {
  const office = new TestOffice();
  doesNotMatch((await office.create()).files["nats-server.service"] ?? "", /CAP_NET_BIND/);
  equal(office.warnings, "");
  const [original, archive] = [office.read("hub.conf"), office.read("hubs/hub.invalid.tar")];
  for (const [from, to, reason] of REFUSED) {
    office.write("hub.conf", original.replace(from, to));
    await rejects(office.create(), reason, `${from} -> ${to}`);
    equal(office.read("hubs/hub.invalid.tar"), archive);
  }
  await office.create({ force: true });
  match(office.warnings, /max_control_line/);
  notEqual(office.read("hubs/hub.invalid.tar"), archive);
  for (const [from, to, warning] of ACCEPTED) {
    office.write("hub.conf", original.replace(from, to));
    await office.create();
    match(office.warnings, warning);
  }
  match(office.read("hubs/hub.invalid.tar"), /AmbientCapabilities=CAP_NET_BIND_SERVICE/);
});

test("a context with a tunnel's address causes a warning only when the fleet's address changes", async () => {
  const office = new TestOffice();
  await office.create();
  const path = "../nats/context/acme.json";
  office.write(path, office.read(path).replace("hub.invalid", "localhost"));
  await office.create();
  equal(office.warnings, "");
  await office.create({ hub: ["new.invalid"] });
  match(office.warnings, /keeps your value for "url"/);
});

test("create refuses a cluster without streams, or that any server could join", async () => {
  const office = new TestOffice();
  const hub = ["a.invalid", "192.0.2.1", "2001:db8::1"];
  await office.create({ hub });
  equal(office.warnings, "");
  const original = office.read("hub.conf");
  office.write("hub.conf", original.replace(/^jetstream.*/m, ""));
  await rejects(office.create({ hub }), /JetStream is off/);
  office.write("hub.conf", original.replace(', ca_file: "ca.pem"', ""));
  await rejects(office.create({ hub }), /route port .* is open/);
});

test("certificates are valid from 1970, and git ignores every secret", async () => {
  const office = new TestOffice();
  mkdirSync(office.dir);
  office.write(".gitignore", "notes.txt");
  office.write("notes.txt", "");
  const { files } = await office.create();
  for (const name of ["ca.pem", "hub.pem"])
    equal(Date.parse(new X509Certificate(files[name] ?? "").validFrom), 0);
  const listed = execFileSync("sh", ["-c", "git init -q && git ls-files -o --exclude-standard"], {
    cwd: office.dir,
    stdio: "pipe",
  });
  deepEqual(String(listed).trim().split("\n"), [
    ".gitignore",
    "ca.pem",
    "device-ports.conf",
    "device.conf",
    "fleet.json",
    "hub.conf",
  ]);
});

test("each file that a device needs is packed or named in a warning, and no private key is packed", async () => {
  const office = new TestOffice();
  await office.create();
  office.write("proxy.pem", office.read("ca.pem"));
  office.write("both.pem", office.read("ca.pem") + office.read("ca-key.pem"));
  const proxy =
    'proxy { url: "https://p.invalid:1", tls { ca_file: proxy.pem, cert_file: both.pem, key_file: site.pem } }';
  office.write(
    "device.conf",
    office.read("device.conf").replace(/urls.*/, `url: "wss://hub.invalid", ${proxy}`),
  );
  office.write(
    "device-ports.conf",
    office
      .read("device-ports.conf")
      .replace("mqtt {", "$& tls { cert_file: m.pem, key_file: hub-key.pem },"),
  );
  const packed = Object.keys(office.device().files).filter((name) => name.endsWith(".pem"));
  deepEqual(packed.sort(), ["config/ca.pem", "config/proxy.pem"]);
  deepEqual(office.warnings.match(/\S+(?= is not packed)/g)?.sort(), [
    "config/both.pem",
    "config/site.pem",
    "hub-key.pem",
    "m.pem",
  ]);
});
