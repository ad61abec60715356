/**
 * What `browser.test.ts` runs without Node: a hub and a leaf node in one page. The leaf's `Platform`
 * connects to the hub through memory, and a message crosses that link.
 */
import { type OptionsInput, optionsFromObject } from "../../src/config/index.ts";
import { anonymousUser, Engine, type Link, wallTime } from "../../src/core/index.ts";
import { now, systemClock } from "../../src/server/clock.ts";
import { Connection, ConnectionHub } from "../../src/server/connection.ts";
import { engineOptions } from "../../src/server/engine-options.ts";
import { EngineTimer } from "../../src/server/engine-timer.ts";
import type { Platform } from "../../src/server/platform.ts";
import { ProgramClient } from "../../src/server/program/client.ts";
import { LeafRemotes } from "../../src/server/remotes/leaf-remotes.ts";
import { Timer } from "../../src/server/timer.ts";
import { memoryPair } from "../../src/transports/memory/index.ts";
import { NO_HANDLER, type Wire } from "../../src/transports/wire.ts";

const WORLD = {
  random: Math.random,
  randomBytes: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
  allocate: (length: number) => new Uint8Array(length),
  date: () => wallTime(Date.now()),
  log: () => {},
};

const EVERYONE = {
  required: () => false,
  advertised: () => false,
  admitsWithoutConnect: () => true,
  needsNonce: () => false,
  authenticate: () => anonymousUser(null),
};

function server(input: OptionsInput, platform: Platform) {
  const { options } = optionsFromObject({ noSystemAccount: true, ...input });
  const ports = { clientPort: 0, leafPort: 0, websocketPort: 0, address: () => null };
  const hub = new ConnectionHub();
  const settings = engineOptions(`N${options.serverName}`, options, ports);
  const engine: Engine = new Engine(settings, WORLD, hub, EVERYONE, {
    ready: (link) => remotes.of(link)?.ready(),
    closed: (link) => remotes.closed(link),
  });
  const timer = new EngineTimer(engine, platform.clock);
  hub.engine = engine;
  hub.afterCall = () => timer.update();
  const remotes = new LeafRemotes({
    platform,
    options,
    engine,
    hub,
    log: () => {},
    accountFault: () => Promise.resolve(null),
    tlsEstablished: () => {},
    transportFailed: (link, reason) => engine.closed(link.id, reason, now()),
    closeLink: (link, reason) => engine.at(now(), () => engine.close(link, reason)),
  });
  const accept = (kind: "client" | "leaf", wire: Wire): Link => {
    const connection = new Connection(wire, hub);
    wire.handler = connection;
    const connectionType = kind === "leaf" ? "LEAFNODE_WS" : "IN_PROCESS";
    const place = { host: "page", port: 0, connectionType, tlsOptional: true } as const;
    const link = hub.open(connection, () => engine.open(kind, place, now()));
    wire.resume();
    return link;
  };
  const client = new ProgramClient({
    open: (wire) => accept("client", wire),
    isStopping: false,
    isBusy: false,
    maxControlLine: 4096,
    maxPending: 1024,
    newInbox: () => "_INBOX.1",
  });
  for (const remote of options.leafnodes.remotes) remotes.add(remote);
  const stop = (): void => {
    for (const remote of remotes.all) remote.stop("Server Shutdown", true);
    timer.stop();
  };
  return { accept, client, stop };
}

export async function sendOne(text: string): Promise<string> {
  const connect = () => {
    const { a, b } = memoryPair(
      { schedule: (task) => queueMicrotask(task) },
      NO_HANDLER,
      NO_HANDLER,
    );
    hub.accept("leaf", b);
    return Promise.resolve({ wire: a, upgrade: null });
  };
  // A remote without credentials needs neither crypto nor files.
  const needed = { clock: systemClock, random: Math.random, connector: () => ({ connect }) };
  const platform = needed as Partial<Platform> as Platform;
  const hub = server({ serverName: "hub", leafnodes: { port: -1, compression: "off" } }, platform);
  const remotes = [{ url: "ws://hub:80", compression: "off" }];
  const leaf = server({ serverName: "leaf", leafnodes: { remotes } }, platform);
  const publisher = new Timer(() => leaf.client.publish("greet.me", text)).every(5);
  const received = await new Promise<string>((resolve) => {
    hub.client.subscribe("greet.*", (message) =>
      resolve(`${message.subject}: ${message.string()}`),
    );
  });
  publisher.cancel();
  leaf.stop();
  hub.stop();
  return received;
}
