/**
 * A machine with a default spool below up to two nested sites, and one or two hubs. Each server has a
 * plain subscriber, queue groups, an importing account and perhaps a stream. The machine publishes on:
 *
 *     t.a, t.b   stored by the streams
 *     u.a        wanted by all subscribers
 *     m.a        mapped to t.m by one server
 *     l.a        wanted only at the sites
 */
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import type { TestContext } from "node:test";
import type { FrondServer } from "../../../../src/server/server.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { type Accept, connectOver, SECOND, startSimulated, stopAll } from "../site.ts";
import { clock, run } from "../virtual-time.ts";
import { Disks } from "./disks.ts";

const { SpoolRecord } = await import("../../../../src/spool/record.ts");
const { Client, Tally } = await import("../client.ts");
const { Line } = await import("../line.ts");

type Client = InstanceType<typeof Client>;
type Tally = InstanceType<typeof Tally>;

export interface Place {
  readonly name: string;
  /** The names of the servers that it dials. */
  readonly above: readonly string[];
  readonly hasStoreDir: boolean;
  /** The subjects of its written spools. */
  readonly spooled: readonly string[];
  /** Its stream is in the link's account, or behind an import of this kind. */
  readonly stream: "own" | "stream" | "service" | null;
  readonly maps: boolean;
  /** Whether the logins below it may subscribe to an inbox. */
  readonly allowsInbox: boolean;
  /** Its login at the servers above may publish only the machine's subjects. */
  readonly login?: "narrow";
  /** Further lines of its spools, and of its blocks `jetstream` and `leafnodes`. */
  readonly spool?: string;
  readonly jetstream?: string;
  readonly leafnodes?: string;
}

/** A link from `lower` to `upper`. */
export interface Hop {
  readonly lower: Node;
  readonly upper: Node;
  readonly line: InstanceType<typeof Line>;
}

export class Node {
  readonly place: Place;
  readonly dir: string;
  /** These outlast restarts. `group` is a queue group of this server alone. */
  readonly plain = new Tally();
  readonly group = new Tally();
  readonly imported = new Tally();
  server!: FrondServer;
  app!: Client;
  importer!: Client;
  accept: Accept | undefined;

  constructor(place: Place, root: string) {
    this.place = place;
    this.dir = `${root}/${place.name}`;
  }

  get isHub(): boolean {
    return this.place.above.length === 0;
  }

  /** The client in the stream's account. */
  get owner(): Client {
    return this.place.stream === "own" ? this.app : this.importer;
  }

  /** The numbers of the messages in its spools. */
  *spooled(): Iterable<number> {
    const record = new SpoolRecord();
    for (const { spool } of this.server.spools.service?.views() ?? []) {
      const { queue } = spool;
      for (let seq = queue.log.index.next(0); seq > 0; seq = queue.log.index.next(seq + 1)) {
        if (!queue.read(seq, record)) continue;
        const text = Buffer.from(record.bytes.subarray(record.payloadStart, record.end));
        yield Number(/\{"n":(\d+)/.exec(text.toString("latin1"))?.[1]);
      }
    }
  }

  async stored(): Promise<Tally> {
    const deliver_subject = `read.${this.place.name}`;
    const tally = this.owner.subscribe(deliver_subject, new Tally());
    const config = { deliver_subject, ack_policy: "none", mem_storage: true };
    await this.owner.api("CONSUMER.CREATE.T", { stream_name: "T", config });
    await run(SECOND);
    return tally;
  }
}

export class Tree {
  readonly nodes: readonly Node[];
  readonly hops: readonly Hop[];
  readonly disks: Disks;
  readonly log: string[] = [];
  /** One queue group with a member at each site and hub. */
  readonly shared = new Tally();
  /** Called when a server accepts a connection. */
  accepted: (hop: Hop) => void = () => {};
  readonly #root = mkdtempSync(`${tmpdir()}/frond-tree-`);

  /** The machine comes first, and each server before those that it dials. `up` is the speed to a hub. */
  constructor(t: TestContext, places: readonly Place[], up: number) {
    this.disks = new Disks(t);
    this.nodes = places.map((place) => new Node(place, this.#root));
    this.hops = this.nodes.flatMap((lower) =>
      this.nodes
        .filter(({ place }) => lower.place.above.includes(place.name))
        .map((upper) => {
          const options = upper.isHub ? { up, roundTrip: 600 } : { up: 100_000, roundTrip: 20 };
          return { lower, upper, line: new Line(options, new Random(1)) };
        }),
    );
    t.after(async () => {
      for (const { line } of this.hops) line.reset();
      this.disks.failing.clear();
      this.disks.full.clear();
      await stopAll(
        this.nodes.map(({ server }) => server),
        this.log,
      );
      rmSync(this.#root, { recursive: true });
    });
  }

  get machine(): Node {
    return this.nodes[0] as Node;
  }

  async start(): Promise<void> {
    for (const node of this.nodes.toReversed()) {
      await this.#start(node);
      const config = { name: "T", subjects: ["t.>"] };
      if (node.place.stream !== null) await node.owner.api("STREAM.CREATE.T", config);
    }
    await run(15 * SECOND);
  }

  /** The server and those below it. */
  upTo(node: Node): Node[] {
    return [...this.nodes.slice(0, this.nodes.indexOf(node)).filter((one) => !one.isHub), node];
  }

  /** The server and those above it. */
  from(node: Node): Node[] {
    return this.nodes.filter((one) => this.upTo(one).includes(node));
  }

  isUp({ lower, upper }: Hop): boolean {
    const remote = lower.server.remotes.all[lower.place.above.indexOf(upper.place.name)];
    return remote?.link?.isRegistered === true;
  }

  /** Stops a server until `meanwhile` has ended. A crash keeps what is written, and a power cut what is synced. */
  async restart(
    node: Node,
    how: "stop" | "crash" | "power",
    meanwhile: () => Promise<void>,
  ): Promise<void> {
    const { dir } = node;
    const copy = `${dir}-copy`;
    if (how !== "stop" && existsSync(dir)) {
      cpSync(dir, copy, { recursive: true, filter: (path) => !path.includes("/lock-") });
      if (how === "power") this.disks.cutPower(dir)(copy);
    }
    const own = this.hops.filter(({ lower, upper }) => node === lower || node === upper);
    for (const { line } of own) line.isHubDown = true;
    // A clean stop ends its own links.
    if (how !== "stop") for (const { line } of own) line.reset();
    await stopAll([node.server], this.log);
    for (const { line } of own) line.reset();
    if (existsSync(copy)) {
      rmSync(dir, { recursive: true });
      renameSync(copy, dir);
    }
    this.disks.adopt(dir);
    await meanwhile();
    await this.#start(node);
    for (const { line } of own) line.isHubDown = false;
  }

  async #start(node: Node): Promise<void> {
    const { name, stream } = node.place;
    node.server = await startSimulated(configOf(node), {
      log: this.log,
      listen: (_name, _port, accept) => (node.accept = accept),
      connect: ({ host }, { timeoutMs }) => {
        const hop = this.hops.find((one) => one.lower === node && one.upper.place.name === host);
        const { line, upper } = hop as Hop;
        return connectOver(line, timeoutMs, (wire) => {
          this.accepted(hop as Hop);
          upper.accept?.(wire);
        });
      },
    });
    node.app = new Client(node.server, { user: "app", pass: "p" });
    node.importer = new Client(node.server, { user: "importer", pass: "p" });
    if (node === this.machine) return;
    for (const subject of ["t.>", "u.>", "m.>", ...(node.isHub ? [] : ["l.>"])])
      node.app.subscribe(subject, node.plain);
    node.app.subscribe(`u.> ${name}`, node.group);
    node.app.subscribe("u.> shared", this.shared);
    node.importer.subscribe(stream === "stream" ? "t.>" : "u.>", node.imported);
    clock.runUntil(clock.now);
  }
}

function configOf({ place, dir }: Node): string {
  const { name, stream } = place;
  const login = (user: string, more = ""): string => `{ user: ${user}, password: p\n${more}\n}`;
  const edge = login("edge", place.allowsInbox ? "" : 'permissions { subscribe: ["commands.>"] }');
  const narrow = login("narrow", 'permissions { publish: ["t.>", "u.>"] }');
  const jetstream = (isHere: boolean): string => (isHere ? "jetstream: enabled" : "");
  const imported = stream === "stream" ? "t.>" : "u.>";
  const [serviceImport, serviceExport] =
    stream === "service"
      ? ['imports: [{ service { account: B, subject: "t.>" } }]', 'exports: [{ service: "t.>" }]']
      : ["", ""];
  const spool =
    place.spooled.length === 0
      ? ""
      : `spool { subjects: ${JSON.stringify(place.spooled)}\n${place.spool ?? ""}\n}`;
  const remotes = place.above.map(
    (host) => `{ url: "nats://${place.login ?? "edge"}:p@${host}:7422", account: A\n${spool}\n}`,
  );
  return `server_name: ${name}
    ${place.hasStoreDir ? `store_dir: "${dir}"` : ""}
    ${stream === null ? "" : `jetstream { domain: ${name}\n${place.jetstream ?? ""}\n}`}
    accounts {
      A { users: [${login("app")}, ${edge}, ${narrow}], exports: [{ stream: "${imported}" }]
        ${jetstream(stream === "own")}
        ${serviceImport}
        ${place.maps ? 'mappings { "m.a": "t.m" }' : ""}
      }
      B { users: [${login("importer")}], imports: [{ stream { account: A, subject: "${imported}" } }]
        ${jetstream(stream === "stream" || stream === "service")}
        ${serviceExport}
      }
    }
    leafnodes {
      ${name === "machine" ? "" : "port: 7422, no_advertise: true"}
      ${place.leafnodes ?? ""}
      remotes: [${remotes.join(", ")}]
    }`;
}
