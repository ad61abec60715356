/** The flags of `frond fleet create`, and the checks of an archive. `test/interop/generated` runs whole fleets. */
import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { packTar, type TarHeader } from "modern-tar";
import { type Files, manifestText, readArchive } from "../../../src/office/setup/archive.ts";
import { FleetFolder } from "../../../src/office/setup/folder.ts";
import { install } from "../../../src/cli/frond/commands/fleet/setup/install.ts";
import { Layout } from "../../../src/office/setup/install/layout.ts";
import { hubUrls, planOf } from "../../../src/office/setup/plan.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Desk } from "./frond-helpers.ts";
import { repoPath } from "../../support/root.ts";

const fixture = (name: string) => repoPath(`test/unit/cli/fleet-format-1/${name}`);

test("hosts are accepted as people type them", () => {
  const plan = planOf("acme", { hub: ["HUB.Example.com., [2001:DB8:0::1]", "bücher.example"] });
  deepEqual(hubUrls(plan, 1), [
    "tls://hub.example.com:1",
    "tls://[2001:db8::1]:1",
    "tls://xn--bcher-kva.example:1",
  ]);
});

test("a wrong flag is refused with its cause", () => {
  for (const host of [
    "",
    "0.0.0.0",
    "::",
    "a:7422",
    "tls://a",
    "../a",
    'a"b',
    "a b",
    "10.1.2",
    "*.a",
  ])
    throws(() => planOf("acme", { hub: [host] }), /is not a host name/, host);
  for (const [flags, reason] of [
    [{ hub: ["a", "b"] }, /cluster of two/],
    [{ hub: ["a", "b", "A"] }, /names a twice/],
    [{ port: 7422 }, /--port and --leaf-port are both 7422/],
    [{ deviceMqttPort: 70_000 }, /--device-mqtt-port must be/],
    [{ subjects: ["tank/#"] }, /MQTT topic/],
    [{ authority: 2 }, /--authority/],
  ] as const)
    throws(() => planOf("acme", { hub: ["a"], ...flags }), reason);
  throws(() => planOf("acme", {}), /needs --hub/);
  for (const name of ["my fleet", "SYSTEM", "a.json"])
    throws(() => planOf(name, { hub: ["a"] }), /cannot name a fleet/);
});

test("a member that moves keeps its number, in any order of the hosts", () => {
  const moved = planOf("acme", { hub: ["d", "c", "a"] }, planOf("acme", { hub: ["a", "b", "c"] }));
  deepEqual(
    moved.hubs.map(({ host, member }) => host + member),
    ["a1", "d2", "c3"],
  );
});

test("a unit's paths replace those of the archive, however they are written", () => {
  const state = "/var/lib/x";
  const layout = new Layout("/etc/x", {
    state,
    workingDirectory: state,
    owner: { uid: 1, groups: [1] },
  });
  const rewritten = (text: string, inUse?: string[]) =>
    layout.withPaths({ "server.conf": text, "config/device.conf": "" }, inUse);
  for (const [text, expected = text] of [
    [
      `store_dir = "./data"\ntls { CERT_FILE 'hub.pem', ca_file: "/a/ca.pem" }\ninclude "config/device.conf"`,
      `store_dir = "/var/lib/x"\ntls { CERT_FILE "/etc/x/hub.pem", ca_file: "/a/ca.pem" }\ninclude "../../var/lib/x/config/device.conf"`,
    ],
    ['# ü\r\n"jetstream": { "store": data }', '# ü\r\n"jetstream": { "store": "/var/lib/x" }'],
    [
      "K: k.pem\nws { tls { certs [{ key_file: $K }] } }",
      'K: "/etc/x/k.pem"\nws { tls { certs [{ key_file: $K }] } }',
    ],
    ['# store_dir: data\nserver_metadata { ca_file: a.pem, note: "store_dir: data" }'],
  ] as [string, string?][])
    equal(rewritten(text), expected);
  equal(rewritten("storedir: data", ["data"]), "storedir: data");
});

test("a folder and the archives of version 1 are read", async (t) => {
  const desk = new Desk(t);
  copyFileSync(fixture("fleet.json"), join(desk.home, "fleet.json"));
  const { record } = FleetFolder.open(desk.home);
  deepEqual(
    [hubUrls(planOf("acme", {}, record), 1), record.config?.serial],
    [["tls://localhost:1"], 0],
  );
  equal((await readArchive(fixture("pump-1.tar"))).manifest.account, record.account);
  const { code, err } = await desk.run([
    "fleet",
    "install",
    fixture("localhost.tar"),
    "--dir",
    "hub",
  ]);
  equal(code, 0, err);
  match(readFileSync(join(desk.home, "hub/server.conf"), "utf8"), /server_name: "acme-hub-1"/);
});

test("a damaged or foreign archive is refused before anything is written", async () => {
  const { manifest, files } = await readArchive(fixture("pump-1.tar"));
  const pack = (packed: Files, listed = packed, ...headers: TarHeader[]) =>
    packTar([
      ...Object.entries({
        "archive.json": manifestText({ manifest, files: listed }),
        ...packed,
      }).map(([name, body]) => ({
        header: { name, size: Buffer.byteLength(body) },
        body,
      })),
      ...headers.map((header) => ({ header })),
    ]);
  const dir = directory();
  const extras = [
    "../x",
    join(dir, "x"),
    "config/../../x",
    "config/x",
    "data/spool/x",
    "hub.pem",
    "__proto__",
  ];
  const { "config/ca.pem": _authority, ...fewer } = files;
  for (const [data, reason] of [
    ...extras.map((name) => [pack({ ...files, [name]: "x" }), /unexpected file/] as const),
    [pack(fewer, files), /lacks config\/ca.pem/],
    [pack({ ...files, "server.conf": "" }, files), /server.conf is damaged/],
    [pack({ ...files, "server.conf": "prot: 1" }), /unknown field/],
    [pack({ ...files, "archive.json": '{"version":2}' }), /newer release/],
    [
      pack(files, files, { name: "config", size: 0, type: "symlink", linkname: ".." }),
      /not a regular file/,
    ],
    [pack(files, files, { name: "server.conf", size: 0 }), /twice/],
    [readFileSync(fixture("pump-1.tar")).subarray(0, 3000), /complete/],
    ["", /complete/],
    [Buffer.alloc(9 * 2 ** 20), /larger than/],
  ] as const) {
    writeFileSync(join(dir, "bad.tar"), await data);
    await rejects(install(join(dir, "bad.tar"), { dir: join(dir, "device") }), reason);
    deepEqual(readdirSync(dir), ["bad.tar"]);
  }
});

test("a reader's archive of version 2 installs a context, and keeps one of another login", async (t) => {
  const desk = new Desk(t);
  const command = ["fleet", "install", fixture("reader.tar")];
  await desk.run(["context", "add", "acme-backend"]);
  match((await desk.run(command)).err, /another login/);
  for (const flags of [["--force"], []]) equal((await desk.run([...command, ...flags])).code, 0);
  match(
    (await desk.run(["context", "info", "acme-backend", "--json"])).out,
    /tls:\/\/localhost:4222[^]*_INBOX\.backend/,
  );
});

test("create without fronts ignores the variables of a connection", async (t) => {
  const desk = new Desk(t);
  const ca = join(desk.home, "acme/ca.pem");
  const env = { NATS_CA: ca, NATS_CERT: "later.pem", NATS_KEY: "later.key", NATS_TIMEOUT: "30" };
  const { code, err } = await desk.run(["fleet", "create", "acme", "--hub", "hub.invalid"], env);
  equal(code, 0, err);
  match(readFileSync(ca, "utf8"), /BEGIN CERTIFICATE/);
});
