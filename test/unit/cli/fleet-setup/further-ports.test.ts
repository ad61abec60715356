/** Further MQTT ports at the office, in `install` and in the doctor. */
import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { examineWithStores } from "../../../../src/cli/frond/commands/doctor/run-checks.ts";
import type { Service } from "../../../../src/office/setup/install/install.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";
import { issue, saved } from "../../transports/x509.ts";
import { install, PORTS, TestOffice } from "./office.ts";

const [PORT] = await reservePorts(1);
const office = new TestOffice();
await office.create();
const [original, ports] = [office.device(), office.read("device-ports.conf")];
const service: Service = {
  state: "running",
  start: async () => "started",
  enable() {},
  undo: async () => {},
};

function deviceWith(entry: string) {
  office.write("device-ports.conf", ports.replace(/^mqtt \{/m, `$& listeners: [{ ${entry} }],`));
  return office.device();
}

async function installed(): Promise<string> {
  const dir = directory();
  await install(dir, original);
  return dir;
}

test("the office issues no device whose further port would have no login", () => {
  throws(() => deviceWith('listen: "0.0.0.0:8883"'), /would not start.*:8883 needs a login/);
});

// Only Linux has a second loopback address by default.
for (const [what, host, port, skip] of [
  ["a further port", "127.0.0.1", PORT, false],
  [
    "the first port's number at another address",
    "127.0.0.2",
    PORTS.deviceMqttPort,
    process.platform !== "linux",
  ],
] as const)
  test(`install refuses ${what} while another program has it`, { skip }, async (t) => {
    const device = deviceWith(`listen: "${host}:${port}", allow_anonymous: true`);
    const [dir, other] = [await installed(), createServer().listen(port, host)];
    t.after(() => other.close());
    await once(other, "listening");
    const refusal = new RegExp(`further MQTT port ${port} is in use.*device-ports.conf`);
    await rejects(install(dir, device, { service }), refusal);
    await once(other.close(), "close");
    equal(await install(dir, device, { service }), "");
    // The installed server now holds the port itself.
    await once(other.listen(port, host), "listening");
    equal(await install(dir, device, { service }), "");
  });

test("install needs a further port's certificate on the device", async () => {
  const tls = 'tls { cert_file: "sensors.pem", key_file: "sensors.key", verify: true }';
  const [dir, device] = [await installed(), deviceWith(`listen: "127.0.0.1:${PORT}", ${tls}`)];
  match(office.warnings, /sensors.pem is not packed/);
  await rejects(install(dir, device, { service }), /needs .*sensors.pem/);
  saved(issue({ subject: "/CN=pump-1" }), dir, "sensors");
  equal(await install(dir, device, { service }), "");
});

test("the doctor shows each port, and names an open one and an expiring certificate", async () => {
  const { certFile, keyFile } = saved(issue({ subject: "/CN=site", days: 2 }));
  const files = `cert_file: ${JSON.stringify(certFile)}, key_file: ${JSON.stringify(keyFile)}`;
  const file = join(directory(), "server.conf");
  writeFileSync(
    file,
    `listen: "127.0.0.1:4222", jetstream { store_dir: ${JSON.stringify(directory())} }
    no_auth_user: local, authorization { users: [{ user: local }] }
    mqtt { listen: "127.0.0.1:1883", listeners: [
      { listen: "0.0.0.0:1884" }
      { listen: "0.0.0.0:1885", allow_anonymous: true }
      { listen: "0.0.0.0:8883", tls { ${files}, verify: true } }
    ] }`,
  );
  const { findings, servers } = await examineWithStores([file]);
  const guest = 'all rights in $G, as "local"';
  deepEqual(
    servers[0]?.ports.slice(1).map(({ address, tls, stranger }) => [address, tls, stranger]),
    [
      ["127.0.0.1:1883", "off", guest],
      ["0.0.0.0:1884", "off", "nothing (needs a login)"],
      ["0.0.0.0:1885", "off", guest],
      ["0.0.0.0:8883", "on", "nothing (needs a certificate)"],
    ],
  );
  const textAt = (line: number): string =>
    findings.flatMap((one) => (one.place?.line === line ? [one.problem, one.fix] : [])).join("\n");
  equal(textAt(4), "");
  match(textAt(5), /anyone may join as an MQTT client at 0.0.0.0:1885\nremove allow_anonymous/);
  match(textAt(6), /expires at/);
});
