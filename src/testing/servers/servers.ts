/**
 * Starts servers for a program's tests on free local ports, and stops them afterwards. `after` is
 * your test runner's hook: `after` in `node:test`, or `afterAll` in Vitest and Jest.
 */
import type { RemoteSnapshot, Server, StartOptions } from "../../server/index.ts";
import { setTimeout } from "../../transports/timers.ts";
import { FaultProxy } from "./fault-proxy.ts";
import { Machine } from "./machine.ts";

/** A generous timeout in milliseconds, so that tests do not fail on a busy machine. */
const READY_TIMEOUT = 120_000;

/** A test runner's hook that registers a function to run after the tests. */
export type After = (done: () => Promise<void>) => unknown;

/** Beside a `configFile`, the default host would open the port to the network. */
const PEER_PORT = { host: "127.0.0.1", port: -1 };

/** Controls the connection between a hub and its leaf node. */
export interface TestLink {
  /** Cuts the link, and resolves once the leaf node notices. Reconnecting fails until `mend`. */
  break(): Promise<void>;
  /** Allows reconnecting, and resolves when the link is up again. */
  mend(): Promise<void>;
}

export interface TestLeafOptions {
  readonly hub?: StartOptions | undefined;
  /** Its first remote without a URL leads to the hub. Without `remotes`, one is added. */
  readonly leaf?: StartOptions | undefined;
}

/**
 * Starts a server for a test file: `const server = await testServer(after)`. Without top-level
 * `await`, as in CommonJS, await the promise in each test.
 */
export function testServer(after: After, options: StartOptions = {}): Promise<Server> {
  return withCleanup(after, async (cleanups) => (await started(cleanups, options)).server);
}

/** Starts a fully connected cluster: `const [one, two, three] = await testCluster(after)`. */
export function testCluster(
  after: After,
  { size = 3, ...options }: StartOptions & { readonly size?: number } = {},
): Promise<Server[]> {
  return withCleanup(after, async (cleanups) => {
    const servers: Server[] = [];
    for (let at = 1; at <= size; at++) {
      const cluster = {
        name: "test",
        ...PEER_PORT,
        ...options.cluster,
        routes: routeToFirst(servers),
      };
      servers.push((await started(cleanups, { serverName: `n${at}`, ...options, cluster })).server);
    }
    await Promise.all(
      servers.map((server) => server.ready({ members: size, timeout: READY_TIMEOUT })),
    );
    return servers;
  });
}

/**
 * Starts clusters `c1`, `c2` and so on, joined by gateways, and returns the servers of each:
 * `const [[east], [west]] = await testSuperCluster(after)`.
 */
export function testSuperCluster(
  after: After,
  {
    clusters = 2,
    size = 1,
    ...options
  }: StartOptions & { readonly clusters?: number; readonly size?: number } = {},
): Promise<Server[][]> {
  return withCleanup(after, async (cleanups) => {
    const all: Server[][] = [];
    const gateways: { name: string; url: string }[] = [];
    while (all.length < clusters) {
      const name = `c${all.length + 1}`;
      const servers: Server[] = [];
      const gateway = { ...PEER_PORT, ...options.gateway, name, gateways: [...gateways] };
      while (servers.length < size) {
        const serverName = `${name}n${servers.length + 1}`;
        const cluster = { ...PEER_PORT, ...options.cluster, name, routes: routeToFirst(servers) };
        servers.push(
          (await started(cleanups, { ...options, serverName, cluster, gateway })).server,
        );
      }
      gateways.push({ name, url: servers[0]?.gatewayUrl ?? "" });
      all.push(servers);
    }
    const wanted = { members: size, clusters, timeout: READY_TIMEOUT };
    await Promise.all(all.flat().map((server) => server.ready(wanted)));
    return all;
  });
}

/** Starts a hub and a connected leaf node, with a link that the test can break. */
export function testLeaf(
  after: After,
  options: TestLeafOptions = {},
): Promise<{ readonly hub: Server; readonly leaf: Server; readonly link: TestLink }> {
  return withCleanup(after, async (cleanups) => {
    const { leafnodes, ...rest } = options.leaf ?? {};
    const given = options.hub?.leafnodes;
    const listener = given?.listen === undefined ? { ...given, port: given?.port ?? -1 } : given;
    const { server: hub } = await started(cleanups, { ...options.hub, leafnodes: listener });
    const proxy = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
    cleanups.push(() => proxy.close());
    const remote = {
      url: `nats-leaf://127.0.0.1:${proxy.port}`,
      // Reconnecting to the hub's advertised address would bypass the proxy.
      ignoreDiscoveredServers: true,
      reconnectMax: 100,
    };
    const wanted = leafnodes?.remotes ?? [{}];
    const own = wanted.find(({ url, urls }) => (url ?? urls) === undefined);
    const remotes = wanted.map((one) =>
      one === own ? { ...remote, ...one, url: remote.url } : one,
    );
    const machine = await started(cleanups, {
      ...rest,
      leafnodes: { reconnect: 20, ...leafnodes, remotes },
    });
    const leaf = machine.server;
    await leaf.ready({ links: true, timeout: READY_TIMEOUT });
    return { hub, leaf, link: new BreakableLink(machine, proxy) };
  });
}

type Cleanups = (() => Promise<void>)[];

/** Registers the cleanup hook before starting anything, because runners reject late hooks. */
async function withCleanup<T>(after: After, start: (cleanups: Cleanups) => Promise<T>): Promise<T> {
  const cleanups: Cleanups = [];
  let starting: Promise<unknown> | null = null;
  after(async () => {
    // Startup may still be running if no test awaited it.
    await starting?.catch(() => {});
    for (const end of cleanups.toReversed()) await end();
  });
  const result = start(cleanups);
  starting = result;
  return result;
}

async function started(cleanups: Cleanups, options: StartOptions): Promise<Machine> {
  const machine = new Machine(options);
  await machine.start();
  cleanups.push(() => machine.close());
  return machine;
}

/** A URL stays valid after the server has restarted. */
const routeToFirst = (servers: readonly Server[]): string[] =>
  servers.slice(0, 1).map(({ routeUrl }) => routeUrl);

class BreakableLink implements TestLink {
  readonly #leaf: Machine;
  readonly #proxy: FaultProxy;

  constructor(leaf: Machine, proxy: FaultProxy) {
    this.#leaf = leaf;
    this.#proxy = proxy;
  }

  async break(): Promise<void> {
    this.#proxy.refuse(true);
    this.#proxy.cut();
    const isUp = ({ state, url }: RemoteSnapshot): boolean =>
      state === "up" && url.endsWith(`:${this.#proxy.port}`);
    while (this.#leaf.server.remotes.list().some(isUp)) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  async mend(): Promise<void> {
    this.#proxy.refuse(false);
    await this.#leaf.server.ready({ links: true, timeout: READY_TIMEOUT });
  }
}
