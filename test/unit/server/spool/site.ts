/** A leaf node with a spool behind a breakable line, for tests against any hub. */
import type { TestContext } from "node:test";
import type { Msg, NatsConnection } from "@nats-io/transport-node";
import type { ProgramSpool, Server, StartOptions } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";

export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => String(from + i));

export function spoolOf(server: Server): ProgramSpool {
  const [spool] = server.spools;
  if (spool === undefined) throw new Error("the server has no spool");
  return spool;
}

export const drained = (server: Server, left = 0): Promise<unknown> =>
  until(`${left} messages in the spool`, () => spoolOf(server).msgs === left);

export class Inbox {
  readonly messages: Msg[] = [];

  static async open(nc: NatsConnection, subject: string, queue?: string): Promise<Inbox> {
    const inbox = new Inbox();
    const callback = (_: unknown, message: Msg): void => void inbox.messages.push(message);
    nc.subscribe(subject, { callback, ...(queue && { queue }) });
    await nc.flush();
    return inbox;
  }

  async bodies(count: number): Promise<string[]> {
    await until(`${count} messages`, () => this.messages.length >= count);
    return this.messages.map((message) => message.string());
  }
}

export class Site {
  readonly dir = directory();
  readonly line: FaultProxy;
  server!: Server;
  log: string[] = [];
  readonly #t: TestContext;

  constructor(t: TestContext, line: FaultProxy) {
    this.#t = t;
    this.line = line;
  }

  /** The link starts down. */
  static async start(t: TestContext, hubPort: number, spool = {}, login = ""): Promise<Site> {
    const site = new Site(t, await FaultProxy.start({ port: hubPort }));
    t.after(() => site.line.close());
    site.line.refuse(true);
    await site.run(site.options(spool, login));
    return site;
  }

  options(spool = {}, login = "", remote = {}): StartOptions {
    const url = `nats://${login}127.0.0.1:${this.line.port}`;
    const own = { subjects: ["t.>"], dir: this.dir, ...spool };
    const remotes = [{ url, reconnectMax: 20, firstInfoTimeout: 60_000, spool: own, ...remote }];
    return { serverName: "edge", httpPort: -1, leafnodes: { reconnect: 20, remotes } };
  }

  async run(options: StartOptions): Promise<void> {
    ({ server: this.server, log: this.log } = await start(this.#t, options));
  }

  async publish(subject: string, bodies: readonly string[]): Promise<void> {
    for (const body of bodies) this.server.publish(subject, body);
    await this.server.flush();
  }

  async up(): Promise<void> {
    this.line.refuse(false);
    await this.server.ready({ links: true, timeout: 120_000 });
  }

  async down(): Promise<void> {
    this.line.refuse(true);
    this.line.cut();
    await until("the link to go down", () => this.server.remotes.list()[0]?.state !== "up");
  }
}
