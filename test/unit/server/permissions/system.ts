/** Runs a scenario on real servers and sockets. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { send } from "../../../../src/core/runtime/output/send.ts";
import { type Server, startServer, type StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator } from "../operators.ts";
import { dialPlain, dialWebSocket, type Peer, until } from "../peers.ts";
import type { Client, Node, Rules, Scenario, Site, User } from "./scenario.ts";

const LOCAL = { host: "127.0.0.1", port: -1 };
const TIMEOUT = 120_000;
/** More than the links on the longest path: leaf link, route, gateway, route, leaf link. */
const ROUNDS = 8;

/** A scenario's empty allow list permits everything, which a server's options say by omitting it. */
const written = ({ allow, deny }: Rules) => (allow.length === 0 ? { deny } : { allow, deny });

export class System {
  readonly #t: TestContext;
  readonly #scenario: Scenario;
  readonly #servers = new Map<Node, Server>();
  readonly #peers = new Map<Client, Peer>();
  readonly #operator = new Operator();
  readonly #keys: { readonly A: Key; readonly B: Key };
  #resolverUrl = "";

  constructor(t: TestContext, scenario: Scenario) {
    this.#t = t;
    this.#scenario = scenario;
    const A = this.#operator.account({ exports: [{ type: "stream", subject: "a.>" }] });
    const imports = [{ type: "stream", account: A.public, subject: "a.>", local_subject: "b.>" }];
    this.#keys = { A, B: this.#operator.account({ imports }) };
    t.after(() => Promise.all([...this.#servers.values()].map((server) => server.stop())));
  }

  /** Starts the servers, and waits for all links between them. */
  async start(): Promise<void> {
    const { nodes, mode } = this.#scenario;
    if (mode === "url") await this.#serveAccounts();
    for (const node of nodes) {
      const options = { ...this.#topology(node), ...this.#logins(node, "subscribe") };
      this.#servers.set(node, await startServer(options));
    }
    const clusters = new Set(nodes.map(({ cluster }) => cluster)).size;
    for (const [node, server] of this.#servers) {
      const members = this.#membersWith(node).length;
      const wanted = { members, clusters: node.site === null ? clusters : 1, links: true };
      await server.ready({ ...wanted, timeout: TIMEOUT });
    }
  }

  /** Logs a client in, and returns its connection. */
  async connect(client: Client): Promise<Peer> {
    const server = this.#servers.get(client.node) as Server;
    const peer = client.isWebSocket
      ? dialWebSocket(this.#t, server.websocketUrl)
      : dialPlain(this.#t, server.inner.clientPort);
    const login =
      this.#scenario.mode === "config"
        ? { user: client.name, pass: "pw" }
        : { jwt: this.#token(client, new Key("user")) };
    peer.send(`CONNECT ${JSON.stringify({ verbose: false, ...login })}\r\n`);
    this.#peers.set(client, peer);
    await ping(peer);
    return peer;
  }

  /** Gives each client its second set of subscribe permissions. */
  async reload(): Promise<void> {
    for (const [node, server] of this.#servers) await server.update(this.#logins(node, "reloaded"));
  }

  /** Waits until everything that the clients have sent has had its effect. */
  async settle(): Promise<void> {
    const servers = [...this.#servers.values()];
    await until("account B's import", () => servers.every((one) => this.#hasImport(one)));
    await Promise.all([...this.#peers.values()].map(ping));
    await settleServers(servers);
    await Promise.all([...this.#peers.values()].map(ping));
  }

  /** A resolver may deliver the exporting account some time after the importing one. */
  #hasImport({ inner }: Server): boolean {
    const imports = inner.engine.accounts.get(this.#keys.B.public)?.spec?.imports;
    return imports?.some(({ kind }) => kind === "stream") ?? true;
  }

  #membersWith(node: Node): Node[] {
    const { nodes } = this.#scenario;
    return nodes.filter(({ site, cluster }) => site === node.site && cluster === node.cluster);
  }

  #accountId(name: "A" | "B"): string {
    return this.#scenario.mode === "config" ? name : this.#keys[name].public;
  }

  #topology(node: Node): StartOptions {
    const { nodes, isolate, isPinned, routes } = this.#scenario;
    const { site, hub } = node;
    const members = this.#membersWith(node);
    const cluster = {
      ...LOCAL,
      name: site?.name ?? node.cluster,
      routes: members.flatMap((member) => this.#servers.get(member) ?? []),
      accounts: isPinned ? [this.#accountId("A")] : [],
      ...(routes && {
        permissions: { import: written(routes.import), export: written(routes.export) },
      }),
    };
    const options = {
      ...LOCAL,
      serverName: node.name,
      authorization: { timeout: TIMEOUT },
      websocket: { ...LOCAL, noTls: true },
      ...((site === null || members.length > 1) && { cluster }),
    };
    if (site !== null && hub !== null)
      return { ...options, leafnodes: { remotes: [this.#remote(site, hub)] } };
    const gateways = [...this.#servers]
      .filter(([other]) => other.cluster !== node.cluster)
      .slice(0, 1)
      .map(([other, server]) => ({ name: other.cluster, url: server.gatewayUrl }));
    const isAlone = nodes.every((other) => other.cluster === node.cluster);
    return {
      ...options,
      leafnodes: { ...LOCAL, isolateLeafnodeInterest: isolate },
      ...(!isAlone && { gateway: { ...LOCAL, name: node.cluster, gateways } }),
    };
  }

  #remote(site: Site, hub: Node): object {
    const url = (this.#servers.get(hub) as Server).leafUrl;
    const { denyImports, denyExports, requestsIsolation: requestIsolation } = site;
    const account = this.#accountId(site.account);
    const remote = { account, denyImports, denyExports, requestIsolation };
    if (this.#scenario.mode === "config")
      return { ...remote, url: url.replace("//", `//${site.name}:pw@`) };
    const key = new Key("user");
    const credentials = join(directory(), "site.creds");
    const section = (name: string, body: string): string =>
      `-----BEGIN ${name}-----\n${body}\n------END ${name}------\n`;
    const jwt = section("NATS USER JWT", this.#token(site, key));
    writeFileSync(credentials, jwt + section("USER NKEY SEED", key.seed), { mode: 0o600 });
    return { ...remote, url, credentials };
  }

  #token({ account, publish, subscribe }: User, key: Key): string {
    // In a JWT, an empty allow list beside a deny list would allow nothing.
    const claims = { bearer_token: true, pub: written(publish), sub: subscribe };
    return userToken(this.#keys[account], key.public, claims);
  }

  #logins(node: Node, rules: "subscribe" | "reloaded"): StartOptions {
    const { mode, nodes, clients } = this.#scenario;
    if (mode === "config") {
      const sites = new Set(nodes.flatMap(({ site }) => site ?? []));
      const all = [
        ...sites,
        ...clients
          .filter((client) => client.node === node)
          .map((client) => ({ ...client, subscribe: client[rules] })),
      ];
      const usersOf = (name: string): object[] =>
        all
          .filter(({ account }) => account === name)
          .map(({ name: user, publish, subscribe }) => ({
            user,
            password: "pw",
            permissions: { publish: written(publish), subscribe: written(subscribe) },
          }));
      const imports = [{ stream: { account: "A", subject: "a.>" }, to: "b.>" }];
      const A = { users: usersOf("A"), exports: [{ stream: "a.>" }] };
      return {
        accounts: { A, B: { users: usersOf("B"), imports }, SYS: {} },
        systemAccount: "SYS",
      };
    }
    const operator = [this.#operator.jwt];
    if (mode === "url") return { operator, resolver: `URL(${this.#resolverUrl})` };
    const resolver = mode === "memory" ? { type: mode } : { type: mode, dir: directory() };
    return { operator, resolver, resolverPreload: Object.fromEntries(this.#operator.preload) };
  }

  async #serveAccounts(): Promise<void> {
    const http = createServer(({ url = "" }, response) =>
      response.end(this.#operator.preload.get(url.slice(1)) ?? ""),
    );
    await once(http.listen(0, "127.0.0.1"), "listening");
    this.#t.after(() => http.close().closeAllConnections());
    this.#resolverUrl = `http://127.0.0.1:${(http.address() as AddressInfo).port}/`;
  }
}

/** Like `until`, for events that are a few turns of the event loop away. */
async function soon(what: string, isDone: () => boolean): Promise<void> {
  for (let turn = 0; turn < 50 && !isDone(); turn++) await nextTurn();
  await until(what, isDone);
}

async function ping(peer: Peer): Promise<void> {
  const from = peer.received.length;
  peer.send("PING\r\n");
  await soon("a PONG", () => peer.closed || peer.received.includes("PONG\r\n", from));
  if (peer.closed) throw new Error(`a client was disconnected: ${peer.received}`);
}

/** Waits until the servers have passed on what they have received. */
export async function settleServers(servers: readonly Server[]): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) await Promise.all(servers.map(pingServers));
}

/** Waits until all neighbours of a server have processed what it has sent them. */
async function pingServers({ inner }: Server): Promise<void> {
  const { engine } = inner;
  await soon("the end of all jobs", () => engine.scheduler.jobs.isEmpty);
  const links = [...engine.links.values()].filter((link) => link.isRegistered);
  inner.drive(() => {
    for (const link of links) {
      link.pingsOut++;
      send(engine, link, "PING\r\n");
    }
  });
  await soon("the PONGs", () => links.every((one) => one.pingsOut === 0 || one.state !== "active"));
}
