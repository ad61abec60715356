/** Configuration changes with the real commands and a real device process, below nats-server. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { credsAuthenticator } from "@nats-io/transport-node";
import { readConfigKey, signChange } from "../../src/office/setup/signing.ts";
import { FleetManager } from "../../src/office/manager/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { reservePorts } from "../support/ports.ts";
import { PATIENT } from "../support/until.ts";
import { connectAgain, frond, Victim } from "./fleet-cluster.ts";
import { frondCli, frondServer, natsServer, runCli, skipWithout, until } from "./servers.ts";

/** Kills the server once, between a change's reload and its rename. */
const KILL_AT_RENAME = `const fs = require("node:fs"), rename = fs.renameSync;
fs.renameSync = (from, to) => {
  if (!from.endsWith(".next") || fs.existsSync("killed")) return rename(from, to);
  fs.writeFileSync("killed", "");
  process.kill(process.pid, "SIGKILL");
};`;

test(
  "a device moves to WebSocket and a new JWT with its backlog, amid a crash and reloads, and stays repairable",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const dir = directory();
    const run = (line: string): string => frond(dir, ...line.split(" "));
    const [clients, leaves, websocket, local] = await reservePorts(4);
    mkdirSync(join(dir, "managed"));
    run("auth operator add Acme");
    run("auth account add pumps --fleet");
    run("auth user add office pumps --credential office.creds");
    run("auth user add pump pumps --key device --credential managed/device.creds --expire 1d");
    run("auth user creds device2.creds pump pumps --expire 90d");
    const hub = `listen: "127.0.0.1:${clients}", jetstream { store_dir: hub }\n${run("auth operator config")}
    leafnodes { listen: "127.0.0.1:${leaves}", isolate: true }, websocket { listen: "127.0.0.1:${websocket}", no_tls: true }`;
    await new Victim(t, natsServer, dir, "hub", hub).start();
    const authenticator = credsAuthenticator(readFileSync(join(dir, "office.creds")));
    const office = new FleetManager(
      await connectAgain(t, { servers: `127.0.0.1:${clients}`, authenticator }),
    );
    await office.init();
    await office.add("pump");

    const key = run("fleet key config.key").trim();
    const config = (url: string, creds: string, more = ""): string =>
      `leafnodes { remotes: [{ url: "${url}", credentials: "${creds}", request_isolation: true
      spool { subjects: ["telemetry.>"], confirm: stream }
      fleet { strip_prefix: true, config_keys: [${key}] }\n${more}\n}] }`;
    writeFileSync(
      join(dir, "managed/device.conf"),
      config(`nats://127.0.0.1:${leaves}`, "device.creds"),
    );
    const command = [...frondServer.command, "-a", "127.0.0.1", "-p", `${local}`, "--name", "pi"];
    writeFileSync(join(dir, "kill.cjs"), KILL_AT_RENAME);
    command.splice(1, 0, "--require", "./kill.cjs");
    const device = new Victim(
      t,
      { ...frondServer, command },
      dir,
      "server",
      'store_dir: data\ninclude "managed/device.conf"',
    );
    await device.start();
    const send = async (id: string, change: string): Promise<string> => {
      await office.request("pump", "frond.config", change, { id });
      const answer = async (): Promise<string> =>
        new TextDecoder().decode((await office.results(id))[0]?.data);
      await until(id, async () => (await answer()) !== "");
      return answer();
    };
    const sign = (serial: number, text: string): string =>
      signChange(readConfigKey(join(dir, "config.key")), serial, text, []);

    match(await send("port", sign(1, config(`ws://127.0.0.1:${clients}`, "device.creds"))), /^ws:/);
    const url = `ws://127.0.0.1:${websocket}`;
    writeFileSync(
      join(dir, "next.conf"),
      config(url, "device2.creds", 'deny_imports: ["commands.>"]'),
    );
    const change = run("fleet sign --key config.key --serial 1 next.conf device2.creds");
    ok(!/SU[A-Z2-7]{56}/.test(change), "the seed stays in the office");
    const program = await connectAgain(t, { servers: `127.0.0.1:${local}` });
    for (let i = 0; i < 50; i++) program.publish("telemetry.pump.level", `${i}`);
    await program.drain();
    const moved = send("move", change);
    await device.running.ended();
    await device.start();
    const reloads = setInterval(() => device.running.child.kill("SIGHUP"), 20);
    equal(await moved.finally(() => clearInterval(reloads)), "serial 1 is in use");
    const [row] = (await office.list()).devices;
    deepEqual([row?.config, row?.hub_url], [1, url]);
    ok(Date.parse(row?.jwt_expires ?? "") > Date.now() + 80 * 86_400_000);
    deepEqual(readdirSync(join(dir, "managed")).sort(), [
      "device.conf",
      "device.creds",
      "device2.creds",
    ]);
    equal(statSync(join(dir, "managed/device2.creds")).mode & 0o077, 0);

    await device.kill();
    await device.start();
    equal(await send("again", change), "serial 1 is in use");
    equal(await send("repair", sign(2, config(url, "device2.creds"))), "serial 2 is in use");
    const admin = await connectAgain(t, { servers: `127.0.0.1:${clients}`, authenticator });
    const stream = JSON.stringify({ name: "R", subjects: ["telemetry.>"] });
    await admin.request("$JS.API.STREAM.CREATE.R", stream, PATIENT);
    await until("50 readings", async () =>
      (await admin.request("$JS.API.STREAM.INFO.R", "", PATIENT))
        .string()
        .includes('"messages":50,'),
    );
  },
);

test("key keeps an existing key, and sign refuses secrets, binary files and other keys", () => {
  const dir = directory();
  equal(frond(dir, "fleet", "key", "k"), frond(dir, "fleet", "key", "k"));
  equal(statSync(join(dir, "k")).mode & 0o077, 0);
  const seed = readFileSync(join(dir, "k"), "utf8");
  writeFileSync(join(dir, "plain.conf"), "debug: true");
  writeFileSync(join(dir, "seed.conf"), `\uFEFFnkey: ${seed}`, "utf16le");
  writeFileSync(join(dir, "key.der"), Uint8Array.of(0x30, 0x82, 0xff));
  for (const [line, reason] of [
    ["k seed.conf", /configuration contains a secret key/],
    ["k plain.conf k", /k contains a secret key/],
    ["k plain.conf key.der", /key.der is not a text file/],
    ["seed.conf plain.conf", /not a key from/],
  ] as const) {
    const { code, out, err } = runCli(
      frondCli,
      dir,
      ...`fleet sign --serial 1 --key ${line}`.split(" "),
    );
    deepEqual([code, out], [1, ""]);
    match(err, reason);
  }
});
