/** Two fronts before three members, and their devices. All are whole servers on virtual time. */
import { ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { Line } from "./line.ts";
import { type Accept, connectOver, SECOND, startSimulated, stopAll } from "./site.ts";
import { run, seedMathRandom, settled } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");
const { healthz } = await import("../../../src/monitoring/endpoints/healthz.ts");
const lines = await import("./line.ts");

const HOST = "192.0.2.1";
const [ROUTE, LEAF] = [6000, 7000];
export const MEMBERS = ["a", "b", "c"];
const NAMES = [...MEMBERS, "x", "y"];
const ON = 'server_metadata { "frond.front": "true" }';

const portOf = (base: number, name: string): number => base + NAMES.indexOf(name);
const urls = (base: number, names: readonly string[]): string =>
  JSON.stringify(names.map((name) => `nats://${HOST}:${portOf(base, name)}`));
const listen = (port: number): string => `port: ${port}, advertise: "${HOST}:${port}"`;

export const frontConfig = (name: string, more = ON, routes = MEMBERS): string =>
  `server_name: ${name}\n${more}
  leafnodes { ${listen(portOf(LEAF, name))}, isolate: true, authorization { timeout: 60 } }
  cluster { name: C, ${listen(portOf(ROUTE, name))}, ping_interval: 10s, routes: ${urls(ROUTE, routes)} }`;

export class FrontSite {
  readonly log: string[] = [];
  /** Routes that it names are refused. */
  refuses: (from: string, to: string) => boolean = () => false;
  readonly #servers = new Map<string, FrondServer>();
  readonly #accepts = new Map<number, Accept>();
  readonly #lines = new Map<string, Line>();

  constructor(t: TestContext) {
    seedMathRandom(1);
    t.after(() => {
      for (const line of this.#lines.values()) line.reset();
      return stopAll([...this.#servers.values()].toReversed(), this.log);
    });
  }

  static async start(t: TestContext): Promise<FrontSite> {
    const site = new FrontSite(t);
    for (const name of MEMBERS) await site.startMember(name);
    for (const name of ["x", "y"]) await site.start(name, frontConfig(name));
    await run(5 * SECOND);
    return site;
  }

  server(name: string): FrondServer {
    const server = this.#servers.get(name);
    ok(server, name);
    return server;
  }

  /** The line between two servers. */
  line(...names: [string, string]): Line {
    const key = names.toSorted().join();
    const line = this.#lines.get(key) ?? new lines.Line({ up: 1e5, roundTrip: 2 }, new Random(1));
    this.#lines.set(key, line);
    return line;
  }

  /** A member's INFO says that it has JetStream, as that of nats-server does. */
  async startMember(name: string): Promise<void> {
    const cluster = `name: C, ${listen(portOf(ROUTE, name))}, routes: ${urls(ROUTE, MEMBERS)}`;
    const { hub } = await this.start(name, `server_name: ${name}\ncluster { ${cluster} }`);
    const { engine } = hub;
    const write = hub.write.bind(hub);
    hub.write = (id, bytes, ...rest) => {
      if (engine.links.get(id)?.route == null) return write(id, bytes, ...rest);
      const text = Buffer.from(bytes).toString("latin1");
      const own = `"server_name":"${name}",`;
      return write(
        id,
        Buffer.from(text.replaceAll(own, `${own}"jetstream":true,`), "latin1"),
        ...rest,
      );
    };
  }

  /** The device tries the fronts in the given order. */
  startDevice(name: string, fronts = ["x", "y"]): Promise<FrondServer> {
    const remote = `urls: ${urls(LEAF, fronts)}, no_randomize: true, ignore_discovered_servers: true
      spool { subjects: [readings], store: memory }`;
    return this.start(name, `server_name: ${name}\nleafnodes { remotes: [{ ${remote} }] }`);
  }

  async start(name: string, config: string): Promise<FrondServer> {
    const server = await startSimulated(config, {
      log: this.log,
      listen: (_, port, accept) => this.#accepts.set(port, accept),
      connect: ({ port }, { timeoutMs }) => {
        const to = NAMES[port % 1000] ?? "";
        const accept = this.#servers.has(to) ? this.#accepts.get(port) : undefined;
        if (accept === undefined || this.refuses(name, to))
          return Promise.reject(new Error("connection refused"));
        return connectOver(this.line(name, to), timeoutMs, accept);
      },
    });
    this.#servers.set(name, server);
    return server;
  }

  /** Opens a connection that never logs in. */
  dialLeafPort(front: string): ReturnType<typeof connectOver> {
    return connectOver(
      this.line("stranger", front),
      SECOND,
      this.#accepts.get(portOf(LEAF, front)),
    );
  }

  /** Opens leaf links without servers behind them, which is cheap. Each function writes to one. */
  async bareLinks(count: number, front: string): Promise<((text: string) => void)[]> {
    const dials = Promise.all(Array.from({ length: count }, () => this.dialLeafPort(front)));
    await run(SECOND);
    const writers = (await dials).map(({ wire }, i) => {
      const write = (text: string): void => void wire.write(Buffer.from(text));
      write(`CONNECT {"name":"bare-${i}"}\r\n`);
      return write;
    });
    await run(SECOND);
    return writers;
  }

  async stop(...names: string[]): Promise<void> {
    const servers = names.map((name) => this.server(name));
    for (const name of names) this.#servers.delete(name);
    await stopAll(servers, this.log);
  }

  async reload(name: string, config: string): Promise<void> {
    const server = this.server(name);
    const { options, origin } = loadConfigText(server.platform.files.config, config);
    await settled(server.reload(options, origin));
  }

  remote(device: string): FrondServer["remotes"]["all"][number] {
    const [remote] = this.server(device).remotes.all;
    ok(remote);
    return remote;
  }

  /** The front to which a device is linked, or null. */
  frontOf(device: string): string | null {
    const { state, link } = this.remote(device);
    return state === "up" ? (link?.leaf?.remoteName ?? null) : null;
  }

  /** What `/healthz` reports, or "ok". */
  health(name: string, options = {}): string {
    const { code, problems } = healthz(this.server(name).monitorState(), options);
    return code === 200 ? "ok" : `${code} ${problems[0]?.error}`;
  }

  logged(pattern: RegExp): string[] {
    return this.log.filter((line) => pattern.test(line));
  }
}
