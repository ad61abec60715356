/**
 * Servers for the tests of a program: started on free ports of this machine, stopped when the tests are over. `after` is
 * the hook of your runner: `after` of `node:test`, `afterAll` of Vitest and Jest.
 */
import { startServer, type Server, type StartOptions } from "../../server/index.ts";
import { setTimeout } from "../../transports/timers.ts";
import { FaultProxy } from "./fault-proxy.ts";

/** Milliseconds: no test is to fail because its machine is busy. */
const PATIENCE = 120_000;

/** Calls a function when the tests are over. */
export type After = (done: () => Promise<void>) => unknown;

/** The line between a hub and its leaf node. */
export interface TestLink {
  /** Breaks the line: resolves when the leaf node knows. Attempts to reconnect fail until `mend`. */
  break(): Promise<void>;
  /** Resolves when the link is up again. */
  mend(): Promise<void>;
}

export interface TestLeafOptions {
  readonly hub?: StartOptions | undefined;
  readonly leaf?: StartOptions | undefined;
}

/**
 * `const server = await testServer(after)`: a server for the tests of a file. Where a file cannot `await`, as in CommonJS,
 * its tests do.
 */
export function testServer(after: After, options: StartOptions = {}): Promise<Server> {
  return lasting(after, (ends) => started(ends, options));
}

/** `const [one, two, three] = await testCluster(after)`: the members of a cluster, complete. */
export function testCluster(
  after: After,
  { size = 3, ...options }: StartOptions & { readonly size?: number } = {},
): Promise<Server[]> {
  return lasting(after, async (ends) => {
    const servers: Server[] = [];
    for (let at = 1; at <= size; at++) {
      const cluster = { name: "test", port: -1, ...options.cluster, routes: servers.slice(0, 1) };
      servers.push(await started(ends, { serverName: `n${at}`, ...options, cluster }));
    }
    await Promise.all(servers.map((server) => server.ready({ members: size, timeout: PATIENCE })));
    return servers;
  });
}

/** A hub, a leaf node of it whose link is up, and the line between them. */
export function testLeaf(
  after: After,
  options: TestLeafOptions = {},
): Promise<{ readonly hub: Server; readonly leaf: Server; readonly link: TestLink }> {
  return lasting(after, async (ends) => {
    const { leafnodes, ...rest } = options.leaf ?? {};
    const hub = await started(ends, { leafnodes: { port: -1 }, ...options.hub });
    const proxy = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
    ends.push(() => proxy.close());
    const remote = {
      url: `nats-leaf://127.0.0.1:${proxy.port}`,
      // The hub's own address would lead round the line that can be broken.
      ignoreDiscoveredServers: true,
      reconnectMax: 100,
    };
    const leaf = await started(ends, {
      ...rest,
      leafnodes: { reconnect: 20, remotes: [remote], ...leafnodes },
    });
    await leaf.ready({ links: true, timeout: PATIENCE });
    return { hub, leaf, link: new BreakableLink(leaf, proxy) };
  });
}

type Ends = (() => Promise<void>)[];

/** Sets one hook, at once: runners take none later, and where one refuses, nothing was started. */
async function lasting<T>(after: After, start: (ends: Ends) => Promise<T>): Promise<T> {
  const ends: Ends = [];
  let starting: Promise<unknown> | null = null;
  after(async () => {
    // No test may have waited for it.
    await starting?.catch(() => {});
    for (const end of ends.toReversed()) await end();
  });
  const result = start(ends);
  starting = result;
  return result;
}

async function started(ends: Ends, options: StartOptions): Promise<Server> {
  const server = await startServer(options);
  ends.push(() => server.stop());
  return server;
}

class BreakableLink implements TestLink {
  readonly #leaf: Server;
  readonly #proxy: FaultProxy;

  constructor(leaf: Server, proxy: FaultProxy) {
    this.#leaf = leaf;
    this.#proxy = proxy;
  }

  async break(): Promise<void> {
    this.#proxy.refuse(true);
    this.#proxy.cut();
    while (this.#leaf.remotes.list().some(({ state }) => state === "up")) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  async mend(): Promise<void> {
    this.#proxy.refuse(false);
    await this.#leaf.ready({ links: true, timeout: PATIENCE });
  }
}
