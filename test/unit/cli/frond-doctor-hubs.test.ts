/** `frond doctor` on a hub's file: open route and gateway ports, and files for nats-server. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { examine } from "../../../src/cli/frond/commands/doctor/run-checks.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { slowTest } from "../../support/slow.ts";
import { makeCertificates } from "../transports/certificates.ts";
import { Desk } from "./frond-helpers.ts";

function saved(text: string): string {
  const file = join(directory(), "hub.conf");
  writeFileSync(file, text);
  return file;
}

/** The errors and warnings, one per line, except for the open client port. */
function report(text: string, isForNatsServer = false): string {
  const file = saved(text);
  return examine([file], isForNatsServer ? [file] : [])
    .filter(({ severity, problem }) => severity !== "note" && !problem.includes("join as a client"))
    .map(({ severity, problem, why, fix }) => `${severity}: ${problem}; ${why}; ${fix}`)
    .join("\n");
}

const { serverCert, serverKey, ca } = makeCertificates();
const CERTIFICATE = `cert_file: "${serverCert}", key_file: "${serverKey}"`;
const TOKEN = "authorization { token: t }";

for (const [block, kind] of [
  ["cluster", "route"],
  ["gateway", "gateway"],
]) {
  const isOpen = (members: string, clients = TOKEN): boolean =>
    report(`${clients}\n${block} { name: hub, port: 6222, ${members} }`).includes(
      `error: the ${kind} port 0.0.0.0:6222 is open`,
    );

  test(`a ${kind} port without a login is reported beside each kind of client login`, () => {
    const logins = [
      TOKEN,
      "accounts { A { users: [{ user: a, password: p }] } }",
      "leafnodes { port: 7422, authorization { user: a, password: p } }",
      "websocket { port: 8080, no_tls: true, authorization { token: t } }",
      `tls { ${CERTIFICATE}, verify: true }`,
      `tls { ${CERTIFICATE}, verify_and_map: true }`,
    ];
    deepEqual(
      logins.filter((clients) => !isOpen("", clients)),
      [],
    );
    equal(isOpen("", ""), false);
  });

  test(`a password, a private authority, a declaration or a loopback address settles a ${kind} port`, () => {
    equal(isOpen("authorization { timeout: 2 }"), true);
    equal(isOpen(`tls { ${CERTIFICATE} }`), true);
    equal(isOpen("authorization { user: r, password: p }"), false);
    equal(isOpen(`tls { ${CERTIFICATE}, ca_file: "${ca}" }`), false);
    const declared = `server_metadata { "frond.open_ports": "${block}" }`;
    equal(report(`${TOKEN}\n${block} { name: hub, port: 6222 }\n${declared}`), "");
    for (const address of ["127.0.0.1:6222", "[::1]:6222"])
      equal(report(`${TOKEN}\n${block} { name: hub, listen: "${address}" }`), "");
  });
}

const MEMBER = `server_name: hub-1
jetstream { store_dir: js, domain: hub }
cluster { name: hub, port: 6222, routes: ["nats://127.0.0.1:6223"] }
`;

test("what only nats-server can run is an error for Frond, which names the flag", () => {
  for (const text of [MEMBER, "prof_port: 6060", "ocsp { mode: always }"]) {
    equal(report(text, true), "");
    match(report(text), /^error: .*--nats-server/s);
    doesNotMatch(report(text), /will not start/);
  }
});

test("a file for nats-server gets the other checks, and must not have Frond's options", () => {
  match(report(MEMBER + TOKEN, true), /^warning: the route port/);
  match(report(`${MEMBER}prot: 4222`, true), /^error: unknown field "prot"/);
  match(report(MEMBER.replace("server_name: hub-1", ""), true), /^warning: .*no server_name/);
  const system = "accounts { SYS { jetstream: enabled } }\nsystem_account: SYS";
  match(report(MEMBER + system, true), /^error: .*on the system account/);
  const spools = 'leafnodes { spools: [{ user: a, subjects: ["a"] }] }';
  match(report(MEMBER + spools, true), /^error: .*Frond's option "spools"/);
});

slowTest("--nats-server names files of its own, or applies to those of -c", async (t) => {
  const desk = new Desk(t);
  const [hub, leaf] = [saved(MEMBER), saved("max_payload: 1KB\nlog_format: json")];
  const doctor = (...args: string[]) => desk.run(["doctor", ...args]);
  equal((await doctor("-c", hub)).code, 1);
  equal((await doctor("-c", hub, "--nats-server")).code, 0);
  const both = await doctor("-c", leaf, "--nats-server", hub);
  equal(both.code, 0);
  match(both.out, /max_payload is 1048576 here and 1024 in/);
  match((await doctor("--nats-server")).err, /required option '-c/);
});
