/** `frond fleet audit` and `frond spool resend` with the generated files, below both kinds of hub. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { connectAsync } from "mqtt";
import { type AuditRow, FleetManager } from "../../../src/office/manager/index.ts";
import { frondServer, natsServer, skipWithout, until } from "../servers.ts";
import { blockOf } from "./manual.ts";
import { Site, stop } from "./site.ts";

const BULK = "x".repeat(20_000);

/** Publishes with each quality of service in turn. */
async function measure(site: Site, count: number): Promise<void> {
  const sensor = await connectAsync(`mqtt://127.0.0.1:${site.ports.deviceMqttPort}`);
  for (let n = 0; n < count; n++)
    await sensor.publishAsync("tank/level", BULK, { qos: n % 2 ? 1 : 2 });
  await sensor.endAsync();
}

for (const kind of [frondServer, natsServer])
  test(
    `a restored ${kind.name} is audited and repaired`,
    { skip: skipWithout(kind) },
    async (t) => {
      const site = await Site.create(t);
      let hub = await site.startHub(kind);
      site.run("frond fleet issue acme pump-1; frond fleet issue acme --reader backend --force");
      site.run("frond fleet install acme/readers/backend.tar --dir .");
      site.install("pump-1");
      await site.start("pump-1");
      const restart = async (script: string): Promise<void> => {
        await stop(hub);
        site.run(script);
        hub = await site.start("hub", kind);
        await site.lists("pump-1", { state: "online" });
      };
      const audit = (context: string): [code: number | null, state: string, gaps: string[]] => {
        const { code, stdout } = site.shell(
          `frond --context ${context} fleet audit --since 1h --json`,
        );
        const [{ state, gaps }] = JSON.parse(stdout) as [AuditRow];
        return [code, state, gaps.map(({ count, cause }) => `${count} ${cause}`)];
      };
      await measure(site, 20);
      await site.stored(20);
      await restart("cp -a hub/data copy");
      const middle = new Date().toISOString();
      await measure(site, 40);
      await site.stored(60);

      await t.test("a reader's audit reads no payloads", async () => {
        const nc = await connect({
          servers: `localhost:${site.ports.port}`,
          authenticator: credsAuthenticator(Buffer.from(site.read("acme-backend.creds"))),
          tls: { ca: site.read("acme/ca.pem") },
          inboxPrefix: "_INBOX.backend",
        });
        t.after(() => nc.close());
        const rows = await new FleetManager(nc, { timeout: 60_000 }).audit({ since: 3_600_000 });
        deepEqual(rows, [
          { name: "pump-1", state: "complete", gaps: [], unknown: [], unchecked: 0 },
        ]);
        ok(nc.stats().inBytes < 3 * BULK.length, `${nc.stats().inBytes} bytes`);
      });

      await t.test("the recipe's commands fetch each reading once", async () => {
        await restart("rm -r hub/data; cp -a copy hub/data");
        deepEqual(audit("acme-backend"), [1, "gaps", ["40 missing_at_hub"]]);
        site.refuses(
          "frond --context acme-backend fleet audit --since 1h --repair",
          /cannot ask for a repair/,
        );
        const [repair = "", check = ""] = blockOf("fleets/fleet-recipes", "--repair").split("\n");
        site.refuses(repair, /40 missing at the hub\n.*sends 40 readings again/);
        site.shell(repair);
        await until("a complete record", () => site.shell(check).code === 0);
        deepEqual(await site.stored(60), { "telemetry.pump-1.tank.level": 60 });
      });

      await t.test("the device's own command sends a period again", async () => {
        await restart("rm -r hub/data; cp -a copy hub/data");
        match(
          site.run(`cd pump-1; frond spool resend -c server.conf --since ${middle}`),
          /sends 40 messages again/,
        );
        equal((await site.stored(60))["telemetry.pump-1.tank.level"], 60);
        deepEqual(audit("acme"), [0, "complete", []]);
      });
    },
  );
