/** Follows examples/fleet/README.md, with local addresses and folders in place of its machines. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { Production } from "./fleet-example.ts";
import { natsCli, natsServer, ServerUnderTest, skipWithout, until } from "./servers.ts";

test(
  "the production fleet answers a request that was sent before the device started",
  { skip: skipWithout(natsServer, natsCli) },
  async (t) => {
    const fleet = await Production.create(t);
    const { office, device } = fleet;
    const members = await fleet.startHub();
    for (const member of members) match(member.text, /hub.conf: nothing found/);
    office.run("fleet init");
    office.run("fleet request");

    const server = fleet.startDevice();
    await server.said(/Connected leafnode/);
    device.run("reply commands");
    let last = "";
    await until(
      () => `the result and the reading:\n${last}`,
      () => {
        const { code, text } = office.attempt("fleet result");
        last = text;
        return code === 0 && text.includes("VALUE");
      },
    );
    match(last, /closed.*\ntelemetry\.pump-1\.level +\S+Z +\d+ \w+ +(Arrived .*)?4\.2\n/s);

    await t.test("the running device opts in to signed changes, and applies one", async () => {
      office.run("fleet key");
      device.copy(office, "config.pub");
      device.run("config_keys");
      server.child.kill("SIGHUP");
      await server.said(/Reloaded server configuration/);
      office.copy(device, "config/device.conf", "device.conf");
      const { code, text } = office.shell(`sed -i s/1GB/2GB/ device.conf
        frond fleet sign --key config.key --serial 1 device.conf > change
        frond --context office fleet request pump-1 frond.config --file change`);
      equal(code, 0, text);
      match(device.shell("cat config/device.conf").text, /max_bytes: 2GB/);
    });

    await t.test("a renewed certificate keeps the names of a moved hub", () => {
      office.shell("sed -i 's/^subjectAltName=/&DNS:moved.test,/' hub.ext");
      office.run("hub.csr");
      match(office.shell("openssl x509 -in hub.pem -text").text, /DNS:moved\.test, DNS:localhost/);
    });

    await t.test("a server with a device's certificate cannot join the hub", async (inner) => {
      const config = `listen: "127.0.0.1:-1"
      cluster {
        name: hub, listen: "127.0.0.1:-1", routes: ["tls://hub-1.example.com:6222"]
        tls { cert_file: "/etc/frond/local.pem", key_file: "/etc/frond/local-key.pem", ca_file: "/etc/frond/ca.pem" }
      }`;
      const refusal = /TLS route handshake error.*certificate/;
      doesNotMatch(members[0]?.text ?? "", refusal);
      await ServerUnderTest.start(inner, natsServer, device.local(config));
      await members[0]?.said(refusal);
    });
  },
);
