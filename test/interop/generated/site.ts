/** An office with the fleet `acme`, whose hubs and devices are folders beside it. */
import { equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { connect, credsAuthenticator, type NatsConnection } from "@nats-io/transport-node";
import { flagOf, PORT_NAMES, type Ports } from "../../../src/office/setup/ports.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { frondCli, frondServer, natsCli, Running, until } from "../servers.ts";

export class Site {
  readonly dir = directory();
  readonly ports: Ports;
  readonly env = {
    HOME: this.dir,
    XDG_CONFIG_HOME: join(this.dir, ".config"),
    XDG_DATA_HOME: join(this.dir, ".data"),
    NATS_TIMEOUT: "60s",
    NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
    PATH: [
      join(this.dir, "bin"),
      ...natsCli.command.map((path) => dirname(path)),
      process.env["PATH"],
    ].join(":"),
  };
  readonly #t: TestContext;

  /** Without hosts, the fleet does not exist yet. */
  static async create(t: TestContext, hosts = "localhost"): Promise<Site> {
    const site = new Site(t, await reservePorts(PORT_NAMES.length));
    if (hosts !== "") site.run(site.createCommand(hosts));
    return site;
  }

  private constructor(t: TestContext, ports: readonly number[]) {
    this.#t = t;
    this.ports = Object.fromEntries(PORT_NAMES.map((name, i) => [name, ports[i]])) as Ports;
    mkdirSync(join(this.dir, "bin"));
    const script = `#!/bin/sh\nexec '${frondCli.command.join("' '")}' "$@"\n`;
    writeFileSync(join(this.dir, "bin/frond"), script, { mode: 0o755 });
  }

  createCommand(hosts = "localhost"): string {
    const flags = PORT_NAMES.map((name) => `${flagOf(name)} ${this.ports[name]}`);
    return `frond fleet create acme --hub ${hosts} ${flags.join(" ")}`;
  }

  shell(script: string): { code: number | null; stdout: string; text: string } {
    const options = { cwd: this.dir, env: this.env, encoding: "utf8", timeout: 180_000 } as const;
    const { status, stdout, stderr } = spawnSync("bash", ["-ec", script], {
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    return { code: status, stdout, text: stdout + stderr };
  }

  run(script: string): string {
    const { code, text } = this.shell(script);
    equal(code, 0, `${script}\n${text}`);
    return text;
  }

  refuses(script: string, reason: RegExp): void {
    const { code, text } = this.shell(script);
    equal(code, 1, `${script}\n${text}`);
    match(text, reason);
  }

  read(file: string): string {
    return readFileSync(join(this.dir, file), "utf8");
  }

  write(file: string, content: string | Uint8Array): void {
    writeFileSync(join(this.dir, file), content);
  }

  edit(file: string, from: string | RegExp, to: string): void {
    this.write(file, this.read(file).replace(from, to));
  }

  background(script: string): Running {
    return new Running(this.#t, ["bash", "-ec", `exec ${script}`], this.dir, this.env);
  }

  async start(folder: string, program = frondServer): Promise<Running> {
    const server = new Running(
      this.#t,
      [...program.command, "-c", "server.conf"],
      join(this.dir, folder),
    );
    await server.said(/Server is ready/);
    return server;
  }

  startHub(program = frondServer): Promise<Running> {
    this.run("frond fleet install acme/hubs/localhost.tar --dir hub");
    return this.start("hub", program);
  }

  install(name: string): string {
    return this.run(`frond fleet install acme/devices/${name}.tar --dir ${name}`);
  }

  /** Publishes on the device that runs. */
  async publish(subject: string, ...values: readonly string[]): Promise<void> {
    const nc = await connect({ port: this.ports.devicePort });
    for (const value of values) nc.publish(subject, value);
    await nc.drain();
  }

  /** Connects to the hub with the fleet's context, or to one of its members. */
  connect(host = ""): Promise<NatsConnection> {
    const { url, creds, ca } = JSON.parse(this.read(".config/nats/context/acme.json"));
    const authenticator = credsAuthenticator(readFileSync(creds));
    // This client compares a certificate with "localhost" when it dials an IP address.
    const tls = { caFile: ca, checkServerIdentity: () => undefined };
    const servers = url.split(",").filter((one: string) => one.includes(`//${host}`));
    return connect({ servers, authenticator, tls });
  }

  /** Calls the hub's JetStream API with the fleet's context. */
  async api(subject: string, body: object = {}): Promise<ReturnType<typeof JSON.parse>> {
    const nc = await this.connect();
    const reply = await nc
      .request(`$JS.API.${subject}`, JSON.stringify(body), { timeout: 10_000 })
      .finally(() => nc.close());
    return JSON.parse(reply.string());
  }

  /** Waits for this many readings, and resolves with the count of each subject. */
  stored(count: number): Promise<Record<string, number>> {
    return until(`${count} readings`, async () => {
      const { state } = await this.api("STREAM.INFO.READINGS", { subjects_filter: ">" }).catch(
        () => ({}),
      );
      return state?.messages >= count && state.subjects;
    });
  }

  /** Waits until the fleet's list shows these members for the device. */
  async lists(name: string, wanted: Record<string, unknown>): Promise<void> {
    let text = "";
    await until(
      () => `${JSON.stringify(wanted)} in ${text}`,
      () => {
        text = this.shell(`frond --context acme fleet ls ${name} --json`).stdout;
        return Object.entries(wanted).every(
          ([key, value]) => JSON.parse(text || "[]")[0]?.[key] === value,
        );
      },
    );
  }
}

export async function stop(server: Running): Promise<void> {
  server.child.kill("SIGINT");
  await server.ended();
}

export async function reload(server: Running): Promise<void> {
  const { length } = server.text;
  server.child.kill("SIGHUP");
  await until(
    () => `the reload:\n${server.text}`,
    () => server.text.includes("Reloaded server configuration", length),
  );
}
