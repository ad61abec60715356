/** The metered server processes of one build, their clients and their line, for one run of a workload. */
import { equal, fail, ok } from "node:assert/strict";
import { type ChildProcess, execFile, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Client as Mqtt } from "../../unit/server/mqtt/client.ts";
import { reservePorts } from "../../support/ports.ts";
import { moduleUrl } from "../../support/root.ts";
import { PATIENT, until } from "../../support/until.ts";
import { Line } from "./line.ts";

export type Counts = Record<string, number>;
export type Workload = (site: Site) => Promise<unknown>;
type Name = "hub" | "leaf";
type Ports = Readonly<Record<Name | "mqtt" | "leafnodes" | "line" | "monitor", number>>;

export const METER = moduleUrl("test/upgrade/counts/meter").href;
const DEVICES = moduleUrl("test/upgrade/counts/devices");
/** A code cache would add its own writes and syncs. */
export const ENVIRONMENT = { NODE_DISABLE_COMPILE_CACHE: "1" };

/** A stop syncs every file, which would hide a rise in the syncs for which clients wait. */
export const BEFORE_STOP = "syncs before the stop";
export const REDIAL = "seconds until the second dial";

async function takeCounts(child: ChildProcess): Promise<Counts> {
  child.send("counts");
  return (await once(child, "message"))[0];
}

export class Site {
  readonly ports: Ports;
  readonly #build: string;
  readonly #dir = directory();
  readonly #line = new Line();
  readonly #servers = new Map<Name, { child: ChildProcess; out: string; log: string }>();
  readonly #closers: (() => unknown)[] = [];
  #counts: Counts = {};

  private constructor(build: string, ports: Ports) {
    this.#build = build;
    this.ports = ports;
  }

  /** The counts end after a clean stop, so they include the work that a server has postponed. */
  static async measure(build: string, workload: Workload): Promise<Counts> {
    const [hub = 0, leaf = 0, mqtt = 0, leafnodes = 0, line = 0, monitor = 0] =
      await reservePorts(6);
    const site = new Site(build, { hub, leaf, mqtt, leafnodes, line, monitor });
    try {
      await workload(site);
      if (site.#line.bytes > 0) site.#counts["bytes on the link"] = site.#line.bytes;
      const [first = 0, second] = site.#line.dials;
      if (second !== undefined) site.#counts[REDIAL] = Math.round((second - first) / 1000);
      for (const name of ["leaf", "hub"] as const) await site.stop(name);
      return site.#counts;
    } finally {
      for (const { child } of site.#servers.values()) child.kill("SIGKILL");
      for (const close of site.#closers) await close();
      site.#line.close();
      rmSync(site.#dir, { recursive: true, force: true });
    }
  }

  async start(name: Name, config: string): Promise<void> {
    const head = `server_name: ${name}, listen: "127.0.0.1:${this.ports[name]}", store_dir: ${name}`;
    writeFileSync(join(this.#dir, `${name}.conf`), `${head}\n${config}`);
    await this.#run(name, this.#dir, `${name}.conf`);
  }

  /**
   * Creates a fleet with this build's commands, and starts its hub and its devices. Only the hub is
   * metered. Each call of the result lets each device publish one reading, within a second.
   */
  async startFleet(devices: readonly string[]): Promise<() => Promise<unknown>> {
    const { hub, leafnodes, monitor } = this.ports;
    const ports = `--port ${hub} --leaf-port ${leafnodes} --monitor-port ${monitor}`;
    await this.#frond(`fleet create acme --hub 127.0.0.1 ${ports}`);
    await this.#frond("fleet install acme/hubs/127.0.0.1.tar --dir hub");
    await this.#run("hub", join(this.#dir, "hub"), "server.conf");
    await this.#frond(`fleet issue acme ${devices.join(" ")}`);
    const child = fork(DEVICES, [this.#build, ...devices], { cwd: this.#dir });
    this.#closers.push(() => child.kill("SIGKILL"));
    const ended = once(child, "exit");
    const answer = () =>
      Promise.race([once(child, "message"), ended.then(() => fail("the devices have ended"))]);
    await answer();
    return () => {
      child.send("publish");
      return answer();
    };
  }

  async #run(name: Name, cwd: string, file: string): Promise<void> {
    const program = join(this.#build, "dist/bin/frond-server.js");
    const child = spawn(process.execPath, ["--import", METER, program, "-c", file], {
      cwd,
      env: { ...ENVIRONMENT, HOME: this.#dir },
      stdio: ["ignore", "pipe", "pipe", "ipc"],
    });
    const server = { child, out: "", log: "" };
    this.#servers.set(name, server);
    child.stdout?.on("data", (chunk) => (server.out += String(chunk)));
    child.stderr?.on("data", (chunk) => (server.log += String(chunk)));
    await until(`the start of the ${name}`, () => {
      equal(child.exitCode, null, server.log);
      return server.log.includes("Server is ready");
    });
  }

  async stop(name: Name): Promise<void> {
    const server = this.#servers.get(name);
    if (server === undefined) return;
    const running = await takeCounts(server.child);
    ok(server.child.kill("SIGINT"), server.log);
    await once(server.child, "close");
    this.#servers.delete(name);
    const parts: Counts[] = [
      { [BEFORE_STOP]: running["syncs"] ?? 0 },
      running,
      JSON.parse(server.out),
    ];
    for (const [count, value] of parts.flatMap((part) => Object.entries(part)))
      this.#counts[`${name} ${count}`] = (this.#counts[`${name} ${count}`] ?? 0) + value;
  }

  /** The disk work of the servers so far was set-up, which would hide a rise. */
  async beginCounting(): Promise<void> {
    for (const { child } of this.#servers.values()) await takeCounts(child);
    this.#counts = {};
  }

  /** Until this call, the leaf is offline. Its first dial leads to `firstPort`. */
  openLine(firstPort?: number): Promise<void> {
    return this.#line.open(this.ports.line, this.ports.leafnodes, firstPort);
  }

  /** Call it when a message that has crossed the line reaches its receiver. */
  delivered(): void {
    this.#counts["round trips to the first delivery"] ??= this.#line.roundTrips;
  }

  async connect(name: Name): Promise<NatsConnection> {
    const nc = await connect({ port: this.ports[name], reconnect: false, ...PATIENT });
    this.#closers.push(() => nc.close());
    return nc;
  }

  /** A persistent session. */
  mqtt(id: string): Promise<Mqtt> {
    const client = new Mqtt();
    const socket = connectTcp({ host: "127.0.0.1", port: this.ports.mqtt, noDelay: true });
    socket
      .on("data", (chunk: Buffer) => client.take(chunk))
      .on("error", () => (client.isClosed = true));
    client.send = (text) => void socket.write(text, "latin1");
    this.#closers.push(() => socket.destroy());
    return client.logIn({ id, resume: true });
  }

  /** Runs this build's `frond` against the hub. */
  frond(words: string): Promise<void> {
    return this.#frond(`${words} --no-context --timeout 2m -s 127.0.0.1:${this.ports.hub}`);
  }

  async #frond(words: string): Promise<void> {
    const args = [join(this.#build, "dist/bin/frond.js"), ...words.split(" ")];
    const env = { HOME: this.#dir, NATS_TIMEOUT: "2m" };
    await promisify(execFile)(process.execPath, args, { ...PATIENT, cwd: this.#dir, env });
  }
}
