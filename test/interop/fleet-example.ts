/** Runs the commands of examples/fleet/README.md and docs/fleets/fleet-recipes.md, with local addresses and folders in place of its machines. */
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { reservePorts } from "../support/ports.ts";
import { frondCli, frondServer, natsCli, natsServer, type Program, Running } from "./servers.ts";
import { repoUrl } from "../support/root.ts";

const PORTS = ["4222", "6222", "7422", "8222", "4111", "8111", "8883", "8086", "8088"];
const MEMBERS = [1, 2, 3];

const example = (name: string): string => readFileSync(repoUrl(`examples/fleet/${name}`), "utf8");

/** The page's commands as shell functions. The server replaces its shell, so that it can be killed. */
const COMMANDS = Object.entries({
  frond: [...frondCli.command, "--timeout=60s"],
  nats: [...natsCli.command, "--timeout=60s"],
  "nats-server": ["exec", ...natsServer.command],
})
  .map(([name, words]) => `${name}() { command '${words.join("' '")}' "$@"; }\n`)
  .join("");

/** A folder that stands for one machine, and has only the files that the page copies there. */
export class Machine {
  readonly dir = directory();
  readonly #ports: readonly number[];
  readonly #member: number;

  constructor(ports: readonly number[], member = 1) {
    this.#ports = ports;
    this.#member = member;
  }

  local(text: string): string {
    const portOf = (member: number, port: string) =>
      this.#ports[(member - 1) * PORTS.length + PORTS.indexOf(port)];
    return text
      .replaceAll(
        /(?:hub-(\d)\.example\.com)?:(\d{4})\b/g,
        (_, member: string | undefined, port: string) =>
          member ? `localhost:${portOf(Number(member), port)}` : `:${portOf(this.#member, port)}`,
      )
      .replaceAll(/hub-\d\.example\.com/g, "localhost")
      .replaceAll("-p 8883", `-p ${portOf(this.#member, "8883")}`)
      .replaceAll("../../var/lib/frond/", "")
      .replaceAll("0.0.0.0", "127.0.0.1")
      .replaceAll("NAME=hub-1", `NAME=hub-${MEMBERS[(this.#member - 1) % MEMBERS.length]}`)
      .replaceAll(/\/(?:etc|var\/lib)\/(?:nats|frond)/g, this.dir);
  }

  /** The page's block with these words. */
  #block(words: string): string {
    const pages = ["README.md", "recipes.md", "../../docs/fleets/fleet-recipes.md"]
      .map((page) => example(page))
      .join("")
      .replaceAll("--context acme", "--context office");
    const blocks = [...pages.matchAll(/^```sh\n([^]*?)^```/gm)];
    const text = blocks.find(([block]) => block.includes(words))?.[1];
    if (text === undefined) throw new Error(`the page has no block with ${words}`);
    return this.local(text);
  }

  attempt(words: string): { code: number | null; text: string } {
    return this.shell(this.#block(words));
  }

  shell(script: string): { code: number | null; text: string; stderr: string } {
    const env = { PATH: process.env["PATH"], HOME: this.dir, XDG_CONFIG_HOME: this.dir };
    const options = { cwd: this.dir, env, encoding: "utf8", timeout: 180_000 } as const;
    const { status, stdout, stderr } = spawnSync("bash", ["-ec", COMMANDS + script], options);
    return { code: status, text: stdout + stderr, stderr };
  }

  run(words: string): void {
    const { code, text } = this.attempt(words);
    equal(code, 0, text);
  }

  /** `program` is a further server that the block starts. */
  start(t: TestContext, words: string, program?: Program): Running {
    const own = program ? `${program.name}() { exec '${program.command[0]}' "$@"; }\n` : "";
    return new Running(t, ["bash", "-ec", COMMANDS + own + this.#block(words)], this.dir);
  }

  install(file: string, as = file): void {
    writeFileSync(join(this.dir, as), this.local(example(file)));
  }

  copy(from: Machine, file: string, as = file): void {
    copyFileSync(join(from.dir, file), join(this.dir, as));
  }
}

/** The page's machines, with their logins, certificates and files in place. */
export class Production {
  readonly office: Machine;
  readonly device: Machine;
  readonly members: Machine[];
  readonly #ports: readonly number[];
  readonly #t: TestContext;

  static async create(t: TestContext): Promise<Production> {
    return new Production(t, await reservePorts(2 * MEMBERS.length * PORTS.length));
  }

  private constructor(t: TestContext, ports: readonly number[]) {
    this.#t = t;
    this.#ports = ports;
    const office = (this.office = new Machine(ports));
    office.run("operator add");
    office.run("hub.csr");
    this.members = MEMBERS.map((n) => new Machine(ports, n));
    for (const member of this.members) {
      for (const file of ["accounts.conf", "ca.pem", "hub.pem", "hub-key.pem"])
        member.copy(office, file);
      member.install("hub.conf");
    }
    const device = (this.device = new Machine(ports));
    device.copy(office, "ca.pem");
    device.copy(office, "creds/pump-1.creds", "device.creds");
    device.install("device.conf", "server.conf");
    device.run("/CN=localhost");
  }

  /** An empty machine. The members move to `hub-4` to `hub-6`. */
  machine(number: number): Machine {
    return new Machine(this.#ports, number);
  }

  async startHub(): Promise<Running[]> {
    const members = this.members.map((member) => member.start(this.#t, "nats-server -c"));
    for (const member of members) await member.said(/metadata leader/);
    return members;
  }

  startDevice(): Running {
    const command = [...frondServer.command, "-c", "server.conf", "--name", "pi"];
    return new Running(this.#t, command, this.device.dir);
  }
}
