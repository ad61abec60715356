/** A running fleet whose signing key lacks the permission for results gets it, as troubleshooting.md says. */
import { deepEqual, equal } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { start } from "../unit/server/peers.ts";
import { reservePorts } from "../support/ports.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  runCli,
  Running,
  skipWithout,
  until,
} from "./servers.ts";

const OLD_PERMISSIONS = [
  "--pub-allow telemetry.NAME.> fleet.status.NAME",
  "$JS.ACK.FLEET_COMMANDS.NAME.> $JS.ACK._.*.FLEET_COMMANDS.NAME.>",
  "--sub-allow fleet.deliver.NAME _INBOX.NAME.>",
]
  .join(" ")
  .replaceAll("NAME", "{{name()}}");

for (const kind of [natsServer, frondServer]) {
  test(
    `a connected device can report results after one edit and a reload of ${kind.name}`,
    { skip: skipWithout(kind) },
    async (t) => {
      const dir = directory();
      const [port, leafPort] = await reservePorts(2);
      const attempt = (line: string) => runCli(frondCli, dir, ...line.split(" "));
      const frond = (line: string): string => {
        const { code, out, err } = attempt(line);
        equal(code, 0, `${line}: ${out}${err}`);
        return out;
      };
      const listeners = `listen: "127.0.0.1:${port}"\nleafnodes { listen: "127.0.0.1:${leafPort}" }`;
      const configure = (): void => {
        const text = `${frond("auth operator config")}${listeners}\njetstream { store_dir: js }\n`;
        writeFileSync(join(dir, "hub.conf"), text);
      };
      frond("auth operator add Acme");
      frond("auth account add pumps --jetstream");
      frond(`auth account keys add pumps device ${OLD_PERMISSIONS}`);
      frond("auth user add office pumps --credential office.creds");
      frond("auth user add pump pumps --key device --credential pump.creds --expire 90d");
      configure();
      const hub = new Running(t, [...kind.command, "-c", "hub.conf"], dir);
      await hub.said(/Server is ready/);
      const fleet = `--server 127.0.0.1:${port} --creds office.creds --timeout 60s fleet`;
      frond(`${fleet} init pump`);
      frond(`${fleet} request pump valve close --id shut --no-wait`);

      const credentials = join(dir, "pump.creds");
      const remotes = [{ url: `nats://127.0.0.1:${leafPort}`, credentials, fleet: true }];
      const { server } = await start(t, { storeDir: directory(), leafnodes: { remotes } });
      const done: string[] = [];
      server.subscribe("commands.pump.valve", (request) => {
        done.push(request.string());
        request.respond("closed");
      });
      await until("the request", () => done.length > 0);
      equal(attempt(`${fleet} result shut`).code, 1);

      frond("auth account edit pumps --fleet");
      configure();
      hub.child.kill("SIGHUP");
      // Each command blocks this process, and with it the handshake of the device.
      await until("the new link", () =>
        server.remotes.list().some(({ state, flaps }) => state === "up" && flaps > 0),
      );
      await until("the result", () => attempt(`${fleet} result shut`).code === 0);
      deepEqual(done, ["close"]);
    },
  );
}
