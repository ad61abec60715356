/** Follows examples/fleet/README.md, with local addresses and folders in place of its machines. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { reservePorts } from "../support/ports.ts";
import {
  frondCli,
  frondServer,
  natsCli,
  natsServer,
  Running,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";

const PORTS = ["4222", "6222", "7422", "8222", "4111", "8111"];
const MEMBERS = [1, 2, 3];

const example = (name: string): string =>
  readFileSync(new URL(`../../../examples/fleet/${name}`, import.meta.url), "utf8");

/** The page's commands as shell functions. The server replaces its shell, so that it can be killed. */
const COMMANDS = Object.entries({
  frond: [...frondCli.command, "--timeout=60s"],
  nats: [...natsCli.command, "--timeout=60s"],
  "nats-server": ["exec", ...natsServer.command],
})
  .map(([name, words]) => `${name}() { command '${words.join("' '")}' "$@"; }\n`)
  .join("");

/** A folder that stands for one machine, and has only the files that the page copies there. */
class Machine {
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
      .replaceAll("0.0.0.0", "127.0.0.1")
      .replaceAll("NAME=hub-1", `NAME=hub-${this.#member}`)
      .replaceAll(/\/(?:etc|var\/lib)\/(?:nats|frond)/g, this.dir);
  }

  /** The arguments for bash that run the page's block with these words. */
  #block(words: string): string[] {
    const blocks = [...example("README.md").matchAll(/^```sh\n([^]*?)^```/gm)];
    const text = blocks.find(([block]) => block.includes(words))?.[1];
    if (text === undefined) throw new Error(`the page has no block with ${words}`);
    return ["-ec", COMMANDS + this.local(text)];
  }

  attempt(words: string): { code: number | null; text: string } {
    const env = { PATH: process.env["PATH"], HOME: this.dir, XDG_CONFIG_HOME: this.dir };
    const options = { cwd: this.dir, env, encoding: "utf8", timeout: 180_000 } as const;
    const { status, stdout, stderr } = spawnSync("bash", this.#block(words), options);
    return { code: status, text: stdout + stderr };
  }

  run(words: string): void {
    const { code, text } = this.attempt(words);
    equal(code, 0, text);
  }

  start(t: TestContext, words: string): Running {
    return new Running(t, ["bash", ...this.#block(words)], this.dir);
  }

  copy(from: Machine, file: string, as = file): void {
    copyFileSync(join(from.dir, file), join(this.dir, as));
  }
}

function startMember(t: TestContext, machine: Machine, office: Machine): Running {
  for (const file of ["accounts.conf", "ca.pem", "hub.pem", "hub-key.pem"])
    machine.copy(office, file);
  writeFileSync(join(machine.dir, "hub.conf"), machine.local(example("hub.conf")));
  return machine.start(t, "nats-server -c");
}

test(
  "the production fleet answers a request that was sent before the device started",
  { skip: skipWithout(natsServer, natsCli) },
  async (t) => {
    const ports = await reservePorts(MEMBERS.length * PORTS.length);
    const [office, device] = [new Machine(ports), new Machine(ports)];
    office.run("operator add");
    office.run("hub.csr");
    const members = MEMBERS.map((n) => startMember(t, new Machine(ports, n), office));
    for (const member of members) {
      await member.said(/metadata leader/);
      match(member.text, /hub.conf: nothing found/);
    }
    office.run("fleet init");
    office.run("fleet request");

    device.copy(office, "ca.pem");
    device.copy(office, "creds/pump-1.creds", "device.creds");
    writeFileSync(join(device.dir, "server.conf"), device.local(example("device.conf")));
    device.run("/CN=localhost");
    const command = [...frondServer.command, "-c", "server.conf", "--name", "pi"];
    await new Running(t, command, device.dir).said(/Connected leafnode/);
    device.run("reply commands");
    let last = "";
    await until(
      () => `the result and the reading:\n${last}`,
      () => {
        const { code, text } = office.attempt("fleet result");
        last = text;
        return code === 0;
      },
    );
    match(last, /closed.*\n4\.2/s);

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
