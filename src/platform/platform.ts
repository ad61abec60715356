/** The `Platform` of Node: sockets, TLS, files, and crypto with its worker threads. */
import { readFileSync, statSync } from "node:fs";
import type { ServerUrl } from "../config/index.ts";
import { FIRST_INFO_TIMEOUT } from "../config/remote-defaults.ts";
import { joinHostPort } from "../transports/address-format.ts";
import {
  buildClientTls,
  type ClientTls,
  dialTcp,
  dialThroughProxy,
  dialWebSocket,
  type Listener,
  type ListenOptions,
  listenTcp,
  resolveHost,
  type SocketWire,
  TlsSessions,
  upgradeClientTls,
  wireFromSocket,
} from "../transports/node/index.ts";
import { NO_HANDLER } from "../transports/wire.ts";
import { date, systemClock } from "../runtime/clock.ts";
import type {
  ConnectOptions,
  Connector,
  ConnectorSettings,
  Files,
  Platform,
} from "../runtime/platform.ts";
import { NodeCrypto } from "./crypto/crypto.ts";
import { nodeHost } from "./host.ts";
import { fileErrorText } from "./os-error.ts";
import { querySystem } from "./system-query.ts";
import { machineUptime, nodeWorld } from "./world.ts";

/** What a full server needs beyond a leaf node: ports, and a pool that checks passwords. */
export interface ServerPlatform extends Platform {
  readonly crypto: NodeCrypto;
  /** Rejects with the system's error (`EADDRINUSE`, ...). Accepted wires deliver nothing yet. */
  listen(options: ListenOptions, accept: (wire: SocketWire) => void): Promise<Listener>;
}

/** Each server gets its own, because it closes the crypto workers when it stops. */
export function nodePlatform(): ServerPlatform {
  return {
    clock: systemClock,
    random: Math.random,
    crypto: new NodeCrypto(),
    files: FILES,
    world: nodeWorld,
    uptime: machineUptime,
    firstInfoTimeout: FIRST_INFO_TIMEOUT,
    connector,
    listen: (options, accept) =>
      listenTcp(options, (socket) => accept(wireFromSocket(socket, NO_HANDLER))),
  };
}

/** Returns a file's content, or null if it does not exist. */
export type FileReader = (path: string) => Buffer | null;

function mustRead(read: FileReader, path: string): Buffer {
  const content = read(path);
  if (content === null) throw new Error(`${path} does not exist`);
  return content;
}

export const tlsReadWith = <T extends object | null>(read: FileReader, tls: T): T =>
  tls && { ...tls, readFile: (path: string) => mustRead(read, path) };

/** Its remotes get their credentials and certificates from `read`. */
export const platformReadingWith = (read: FileReader): ServerPlatform => ({
  ...nodePlatform(),
  files: { ...FILES, readCredentials: (path) => mustRead(read, path).toString("latin1") },
  connector: ({ tls, proxy, ...others }) =>
    connector({
      ...others,
      tls: tlsReadWith(read, tls),
      proxy: proxy ? { ...proxy, tls: tlsReadWith(read, proxy.tls) } : null,
    }),
});

const WORLD_READABLE = 0o004;

const FILES: Files = {
  config: nodeHost(),
  readCredentials(path) {
    try {
      return readFileSync(path, "latin1");
    } catch (error) {
      throw new Error(fileErrorText("open", path, error), { cause: error });
    }
  },
  isWorldReadable(path) {
    if (process.platform === "win32") return false;
    return (querySystem(() => statSync(path).mode, 0) & WORLD_READABLE) !== 0;
  },
};

function connector(settings: ConnectorSettings): Connector {
  const configured = configuredTls(settings);
  const sessions = settings.resumesTls === true ? new TlsSessions(date) : null;
  return {
    async connect(url, options) {
      const wire = await dial(url, options, settings);
      if (wire === null) return null;
      return {
        wire,
        upgrade: {
          tls: (to) =>
            upgradeClientTls(
              wire,
              configured ?? buildClientTls(null, settings.limits()),
              to,
              sessions,
            ),
          webSocket: (to) => dialWebSocket(wire, to),
        },
      };
    },
  };
}

function configuredTls(settings: ConnectorSettings): ClientTls | null {
  if (settings.tls === null) return null;
  const tls = buildClientTls(settings.tls, settings.limits());
  const { pinnedCerts = [] } = settings;
  return pinnedCerts.length === 0 ? tls : { ...tls, pinnedCerts: new Set(pinnedCerts) };
}

async function dial(
  { host, port }: ServerUrl,
  options: ConnectOptions,
  settings: ConnectorSettings,
): Promise<SocketWire | null> {
  const { timeoutMs, signal, avoid, record } = options;
  const target = { host, port, timeoutMs, signal, record };
  if (avoid !== undefined) {
    const address = await resolveHost({ ...target, avoid });
    const where = joinHostPort(address, port);
    if (address !== host && avoid.has(where)) return null;
    options.resolved?.(where);
    return dialTcp({ ...target, host: address }, NO_HANDLER);
  }
  const { proxy = null } = settings;
  if (proxy === null) return dialTcp(target, NO_HANDLER);
  // The proxy gets the name. As in nats-server, a name that does not resolve here is not dialled.
  await resolveHost(target);
  return dialThroughProxy(
    {
      url: proxy.url,
      username: proxy.username,
      password: proxy.password,
      targetHost: host,
      targetPort: port,
      timeoutMs: proxy.timeout > 0 ? proxy.timeout : timeoutMs,
      isTimeoutFixed: proxy.timeout > 0,
      lineTime: options.lineTime,
      tls: buildClientTls(proxy.tls, settings.limits()),
      tlsTimeoutMs: proxy.tls?.timeout,
      signal,
    },
    NO_HANDLER,
  );
}
