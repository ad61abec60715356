/** A fleet's hub of three nats-server members and any fronts behind haproxy, whose processes can be killed. */
import { equal, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { connect, credsAuthenticator, type NatsConnection } from "@nats-io/transport-node";
import { FLEET_CONFINE } from "../../src/config/frond-settings.ts";
import { reservePorts } from "../support/ports.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  type Program,
  runCli,
  Running,
  until,
} from "./servers.ts";
import { scaled } from "../support/seeds.ts";

export const haproxy: Program = {
  name: "haproxy",
  command: ["haproxy"],
  missing: spawnSync("haproxy", ["-v"]).status === 0 ? "" : "haproxy is not installed here",
};
if (process.env["FROND_REQUIRE_REFERENCE"] === "1") equal(haproxy.missing, "");

export function frond(dir: string, ...args: string[]): string {
  const { code, out, err } = runCli(frondCli, dir, ...args);
  ok(
    code === 0 || (args.includes("--json") && out !== ""),
    `frond ${args.join(" ")}: ${out}${err}`,
  );
  return out;
}

/** A process that can be killed and started again in its folder. */
export class Victim {
  running!: Running;
  kills = 0;
  readonly #start: () => Running;

  constructor(t: TestContext, kind: Program, dir: string, name: string, config: string) {
    writeFileSync(join(dir, `${name}.conf`), config);
    this.#start = () => new Running(t, [...kind.command, "-c", `${name}.conf`], dir);
  }

  async start(): Promise<void> {
    this.running = this.#start();
    await this.running.said(/Server is ready/);
  }

  async kill(): Promise<void> {
    this.kills++;
    this.running.child.kill("SIGKILL");
    await this.running.ended();
  }
}

const FRONT_SETTINGS = `server_metadata { "frond.front": "true", "frond.confine": "${FLEET_CONFINE}" }`;
export const KILLS = scaled(4);
export const DEVICES = ["pump-1", "pump-2", "pump-3"];

async function startCluster(t: TestContext, dir: string, frontCount: number) {
  const portCount = 3 * (3 + frontCount);
  const [clients = 0, leaves = 0, ...ports] = await reservePorts(2 + portCount + DEVICES.length);
  const portOf = (member: number, kind: number) => ports[3 * member + kind];
  const all = [0, 1, 2];
  const ofFronts = Array.from({ length: frontCount }, (_, i) => all.length + i);
  frond(dir, "auth", "operator", "add", "Acme");
  frond(dir, "auth", "account", "add", "pumps", "--fleet");
  frond(dir, "auth", "user", "add", "office", "pumps", "--credential", "office.creds");
  for (const name of DEVICES)
    frond(
      dir,
      "auth",
      "user",
      "add",
      name,
      "pumps",
      "--key",
      "device",
      "--credential",
      `${name}.creds`,
      "--expire",
      "90d",
    );
  const accounts = frond(dir, "auth", "operator", "config");
  const machine = (kind: Program, i: number, role: string): Victim => {
    const config = `server_name: n${i}, listen: "127.0.0.1:${portOf(i, 0)}", ${role}\n${accounts}
      leafnodes { listen: "127.0.0.1:${portOf(i, 1)}", no_advertise: true }
      cluster { name: hub, listen: "127.0.0.1:${portOf(i, 2)}", no_advertise: true
        routes: ${JSON.stringify(all.map((k) => `nats://127.0.0.1:${portOf(k, 2)}`))} }`;
    return new Victim(t, kind, dir, `n${i}`, config);
  };
  const members = all.map((i) => machine(natsServer, i, `jetstream { store_dir: n${i} }`));
  const fronts = ofFronts.map((i) => machine(frondServer, i, FRONT_SETTINGS));
  await Promise.all([...members, ...fronts].map((one) => one.start()));
  const backends = [all, frontCount > 0 ? ofFronts : all];
  const listeners = [clients, leaves].map(
    (port, kind) =>
      `listen l${kind}\n  bind 127.0.0.1:${port}\n${backends[kind]?.map((i) => `  server n${i} 127.0.0.1:${portOf(i, kind)}\n`).join("")}`,
  );
  const defaults =
    "defaults\n  mode tcp\n  retries 3\n  option redispatch 1\n  timeout connect 1s\n  timeout client 10m\n  timeout server 10m\n";
  writeFileSync(
    join(dir, "haproxy.cfg"),
    `global\n  maxconn 100\n${defaults}${listeners.join("")}`,
  );
  const balancer = new Running(t, [...haproxy.command, "-db", "-f", "haproxy.cfg"], dir);
  return { members, fronts, balancer, clients, leaves, devicePorts: ports.slice(portCount) };
}

export async function connectAgain(t: TestContext, options: object): Promise<NatsConnection> {
  const settings = { maxReconnectAttempts: -1, reconnectTimeWait: 100, waitOnFirstConnect: true };
  const nc = await connect({ ...settings, ...options });
  t.after(() => nc.close());
  return nc;
}

/** Starts three members behind haproxy, with the streams and consumers of a fleet. */
export async function startFleet(
  t: TestContext,
  dir: string,
  frontCount = 0,
): Promise<{
  members: Victim[];
  fronts: Victim[];
  leaves: number;
  devicePorts: number[];
  office: NatsConnection;
  fleet: (...args: string[]) => string;
}> {
  const { members, fronts, clients, leaves, devicePorts } = await startCluster(t, dir, frontCount);
  const servers = `127.0.0.1:${clients}`;
  const office = await connectAgain(t, {
    servers,
    authenticator: credsAuthenticator(readFileSync(join(dir, "office.creds"))),
  });
  const fleet = (...args: string[]) =>
    frond(dir, "-s", servers, "--creds", "office.creds", "fleet", ...args);
  await until(
    "a leader of all three members",
    () =>
      runCli(
        frondCli,
        dir,
        "-s",
        servers,
        "--creds",
        "office.creds",
        "fleet",
        "init",
        "--replicas",
        "3",
      ).code === 0,
  );
  fleet("add", ...DEVICES);
  return { members, fronts, leaves, devicePorts, office, fleet };
}
