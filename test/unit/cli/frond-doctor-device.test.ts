/** `frond doctor` for a device: its login at the hub, the unit's access to its files, and a fleet's settings. */
import { deepEqual, equal, match } from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, chownSync, copyFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test, type TestContext } from "node:test";
import { nkeys } from "@nats-io/transport-node";
import { checkFileAccess } from "../../../src/cli/frond/commands/doctor/file-access.ts";
import { Examination } from "../../../src/cli/frond/commands/doctor/finding.ts";
import { tryLogins } from "./doctor-logins.ts";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import type { Unit } from "../../../src/cli/frond/commands/doctor/service.ts";
import { checkManagedFolder } from "../../../src/cli/frond/commands/doctor/stores.ts";
import { loadConfig } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../server/peers.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";
import { makeCertificates } from "../transports/certificates.ts";
import { Desk } from "./frond-helpers.ts";

const certificates = makeCertificates();
const TRUST = `tls { ca_file: "${certificates.ca}", timeout: 60 }`;

function saved(text: string, folder = directory()): string {
  const file = join(folder, "server.conf");
  writeFileSync(file, text);
  return file;
}

const leaf = (urls: readonly string[], more = TRUST): string =>
  saved(
    `leafnodes { reconnect: 60, remotes: [{ urls: ${JSON.stringify(urls)}, no_randomize: true, ${more} }] }`,
  );

async function hub(t: TestContext, name: "server" | "other" | null = "server") {
  const tls = name && {
    certFile: certificates[`${name}Cert`],
    keyFile: certificates[`${name}Key`],
    timeout: 60_000,
  };
  const authorization = { user: "a", password: "p", timeout: 60_000 };
  const { server } = await start(t, {
    leafnodes: { port: -1, authorization, ...(tls && { tls }) },
  });
  const { port } = new URL(server.leafUrl);
  const [dead] = await reservePorts(1);
  return {
    right: `nats://a:p@127.0.0.1:${port}`,
    wrong: `nats://a:q@127.0.0.1:${port}`,
    dead: `nats://a:p@127.0.0.1:${dead}`,
    client: server.clientUrl,
  };
}

slowTest("a trial login tells a refusal from a hub that does not answer", async (t) => {
  const { right, wrong, dead, client } = await hub(t);
  const cases = [
    [leaf([right]), /^accepted $/],
    [leaf([dead, right]), /^accepted $/],
    [leaf([dead]), /^unanswered /],
    [leaf([wrong]), /^refused .*credentials/],
    [leaf([wrong, dead]), /^refused .*credentials/],
    [leaf([dead, wrong]), /^refused .*credentials/],
    [leaf([right], ""), /^refused .*certificate/],
    [leaf([(await hub(t, "other")).right]), /^refused .*certificate/],
    [leaf([(await hub(t, null)).right]), /^refused /],
    [leaf([client], ""), /^refused .*port/],
    [leaf([wrong], "disabled: true"), /^$/],
  ] as const;
  await Promise.all(
    cases.map(async ([file, expected]) => {
      const logins = await tryLogins(file);
      match(logins.map(({ outcome, reason }) => `${outcome} ${reason}`).join(), expected);
    }),
  );
});

slowTest("only a refusal fails the doctor, and only with --require-login", async (t) => {
  const { right, wrong, dead } = await hub(t);
  const desk = new Desk(t);
  const doctor = (file: string, ...flags: string[]) => desk.run(["doctor", "-c", file, ...flags]);
  equal((await doctor(leaf([right, dead]), "--require-login")).code, 0);
  const misnamed = (await hub(t, "other")).right;
  equal((await doctor(leaf([right, misnamed]), "--require-login")).code, 1);
  for (const more of [TRUST, `${TRUST}, fleet { store: memory }`]) {
    equal((await doctor(leaf([wrong], more))).code, 0);
    const refused = await doctor(leaf([wrong], more), "--require-login");
    match(refused.out, /error: the login at 127\.0\.0\.1:\d+ failed/);
    const silent = await doctor(leaf([dead], more), "--require-login");
    match(silent.out, /warning: the hub could not be asked/);
    deepEqual([refused.code, silent.code], [1, 0]);
  }
});

const SERVICE = { name: "frond", uid: 54_321, groups: [54_321, 54_322] };
const FILES = ["server.conf", "more.conf", "ca.pem", "cert.pem", "key.pem", "keys/device.creds"];
const POSIX = { skip: process.platform === "win32" };
const AS_ROOT = { skip: process.geteuid?.() !== 0 && "it needs root" };

/** A device whose files everybody can read. `errors` names paths without their folder. */
function installed() {
  const folder = directory();
  const at = (file: string): string => join(folder, file);
  mkdirSync(at("keys"));
  writeFileSync(at("keys/device.creds"), "");
  symlinkSync("keys/device.creds", at("link.creds"));
  copyFileSync(certificates.ca, at("ca.pem"));
  copyFileSync(certificates.serverCert, at("cert.pem"));
  copyFileSync(certificates.serverKey, at("key.pem"));
  writeFileSync(
    at("more.conf"),
    `mqtt { tls { cert_file: "${at("cert.pem")}", key_file: "${at("key.pem")}" } }`,
  );
  const configure = (creds: string): string =>
    saved(
      `include "more.conf"
      leafnodes { remotes: [{ url: "tls://localhost:1", credentials: "${creds}", tls { ca_file: "${at("ca.pem")}" } }] }`,
      folder,
    );
  const file = configure(at("keys/device.creds"));
  for (const name of FILES) chmodSync(at(name), 0o644);
  for (const name of [".", "keys"]) chmodSync(at(name), 0o711);
  const errors = (unit: Partial<Unit> = {}): string => {
    const exam = new Examination(file, loadConfig(nodeHost(), file));
    const workingDirectory = at("state/".repeat(20));
    const sandbox = { writable: null, readsAllFiles: false, hides: () => false };
    checkFileAccess(exam, {
      user: SERVICE,
      workingDirectory,
      stateDirectory: undefined,
      ...sandbox,
      ...unit,
    });
    const found = exam.findings.filter(({ severity }) => severity === "error");
    return found
      .map(({ problem, fix }) => `${problem}; ${fix}`.replaceAll(`${folder}/`, ""))
      .join("\n");
  };
  return { at, configure, errors };
}

test("each named file that the unit's user cannot read is an error", POSIX, () => {
  const { at, errors } = installed();
  equal(errors(), "");
  for (const file of FILES) {
    chmodSync(at(file), 0o600);
    equal(errors(), `the user frond cannot read ${file}; run "chown frond ${file}"`);
    equal(errors({ readsAllFiles: true }), "");
    chmodSync(at(file), 0o644);
  }
});

test(
  "a closed folder, the unit's sandbox and its working directory can each hide a file",
  POSIX,
  () => {
    const { at, configure, errors } = installed();
    configure(at("link.creds"));
    match(errors({ hides: (path) => path.includes("/keys/") }), /unit hides .*device\.creds/);
    chmodSync(at("keys"), 0o700);
    match(errors(), /cannot read link\.creds; run "chmod a\+x .*keys"/);
    configure(relative(".", at("link.creds")));
    match(errors(), /the service looks for .*link\.creds in state/);
  },
);

test("a supplementary group gives access", AS_ROOT, () => {
  const { at, errors } = installed();
  chmodSync(at("ca.pem"), 0o640);
  match(errors(), /cannot read ca\.pem/);
  chownSync(at("ca.pem"), 0, 54_322);
  equal(errors(), "");
});

test("an ACL gives or removes access, whatever the mode shows", AS_ROOT, (t) => {
  const { at, errors } = installed();
  chmodSync(at("ca.pem"), 0o600);
  if (spawnSync("setfacl", ["-m", `u:${SERVICE.uid}:r`, at("ca.pem")]).status !== 0)
    return t.skip("it needs setfacl and a file system with ACLs");
  equal(errors(), "");
  execFileSync("setfacl", ["-m", `u:${SERVICE.uid}:-`, at("key.pem")]);
  match(errors(), /cannot read key\.pem/);
});

test("the unit must be able to write the folder of a file with config_keys", POSIX, () => {
  const folder = directory();
  const fleet = `fleet { config_keys: ["${nkeys.createUser().getPublicKey()}"] }`;
  const file = saved(
    `leafnodes { remotes: [{ url: "nats://a:p@localhost:1", ${fleet} }] }`,
    folder,
  );
  const fixes = (writable: string[] | null): string => {
    const exam = new Examination(file, loadConfig(nodeHost(), file));
    const paths = { workingDirectory: "/", stateDirectory: undefined, writable };
    checkManagedFolder(exam, { user: SERVICE, ...paths, readsAllFiles: false, hides: () => false });
    return exam.findings.map(({ fix }) => fix).join();
  };
  match(fixes(null), /chown/);
  chmodSync(folder, 0o777);
  equal(fixes(null), "");
  match(fixes(["/var/lib/frond"]), /^move /);
});

/** The severity and the option of each advice about a fleet's settings. */
const advice = (...texts: string[]): string[] =>
  examine(texts.map((text) => saved(text)))
    .flatMap(({ severity, fix }) => {
      const option = /^(?:add|set) (request_isolation|isolate|compression):/.exec(fix)?.[1];
      return option === undefined ? [] : `${severity} ${option}`;
    })
    .sort();
const deviceText = (more: string): string =>
  `leafnodes { remotes: [{ url: "nats://a:p@localhost:7422", ${more} }] }`;
const hubText = (more = ""): string => `jetstream {}\nleafnodes { port: 7422, ${more} }\n`;

test("a device is advised to request isolation until its file decides", () => {
  deepEqual(advice(deviceText("fleet: true")), ["warning request_isolation"]);
  for (const more of [
    "",
    "fleet: true, request_isolation: true",
    "fleet: true, request_isolation: false",
  ])
    deepEqual(advice(deviceText(more)), []);
});

test("a fleet's hub is advised to isolate its devices and to compress cheaply", () => {
  const device = deviceText("fleet: true, request_isolation: true");
  const login =
    'authorization { users: [{ user: a, password: p, permissions { publish: "fleet.status.a" } }] }';
  deepEqual(advice(hubText()), ["note compression", "note isolate"]);
  for (const texts of [[hubText(), device], [hubText() + login]])
    deepEqual(advice(...texts), ["warning compression", "warning isolate"]);
  for (const mode of ["s2_fast", "off"])
    deepEqual(advice(hubText(`isolate: true, compression: ${mode}`), device), []);
});

test("no isolation is advised around a server between devices and their hub", () => {
  const site = hubText('remotes: [{ url: "nats://localhost:7500" }]');
  deepEqual(advice(site, deviceText("fleet: true")), []);
});
