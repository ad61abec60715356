/** What a test server keeps through a crash or a restart: its options, its ports and its disks. */
import { Server, type StartOptions } from "../../server/index.ts";
import { startInner } from "../../server/program/start.ts";
import { TestDisks } from "./test-disks.ts";

const machines = new WeakMap<Server, Machine>();

export class Machine {
  /** The latest run. */
  server!: Server;
  #options: StartOptions;
  #disks = new TestDisks();
  #isClosed = false;

  constructor(options: StartOptions) {
    this.#options = options;
  }

  /** The tests are over. A later run would keep their process alive. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.server.stop();
  }

  async start(): Promise<Server> {
    const { inner, log } = await startInner(this.#options, this.#disks);
    this.server = new Server(inner, log);
    this.#options = withPortsOf(this.server, this.#options);
    machines.set(this.server, this);
    if (!this.#isClosed) return this.server;
    await this.server.stop();
    throw new Error("the server cannot restart, because its tests are over");
  }

  /** The server still has to stop, but nothing of that reaches a peer or the disks of the next run. */
  crash(): Promise<void> {
    const { inner } = this.server;
    const closed = inner.listeners.close();
    for (const { id } of Array.from(inner.engine.links.values())) inner.hub.get(id)?.wire.destroy();
    this.#disks = new TestDisks(this.#disks);
    for (const remote of inner.remotes.all) remote.stop("Server Shutdown", true);
    return Promise.all([closed, this.server.stop()]).then(() => {});
  }
}

function withPortsOf(server: Server, options: StartOptions): StartOptions {
  const portOf = (url: string): number => Number(/:(\d+)\/?$/.exec(url)?.[1]);
  const { leafUrl, routeUrl, gatewayUrl, websocketUrl, mqttUrl, clientUrl, monitoringUrl } = server;
  const urls = {
    leafnodes: leafUrl,
    cluster: routeUrl,
    gateway: gatewayUrl,
    websocket: websocketUrl,
    mqtt: mqttUrl,
  };
  const blocks = Object.entries(urls).flatMap(([name, url]) => {
    const block: unknown = Reflect.get(options, name);
    // A block with `listen` has chosen its own address.
    const isOpen = block === true || (block instanceof Object && !("listen" in block));
    return url !== "" && isOpen
      ? [[name, Object.assign({}, block, { port: portOf(url) })] as const]
      : [];
  });
  return {
    ...options,
    ...(clientUrl !== "" && options.listen === undefined && { port: portOf(clientUrl) }),
    ...(options.httpPort === -1 && { httpPort: portOf(monitoringUrl) }),
    ...Object.fromEntries(blocks),
  };
}

function machineOf(server: Server): Machine {
  const machine = machines.get(server);
  if (machine !== undefined) return machine;
  throw new TypeError(
    "only a server from frond/testing, such as that of testServer, can crash or restart",
  );
}

/**
 * Ends a test server as `kill -9` would: its connections break, and it loses what it has not written.
 * Only a folder that you have named gets an orderly stop's writes.
 */
export async function crashServer(server: Server): Promise<void> {
  await machineOf(server).crash();
}

/**
 * Stops a test server unless it has crashed, and returns its next run. That has the first options, the same
 * ports, and the file streams and spools of the last run.
 */
export async function restartServer(server: Server): Promise<Server> {
  const machine = machineOf(server);
  await machine.server.stop();
  return machine.start();
}
