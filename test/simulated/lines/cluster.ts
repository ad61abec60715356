/**
 * A leaf node below three hub servers, with traffic in both directions. All are whole servers on
 * virtual time, and the leaf has its own line to each hub server. It starts at the first one.
 */
import { deepEqual, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import type { Tally } from "./client.ts";
import type { Line, LineOptions } from "./line.ts";
import { type Accept, connectOver, SECOND, startSimulated, stopAll } from "./site.ts";
import { clock, run, seedMathRandom } from "./virtual-time.ts";

const { leafLinkFaults } = await import("../../../src/testing/checks/invariants.ts");
const { Client } = await import("./client.ts");
const lines = await import("./line.ts");

const HOST = "192.0.2.1";
/** A hub server adds its number to the first three. */
const PORTS = { gateway: 5000, route: 6000, leaf: 7000, balancer: 7422, site: 8000 };
const MEMBERS = [0, 1, 2];

export interface ClusterOptions extends LineOptions {
  readonly seed: number;
  /** A balancer takes the members in turn. In a super-cluster, each server is its own cluster. */
  readonly hub: "cluster" | "balancer" | "super-cluster";
  readonly isNamed: boolean;
  readonly hasSpool: boolean;
  /** Further addresses of the remote, which drop every packet. */
  readonly deadAddresses: number;
  /** Further lines of the leaf's remote. */
  readonly remote?: string;
}

/** Numbered messages from a client of one server to a subscriber at another. */
export class Flow {
  readonly subject: string;
  readonly seen: Tally;
  readonly #sentAt: number[] = [];
  readonly #publisher: InstanceType<typeof Client>;

  constructor(from: FrondServer, to: FrondServer, subject: string, queue = "") {
    this.subject = subject;
    this.#publisher = new Client(from);
    this.seen = new Client(to).subscribe(`${subject} ${queue}`);
  }

  send(): void {
    this.#publisher.publish(this.subject, `{"n":${this.#sentAt.push(clock.now) - 1}}`);
  }

  /** When the messages were sent that have not arrived, or that took longer than `limit`. */
  missing(limit = Infinity): number[] {
    return this.#sentAt.filter((at, n) => (this.seen.arrivals.get(n) ?? Infinity) - at >= limit);
  }
}

export class Cluster {
  readonly lines: readonly [Line, Line, Line];
  readonly log: string[] = [];
  readonly members: FrondServer[] = [];
  leaf!: FrondServer;
  /** A leaf node below the leaf, whose loop detection subject also crosses the link. */
  machine!: FrondServer;
  /** `readings` go up through the spool, if there is one. `jobs` and `requests` go to queue groups. */
  flows!: Record<"readings" | "jobs" | "orders" | "requests", Flow>;
  readonly #options: ClusterOptions;
  readonly #servers: FrondServer[] = [];
  readonly #accepts = new Map<number, Accept>();
  readonly #lan = new lines.Line({ up: 100_000, roundTrip: 1 }, new Random(1));
  readonly #deadLine: Line;
  #balanced = 0;

  private constructor(options: ClusterOptions) {
    const line = (): Line => new lines.Line(options, new Random(options.seed));
    this.#options = options;
    this.lines = [line(), line(), line()];
    this.#deadLine = Object.assign(line(), { isOn: false });
    seedMathRandom(options.seed);
  }

  static async start(t: TestContext, options: ClusterOptions): Promise<Cluster> {
    const it = new Cluster(options);
    t.after(() => stopAll(it.#servers, it.log));
    for (const n of MEMBERS) it.members.push(await it.#start(it.#memberConfig(n)));
    await run(3 * SECOND);
    const leaf = (it.leaf = await it.#start(it.#leafConfig));
    it.machine = await it.startLeafOf("site");
    const office = it.members[2] as FrondServer;
    it.flows = {
      readings: new Flow(leaf, office, "readings"),
      jobs: new Flow(leaf, office, "jobs", "workers"),
      orders: new Flow(office, it.machine, "orders"),
      requests: new Flow(office, leaf, "requests", "workers"),
    };
    await run(15 * SECOND);
    return it;
  }

  get remote(): FrondServer["remotes"]["all"][number] {
    const [remote] = this.leaf.remotes.all;
    ok(remote);
    return remote;
  }

  /** Starts a server with a remote for each of these: the leaf, or the hub server of that number. */
  startLeafOf(...hubs: ("site" | number)[]): Promise<FrondServer> {
    const ports = hubs.map((hub) => (hub === "site" ? PORTS.site : PORTS.leaf + hub));
    const remotes = ports.map((port) => `{ url: ${url(port)} }`);
    return this.#start(`leafnodes { remotes: [${remotes.join()}] }`);
  }

  /** Sends a message of each flow about every two seconds. */
  async traffic(time: number, flows = Object.values(this.flows)): Promise<void> {
    for (const end = clock.now + time; clock.now < end;) {
      for (const flow of flows) flow.send();
      await run(Math.min(2 * SECOND, end - clock.now));
    }
  }

  logged(text: string): boolean {
    return this.log.some((line) => line.includes(text));
  }

  /** Checks that the hub has one link for the leaf, and that both ends have the right interest. */
  checkInterest(): void {
    const { link } = this.remote;
    const [end, ...stale] = this.members.flatMap(({ engine }) =>
      [...engine.links.values()].filter(({ leaf, isRegistered }) => leaf !== null && isRegistered),
    );
    ok(link && end && stale.length === 0, `${stale.length} stale links`);
    // The recount does not know that a spool announces its own inbox.
    const isOfSpool = (fault: string): boolean =>
      this.#options.hasSpool && /^leaf.*"_INBOX\.~.*"/.test(fault);
    deepEqual(
      leafLinkFaults(link, end).filter((fault) => !isOfSpool(fault)),
      [],
    );
  }

  #memberConfig(n: number): string {
    const { hub } = this.#options;
    const listen = (port: number): string => `port: ${port + n}, advertise: "${HOST}:${port + n}"`;
    const others = MEMBERS.filter((other) => other !== n);
    const gateways = others.map((m) => `{ name: C${m}, url: ${url(PORTS.gateway + m)} }`);
    const routes = others.map((m) => url(PORTS.route + m));
    const peers =
      hub === "super-cluster"
        ? `gateway { name: C${n}, ${listen(PORTS.gateway)}, gateways: [${gateways.join()}] }`
        : `cluster { name: C, ${listen(PORTS.route)}, pool_size: -1, routes: [${routes.join()}] }`;
    return `server_name: hub${n}\n${peers}\nleafnodes { ${listen(PORTS.leaf)} }`;
  }

  get #leafConfig(): string {
    const { hub, isNamed, hasSpool, deadAddresses: length } = this.#options;
    const ports = {
      cluster: [PORTS.leaf],
      balancer: [PORTS.balancer],
      "super-cluster": MEMBERS.map((n) => PORTS.leaf + n),
    }[hub];
    const urls = [...ports.map(url), ...Array.from({ length }, (_, n) => `"nats://10.0.0.${n}"`)];
    return `${isNamed ? "server_name: leaf" : ""}
      leafnodes { port: ${PORTS.site}, no_advertise: true, remotes: [{
        urls: [${urls.join()}], no_randomize: true, ignore_discovered_servers: ${hub === "balancer"}
        ${hasSpool ? "spool { subjects: [readings], store: memory }" : ""}
        ${this.#options.remote ?? ""}
      }] }`;
  }

  async #start(config: string): Promise<FrondServer> {
    const server = await startSimulated(config, {
      log: this.log,
      listen: (_, port, accept) => this.#accepts.set(port, accept),
      connect: ({ host, port }, { timeoutMs }) => {
        if (host !== HOST) return connectOver(this.#deadLine, timeoutMs, undefined);
        const to = port === PORTS.balancer ? PORTS.leaf + (this.#balanced++ % 3) : port;
        const line = this.lines[to - PORTS.leaf] ?? this.#lan;
        const accept = this.#accepts.get(to);
        return accept ? connectOver(line, timeoutMs, accept) : Promise.reject(new Error("refused"));
      },
    });
    this.#servers.unshift(server);
    return server;
  }
}

const url = (port: number): string => `"nats://${HOST}:${port}"`;
