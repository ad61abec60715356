/**
 * Starts the servers of a case. An arrow is a leaf link, and points to its hub.
 *
 *     hub                  target -> origin
 *     import               target -> another account of the origin, which imports the API
 *     leaf                 origin -> target
 *     cluster              target -> three members
 *     cluster of leaves    three members -> target
 *     extending cluster    target -> three members -> (uplink) a cluster whose JetStream they extend
 *
 * No server can dial around a line, because all advertise a closed port. `no_advertise` alone would not
 * do: a hub before 2.15 still sends its own address.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Line } from "./line.ts";
import type { LinkName, Scenario } from "./scenarios.ts";
import { ServerProcess } from "./server.ts";

/** Three for each of eight servers, and the closed one. */
export const PORTS_OF_A_RUN = 25;
/** The API and the deliver subjects of the origin, as an importing account sees them. */
export const IMPORTED = { api: "JS.imported.API", deliver: "copies" };
const VISIT = 3000;
/** In memory where possible, because the syncs of hundreds of servers would wait for each other. */
const STORES = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "frond-origins-"));
process.on("exit", () => rmSync(STORES, { recursive: true, force: true, maxRetries: 3 }));

const ACCOUNTS = `
accounts {
  APP {
    jetstream: enabled, users: [{ user: app, password: app }]
    exports: [{ service: "$JS.API.CONSUMER.>" }, { service: "$JS.FC.>" }, { stream: "${IMPORTED.deliver}.>" }]
  }
  EDGE {
    users: [{ user: edge, password: edge }]
    imports: [
      { service: { account: APP, subject: "$JS.API.CONSUMER.>" }, to: "${IMPORTED.api}.CONSUMER.>" }
      { service: { account: APP, subject: "$JS.FC.>" } }
      { stream: { account: APP, subject: "${IMPORTED.deliver}.>" } }
    ]
  }
  SYS { users: [{ user: sys, password: sys }] }
}
system_account: SYS, no_auth_user: app, authorization { timeout: 30 }`;

/** The commands that start the servers. */
export interface Programs {
  readonly origin: readonly string[];
  readonly target: readonly string[];
  readonly visitor: readonly string[];
}

export class Topology {
  readonly target: ServerProcess;
  /** One server, or three members. */
  readonly origins: readonly ServerProcess[];
  /** `route` carries the routes of the first leader. */
  readonly lines: Record<LinkName, Line>;
  readonly #scenario: Scenario;
  readonly #programs: Programs;
  readonly #ports: number[];
  readonly #closedPort: number;
  readonly #dir = mkdtempSync(join(STORES, "run-"));
  readonly #servers: ServerProcess[] = [];
  readonly #visitorLine = new Line();
  #visits: NodeJS.Timeout | undefined;

  constructor(scenario: Scenario, programs: Programs, ports: readonly number[]) {
    this.#scenario = scenario;
    this.#programs = programs;
    [this.#closedPort = 0, ...this.#ports] = ports;
    this.lines = { target: new Line(scenario.roundTrip), uplink: new Line(20), route: new Line() };
    this.target = this.#server("target", programs.target);
    this.origins = scenario.place.includes("cluster")
      ? this.#members("origin")
      : [this.#server("origin", programs.origin)];
  }

  async start(): Promise<void> {
    const { place, visitor } = this.#scenario;
    const { target, origins, lines } = this;
    const isHub = place === "leaf" || place === "cluster of leaves";
    let above: string[] = [];
    if (isHub) above = [await remote(lines.target, [target], "", "APP")];
    if (place === "extending cluster") {
      const hub = this.#members("hub");
      await this.#startOrigins("hub", hub, []);
      above = [
        await remote(lines.uplink, hub, "app:app@", "APP"),
        await remote(lines.uplink, hub, "sys:sys@", "SYS"),
      ];
    }
    await this.#startOrigins("origin", origins, above);
    const login = place === "import" ? "edge:edge@" : "";
    const remotes = isHub ? [] : [await remote(lines.target, origins, login)];
    await target.start(
      `jetstream { domain: target, store_dir: "." }${this.#leafnodes(target, remotes)}`,
    );
    if (visitor !== "none") await this.#startVisitor(visitor === "target" ? [target] : origins);
  }

  async close(): Promise<void> {
    clearInterval(this.#visits);
    await Promise.all(this.#servers.map((server) => server.close()));
    for (const line of [...Object.values(this.lines), this.#visitorLine]) line.close();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #server(name: string, command: readonly string[]): ServerProcess {
    const [client = 0, leaf = 0, route = 0] = this.#ports.splice(0, 3);
    const server = new ServerProcess(name, command, this.#dir, { client, leaf, route });
    this.#servers.push(server);
    return server;
  }

  #members(cluster: string): ServerProcess[] {
    return [0, 1, 2].map((i) => this.#server(`${cluster}${i}`, this.#programs.origin));
  }

  async #startOrigins(
    name: string,
    servers: readonly ServerProcess[],
    remotes: readonly string[],
  ): Promise<void> {
    const jetstream = 'jetstream { domain: origin, store_dir: "." }';
    await Promise.all(
      servers.map(async (server) => {
        const cluster = servers.length === 1 ? "" : await this.#cluster(name, server, servers);
        await server.start(jetstream + ACCOUNTS + cluster + this.#leafnodes(server, remotes));
      }),
    );
  }

  async #cluster(
    name: string,
    self: ServerProcess,
    members: readonly ServerProcess[],
  ): Promise<string> {
    const leader = this.origins[this.#scenario.leader];
    const routes = [];
    for (const member of members) {
      const { route } = member.ports;
      const isFaulty = member !== self && (member === leader || self === leader);
      routes.push(`"nats://${isFaulty ? await this.lines.route.to(route) : `127.0.0.1:${route}`}"`);
    }
    return `
cluster {
  name: ${name}, listen: "127.0.0.1:${self.ports.route}", advertise: "127.0.0.1:${this.#closedPort}"
  routes: [${routes.join(", ")}]
}`;
  }

  #leafnodes({ ports }: ServerProcess, remotes: readonly string[]): string {
    return `
leafnodes {
  listen: "127.0.0.1:${ports.leaf}", no_advertise: true, advertise: "127.0.0.1:${this.#closedPort}"
  remotes: [${remotes.join(", ")}]
}`;
  }

  /** A leaf node whose link comes and goes. */
  async #startVisitor(hubs: readonly ServerProcess[]): Promise<void> {
    const visitor = this.#server("visitor", this.#programs.visitor);
    await visitor.start(this.#leafnodes(visitor, [await remote(this.#visitorLine, hubs, "")]));
    this.#visits = setInterval(() => void this.#visitorLine.reset("both"), VISIT);
  }
}

async function remote(
  line: Line,
  hubs: readonly ServerProcess[],
  login: string,
  account = "$G",
): Promise<string> {
  const addresses = await Promise.all(hubs.map(({ ports }) => line.to(ports.leaf)));
  const urls = addresses.map((address) => `"nats://${login}${address}"`);
  return `{ urls: [${urls.join(", ")}], no_randomize: true, account: "${account}" }`;
}
