/** The example rules, evaluated by promtool on what `frond fleet serve` reports about real faults. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { FleetManager } from "../../../src/office/manager/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../../unit/server/peers.ts";
import { frondCli, frondServer, Running, skipWithout, until } from "../servers.ts";
import { checkAlerts, promtool } from "./alert-rules.ts";
import { Office, startHub } from "./office.ts";
import { addReadingsStream, ago, plant, stamped } from "./readings.ts";

/** The authority has 20 days left, and the hub's certificate 2. */
const CERTIFICATES = `key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
openssl req -x509 $key -days 20 -subj /CN=root -keyout ca-key.pem -out ca.pem
openssl req -x509 $key -days 2 -subj /CN=hub -addext subjectAltName=IP:127.0.0.1 -CA ca.pem -CAkey ca-key.pem -keyout key.pem -out hub.pem`;

test(
  "each fault of a fleet raises its alert, and a dead hub clears none",
  { skip: skipWithout(promtool) },
  async (t) => {
    const { server: hub } = await start(t, {
      port: -1,
      jetstream: true,
      storeDir: directory(),
      leafnodes: { host: "127.0.0.1", port: -1 },
    });
    const fleet = new FleetManager(await hub.connect(), { timeout: 60_000 });
    await fleet.init();
    await fleet.add("a");
    const spool = { subjects: ["telemetry.>"], confirm: "stream" as const, maxMsgs: 5 };
    const { server: device } = await start(t, {
      storeDir: directory(),
      leafnodes: { remotes: [{ url: hub.leafUrl, fleet: { name: "a" }, spool }] },
    });
    const serving = new Running(
      t,
      [...frondCli.command, "--no-context", "-s", hub.clientUrl, "fleet", "serve", "--port", "0"],
      directory(),
    );
    await serving.said(/\/metrics/);
    const scrape = (pattern: RegExp) =>
      until(`${pattern}`, async () => {
        const text = await (await fetch(/\S+\/metrics/.exec(serving.text)?.[0] ?? "")).text();
        return pattern.test(text) && text;
      });
    const healthy = await scrape(/^frond_device_up.* 1$[^]*^frond_device_discarded/m);
    for (let i = 0; i < 50; i++) device.publish("telemetry.a.level", `${i}`);
    hub.publish("commands.typo.valve", "close");
    await fleet.add("b");
    const faulty = await scrape(/name="b"[^]*stray_commands[^]*"discards"[^]*spool_full/);
    await hub.stop();
    const dead = await scrape(/^frond_fleet_complete 0/m);
    checkAlerts([healthy, healthy], []);
    checkAlerts(
      [healthy, faulty],
      ["FrondDeviceDiscarding", "FrondDeviceProblem", "FrondFleetHubProblem"],
    );
    checkAlerts(
      [healthy, faulty, dead],
      ["FrondDeviceDiscarding", "FrondDeviceOffline", "FrondFleetIncomplete"],
    );
  },
);

test("frond fleet warns about the hub's certificate and its authority", async (t) => {
  const cwd = directory();
  execFileSync("sh", ["-ec", CERTIFICATES], { cwd, stdio: "ignore" });
  const tls = { certFile: join(cwd, "hub.pem"), keyFile: join(cwd, "key.pem"), timeout: 60_000 };
  const { server: hub } = await start(t, { port: -1, jetstream: true, storeDir: cwd, tls });
  await new FleetManager(await hub.connect(), { timeout: 60_000 }).init();
  const list = new Running(
    t,
    [...frondCli.command, "--no-context", "-s", hub.clientUrl, "--tlsca", "ca.pem", "fleet"],
    cwd,
  );
  await list.said(/certificate "hub" expires in .*\n.*authority "root" expires in/);
});

test(
  "a dead sensor raises an alert, and so does a failed check",
  { skip: skipWithout(promtool) },
  async (t) => {
    const hub = await startHub(t, frondServer, 1, ["enabled"]);
    const o = await Office.open(t, hub);
    const args = `--no-context -s nats://u0:p@${hub} fleet serve --readings --port 0`.split(" ");
    const serving = new Running(t, [...frondCli.command, ...args], directory());
    await serving.said(/\/metrics/);
    const fires = async (pattern: RegExp, alerts: readonly string[]): Promise<void> => {
      const scrape = await until(`${pattern}`, async () => {
        const text = await (await fetch(/\S+\/metrics/.exec(serving.text)?.[0] ?? "")).text();
        return pattern.test(text) && text;
      });
      checkAlerts([scrape, scrape], ["FrondDeviceOffline", ...alerts]);
    };
    await fires(/^frond_fleet_sensors_checked 0/m, ["FrondSensorsUnchecked"]);
    await addReadingsStream(o);
    await plant(o, 9, (i) => ["a.level", stamped(ago(7200 - 10 * i), i)]);
    await fires(/silent_sensors.*\} 1/, ["FrondDeviceWithoutReadings", "FrondSensorSilent"]);
  },
);
