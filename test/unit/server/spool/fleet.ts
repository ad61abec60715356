/** A hub with a spool template, and devices that are only a socket. */
import { equal } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import type { TestContext } from "node:test";
import type { ProgramSpool, Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";

export const TEMPLATE = { user: "*", subjects: ["commands.{{name()}}.>"] };
export const LEAFNODES = {
  host: "127.0.0.1",
  port: -1,
  compression: "off",
  isolate: true,
} as const;

interface Device {
  bodies(count: number): Promise<unknown[]>;
  leave(): Promise<void>;
}

let servers = 0;

/** Subscribes to all commands, and answers PINGs. `sign` adds members to its CONNECT. */
export async function logIn(
  hub: Server,
  members: object,
  sign = (_nonce: string) => ({}),
): Promise<Device> {
  const id = `NSERVER${++servers}`;
  const socket = connect(Number(new URL(hub.leafUrl).port), "127.0.0.1").on("error", () => {});
  let [received, pings] = ["", 0];
  socket.setEncoding("utf8").on("data", (chunk) => {
    received += chunk;
    for (; pings < received.split("PING\r\n").length - 1; pings++) socket.write("PONG\r\n");
  });
  while (!received.includes("\n")) await once(socket, "data");
  const signed = sign(JSON.parse(received.slice(5, received.indexOf("\n"))).nonce);
  const fields = { server_id: id, name: id, remote_account: "$G", ...members, ...signed };
  socket.write(`CONNECT ${JSON.stringify(fields)}\r\nLS+ commands.>\r\nPING\r\n`);
  await until("the login", () => received.includes("PONG\r\n") || socket.closed);
  equal(socket.closed, false, received);
  const link = [...hub.inner.engine.links.values()].find((one) => one.leaf?.remoteId === id);
  const bodies = () => [...received.matchAll(/^LMSG commands.*\r\n(.*)\r\n/gm)].map((m) => m[1]);
  return {
    async bodies(count: number) {
      await until(`${count} commands`, () => bodies().length >= count);
      return bodies();
    },
    async leave() {
      socket.end();
      await until("the link's end", () => link?.state === "closed");
    },
  };
}

export class Hub {
  readonly storeDir = directory();
  server!: Server;
  log: string[] = [];
  readonly #t: TestContext;
  readonly #users: readonly string[];

  constructor(t: TestContext, users: readonly string[]) {
    this.#t = t;
    this.#users = users;
  }

  static async start(
    t: TestContext,
    spools: object[] = [TEMPLATE],
    users = ["a", "b", "c"],
  ): Promise<Hub> {
    const hub = new Hub(t, users);
    await hub.run(hub.options(spools));
    return hub;
  }

  options(spools: object[] = [TEMPLATE]): StartOptions {
    const users = this.#users.map((user) => ({ user, password: "p" }));
    const leafnodes = { ...LEAFNODES, authorization: { timeout: 600_000, users }, spools };
    return { serverName: "hub", storeDir: this.storeDir, leafnodes };
  }

  async run(options: StartOptions): Promise<void> {
    ({ server: this.server, log: this.log } = await start(this.#t, options));
  }

  async restart(options = this.options()): Promise<void> {
    await this.server.stop();
    await this.run(options);
  }

  async reload(spools: object[]): Promise<void> {
    await this.server.update({ leafnodes: this.options(spools).leafnodes });
  }

  logIn(user: string, members = {}): Promise<Device> {
    return logIn(this.server, { user, pass: "p", ...members });
  }

  async visit(...users: string[]): Promise<void> {
    for (const user of users) await (await this.logIn(user)).leave();
  }

  async command(user: string, ...bodies: string[]): Promise<void> {
    for (const body of bodies) this.server.publish(`commands.${user}.set`, body);
    await this.server.flush();
  }

  /** The number of waiting messages, by peer. */
  get waiting(): Record<string, number> {
    return Object.fromEntries(this.server.spools.map(({ peer, msgs }) => [peer, msgs]));
  }

  spool(user: string): ProgramSpool {
    const spool = this.server.spools.find(({ peer }) => peer === `user ${user}`);
    if (spool === undefined) throw new Error(`${user} has no spool`);
    return spool;
  }
}
