/**
 * Listens for and dials TCP connections; `socket-wire.ts` reads and writes them. An accepted socket
 * is paused until its owner wraps it with `wireFromSocket` and resumes it. Dial errors have
 * nats-server's texts.
 */
import { connect, createServer, isIP, type Server, type Socket } from "node:net";
import { errorOf } from "../../../core/bytes/error-text.ts";
import { type DialCause, withCause } from "../../../core/contract/dial-cause.ts";
import { bind, type BindOptions } from "./listen.ts";
import { acceptShared, SocketWire } from "./socket-wire.ts";
import type { WireHandler } from "../../wire.ts";
import { joinHostPort } from "../../address-format.ts";
import { clearTimeout, setImmediate, setTimeout } from "../../timers.ts";
import { abortError, lookUp } from "../dns/lookup.ts";
import { checkDescriptorsSoon, watchDescriptors } from "./descriptors.ts";

export interface Listener {
  readonly host: string;
  readonly port: number;
  /** Stops accepting. Accepted connections stay open. */
  close(): Promise<void>;
}

export interface ListenOptions extends BindOptions {
  /** Called when an accept fails, for example because no file descriptor is free. */
  readonly onError?: (error: Error) => void;
  /** Whether the next connection speaks NATS from its first byte: no TLS, no header before it. */
  readonly isPlain?: () => boolean;
}

/** Listens for connections; rejects with node's error (`EADDRINUSE`, ...) if it cannot. */
export async function listenTcp(
  options: ListenOptions,
  onConnection: (socket: Socket) => void,
): Promise<Listener> {
  const accepted = (socket: Socket): void => {
    checkDescriptorsSoon();
    onConnection(socket);
  };
  const server = createServer(
    { pauseOnConnect: true, allowHalfOpen: false, noDelay: true, keepAlive: false },
    accepted,
  );
  const { host, port } = await bind(server, options);
  const failed = (cause: Error): void =>
    options.onError?.(
      new Error(`accept tcp ${joinHostPort(host, port)}: ${cause.message}`, { cause }),
    );
  server.on("error", failed);
  const unwatch = watchDescriptors(failed);
  if (options.isPlain !== undefined) acceptShared(server, options.isPlain, accepted);
  const close = (): Promise<void> => {
    unwatch();
    return closeServer(server);
  };
  return { host, port, close };
}

/** Resolves when the port is free. Node's own callback would wait for all connections to close. */
function closeServer(server: Server): Promise<void> {
  server.close();
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

export interface DialOptions {
  readonly host: string;
  readonly port: number;
  /** For the TCP handshake. The name lookup before it has its own timeout. */
  readonly timeoutMs: number;
  readonly localAddress?: string;
  readonly signal?: AbortSignal;
  /** A uniform number in [0, 1), to pick among a host's addresses. */
  readonly random?: () => number;
  /** Picks the address with this index in sorted order, modulo their number, instead. */
  readonly record?: number | undefined;
  /** The server's own `host:port` addresses, which are skipped if the host has others. */
  readonly avoid?: ReadonlySet<string>;
}

/**
 * Resolves the host, picks one of its addresses at random as nats-server does, and connects. The
 * wire delivers nothing before `resume()`.
 */
export async function dialTcp(options: DialOptions, handler: WireHandler): Promise<SocketWire> {
  const address = await resolveHost(options);
  const socket = await connectSocket({ ...options, host: address });
  return new SocketWire(socket, handler);
}

/** Picks one of the host's addresses at random. An error's message is fit for the log. */
export async function resolveHost(options: DialOptions): Promise<string> {
  if (isIP(options.host) !== 0) return options.host;
  const all = await lookUp(options.host, options.signal);
  const allowed = all.filter(
    (entry) => options.avoid?.has(joinHostPort(entry.address, options.port)) !== true,
  );
  const from = allowed.length > 0 ? allowed : all;
  const { record, random = Math.random } = options;
  const picked =
    record === undefined
      ? from[Math.floor(random() * from.length)]
      : from.toSorted((a, b) => (a.address < b.address ? -1 : 1))[record % from.length];
  if (picked === undefined)
    throw withCause(new Error(`lookup ${options.host}: no such host`), "lookup");
  return picked.address;
}

/** Races `work` against the timeout and the abort signal, and cleans up both. */
function withDeadline<T>(work: Promise<T>, options: DialOptions, late: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => settle(() => reject(abortError()));
    const timer = setTimeout(() => settle(() => reject(late())), options.timeoutMs);
    const settle = (then: () => void): void => {
      clearTimeout(timer);
      options.signal?.removeEventListener("abort", abort);
      then();
    };
    if (options.signal?.aborted === true) return abort();
    options.signal?.addEventListener("abort", abort);
    work.then(
      (value) => settle(() => resolve(value)),
      (error: unknown) => settle(() => reject(errorOf(error))),
    );
  });
}

function connectSocket(options: DialOptions): Promise<Socket> {
  const where = joinHostPort(options.host, options.port);
  const socket = connect({
    host: options.host,
    port: options.port,
    noDelay: true,
    keepAlive: false,
    allowHalfOpen: false,
    ...(options.localAddress === undefined ? {} : { localAddress: options.localAddress }),
  });
  socket.pause();
  const connected = new Promise<Socket>((resolve, reject) => {
    socket.once("error", (error) => reject(dialError(where, error)));
    socket.once("connect", () => {
      socket.removeAllListeners("error");
      resolve(socket);
    });
  });
  const late = (): Error => withCause(new Error(`dial tcp ${where}: i/o timeout`), "timeout");
  return withDeadline(connected, options, late).catch((error: unknown) => {
    socket.on("error", ignore);
    socket.destroy();
    throw error;
  });
}

function ignore(): void {}

const SYSTEM_TEXTS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  ECONNRESET: "connect: connection reset by peer",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ETIMEDOUT: "connect: connection timed out",
  EADDRNOTAVAIL: "bind: cannot assign requested address",
  EINVAL: "connect: invalid argument",
};

const CAUSES: Readonly<Record<string, DialCause>> = {
  ECONNREFUSED: "closed",
  ECONNRESET: "closed",
  ETIMEDOUT: "timeout",
};

function dialError(where: string, error: Error): Error {
  const code = errorCode(error);
  const known = SYSTEM_TEXTS[code];
  const out = new Error(`dial tcp ${where}: ${known ?? error.message}`, { cause: error });
  return Object.assign(withCause(out, CAUSES[code] ?? "unreachable"), { code });
}

function errorCode(error: unknown): string {
  if (typeof error !== "object" || error === null || !("code" in error)) return "";
  return String(error.code);
}
