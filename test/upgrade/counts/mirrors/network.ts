/** Simulated servers with JetStream, each of which may be the leaf node of an earlier one. */
import { ok } from "node:assert/strict";
import type { FrondServer } from "../../../../src/server/server.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import type { Client } from "../../../simulated/lines/client.ts";
import type { Line, LineOptions } from "../../../simulated/lines/line.ts";
import type { Accept } from "../../../simulated/lines/site.ts";
import { clock, run } from "../../../simulated/lines/virtual-time.ts";
import type { Harness } from "../links/harness.ts";
import { MINUTE, SECOND } from "./plan.ts";

export const LAN: LineOptions = { up: 1_000_000, roundTrip: 1 };

export interface Node {
  /** The server's name, which is also its domain. */
  readonly name: string;
  readonly server: FrondServer;
  readonly client: Client;
}

interface Uplink {
  readonly to: Node;
  readonly line: Line;
  /** Further lines of the remote. */
  readonly settings?: string;
  /** The user of the link. Its password is `p`. */
  readonly user?: string;
}

/** Further lines of a server's file, and of its block `leafnodes`. */
interface Settings {
  readonly top?: string;
  readonly incoming?: string;
}

export class Network {
  readonly log: string[] = [];
  readonly #harness: Harness;
  readonly #lines: Line[] = [];
  readonly #servers: FrondServer[] = [];
  readonly #accepts = new Map<string, Accept>();
  #visits = 0;
  #visitor: Line | null = null;
  #plugIn = (): void => {};
  readonly #pluggedIn = new Promise<void>((resolve) => (this.#plugIn = resolve));

  constructor(harness: Harness) {
    this.#harness = harness;
  }

  line(options: LineOptions): Line {
    const line = new this.#harness.Line(options, new Random(1));
    this.#lines.push(line);
    return line;
  }

  /** The server dials only after `connect`. */
  async start(
    build: Harness,
    name: string,
    uplink: Uplink | null,
    { top = "", incoming = "" }: Settings = {},
  ): Promise<Node> {
    const login = uplink?.user === undefined ? "" : `${uplink.user}:p@`;
    const remote = `remotes: [{ url: "nats://${login}192.0.2.1:7422"\n${uplink?.settings ?? ""}\n}]`;
    const config = `server_name: ${name}, jetstream { max_mem: 1GB, domain: ${name} }\n${top}
      leafnodes { port: 7422, no_advertise: true\n${incoming}\n${uplink === null ? "" : remote}\n}`;
    const server = await build.startSimulated(config, {
      log: this.log,
      listen: (_name, _port, accept) => this.#accepts.set(name, accept),
      connect: async (_address, { timeoutMs }) => {
        ok(uplink);
        await this.#pluggedIn;
        return build.connectOver(uplink.line, timeoutMs, this.#accepts.get(uplink.to.name));
      },
    });
    this.#servers.push(server);
    return { name, server, client: new build.Client(server) };
  }

  /** A start takes a varying time, so the dials wait for a whole minute. That makes a run repeatable. */
  async connect(): Promise<void> {
    await run(MINUTE - (clock.now % MINUTE));
    this.#plugIn();
    const remotes = this.#servers.flatMap((server) => server.remotes.all);
    for (let second = 0; remotes.some(({ state }) => state !== "up"); second++) {
      ok(second < 300, "the links come up");
      await run(SECOND);
    }
  }

  /** Another leaf node logs in, and the previous one leaves. It is only a socket, which is cheap. */
  async visit(hub: Node): Promise<void> {
    this.#visitor?.reset();
    this.#visitor = new this.#harness.Line(LAN, new Random(1));
    const { wire } = await this.#harness.connectOver(
      this.#visitor,
      SECOND,
      this.#accepts.get(hub.name),
    );
    wire.resume();
    wire.write(Buffer.from(`CONNECT {"name":"visitor${++this.#visits}","headers":true}\r\n`));
  }

  async stop(): Promise<void> {
    for (const line of [...this.#lines, this.#visitor]) line?.reset();
    await this.#harness.stopAll(this.#servers, this.log);
  }
}
