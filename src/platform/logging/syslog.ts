/**
 * Logs to syslog: the local one, or one at `udp://host:port`, `tcp://host:port` or `unix:///path`.
 * Lines carry a severity instead of the time and level tag of log files. Lines are dropped if the
 * receiver is too slow.
 */
import { statSync } from "node:fs";
import { connect } from "node:net";
import { hostname } from "node:os";
import type { Writable } from "node:stream";
import { type LogLevel, redactedUrl } from "../../core/index.ts";
import { lookUp, socketLookup } from "../../transports/node/index.ts";
import { SinkLogger, type LogLevels, type Logger, entryText } from "../../runtime/logger.ts";
import { MAX_PENDING_BYTES, openLoggerCommand } from "./logger-command.ts";
import { osErrorText } from "../os-error.ts";
import { querySystem } from "../system-query.ts";
import { Timer } from "../../runtime/timer.ts";

/** An open connection to a system log. */
export interface Syslog {
  readonly logger: Logger;
  /** Resolves when the pending lines are sent, or after one second. */
  close(): Promise<void>;
}

export interface SyslogSettings extends LogLevels {
  /** The URL of another machine's log; null: the local one. */
  readonly remote: string | null;
  /** The program's name. */
  readonly tag: string;
  readonly pid: number;
}

/** Opens the system log. Rejects with an error whose message is fit to print. */
export async function openSyslog(settings: SyslogSettings): Promise<Syslog> {
  const { remote, tag, pid } = settings;
  const channel = remote === null ? await openLocal(tag, pid) : await openRemote(remote, tag, pid);
  const facility = remote === null ? FACILITY_DAEMON : FACILITY_REMOTE;
  const logger = new SinkLogger(
    ({ level, label, text }) => channel.send(facility + SEVERITIES[level], entryText(label, text)),
    settings,
  );
  return { logger, close: () => channel.close() };
}

const FACILITY_DAEMON = 3 * 8;
/** nats-server names no facility for `remote_syslog`, so its messages have facility 0 (kern). */
const FACILITY_REMOTE = 0;
const SEVERITIES: Readonly<Record<LogLevel, number>> = {
  fatal: 2,
  error: 3,
  warn: 4,
  notice: 5,
  trace: 5,
  debug: 7,
};

type Header = (priority: number, tag: string, pid: number) => string;

interface Channel {
  send(message: string): void;
  close(): Promise<void>;
}

/** A channel that formats its messages. */
interface Destination {
  send(priority: number, line: string): void;
  close(): Promise<void>;
}

/** Every message ends with a line feed, also in a datagram. */
function formatted(channel: Channel, header: Header, tag: string, pid: number): Destination {
  return {
    send: (priority, line) => channel.send(`${header(priority, tag, pid)}${line}\n`),
    close: () => channel.close(),
  };
}

const localHeader: Header = (priority, tag, pid) => {
  const now = new Date();
  const month = now.toLocaleString("en-US", { month: "short" });
  const day = String(now.getDate()).padStart(2, " ");
  return `<${priority}>${month} ${day} ${now.toTimeString().slice(0, 8)} ${tag}[${pid}]: `;
};

const remoteHeader: Header = (priority, tag, pid) => {
  const time = new Date().toISOString().replace(/\.\d+Z$/, "Z");
  return `<${priority}>${time} ${querySystem(hostname, "localhost")} ${tag}[${pid}]: `;
};

async function openRemote(url: string, tag: string, pid: number): Promise<Destination> {
  // As in nats-server, ignore the URL's user. Strip it first, so that no error shows a password.
  const [, written = "", rest = ""] =
    /^([a-z][a-z0-9+.-]*):\/\/(?:[^/].*@)?(.*)$/is.exec(url) ?? [];
  const scheme = written.toLowerCase();
  if (scheme === "unix") {
    return formatted(await openStream({ path: rest }, `unix ${rest}`), localHeader, tag, pid);
  }
  if (scheme !== "udp" && scheme !== "tcp") {
    throw new Error(`error invalid network type: "${scheme}"`);
  }
  const [address = "", bracketed, plain, port] = /^(?:\[(.*)\]|([^:/]*)):(\d+)/.exec(rest) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined || port === undefined) {
    throw connectError(`dial ${scheme}: address ${redactedUrl(rest)}: missing port in address`);
  }
  const target = { host: host === "" ? "localhost" : host, port: Number(port) };
  const channel =
    scheme === "udp" ? await openUdp(target) : await openStream(target, `tcp ${address}`);
  return formatted(channel, remoteHeader, tag, pid);
}

function connectError(reason: string): Error {
  return new Error(`error connecting to syslog: "${reason}"`);
}

const LOCAL_SOCKETS = ["/dev/log", "/var/run/syslog", "/var/run/log"];

function isSocket(path: string): boolean {
  return querySystem(() => statSync(path).isSocket(), false);
}

async function openLocal(tag: string, pid: number): Promise<Destination> {
  const path = LOCAL_SOCKETS.find(isSocket);
  if (path !== undefined) {
    try {
      return formatted(await openStream({ path }, `unix ${path}`), localHeader, tag, pid);
    } catch {
      // It is probably a datagram socket, which only the `logger` command can write to.
    }
    const command = openLoggerCommand(tag, pid);
    if (command !== null) {
      return {
        send: (priority, line) => command.send(priority, line),
        close: async () => void (await Promise.all(command.inputs().map(ended))),
      };
    }
  }
  throw connectError("Unix syslog delivery error");
}

async function openUdp(target: { readonly host: string; readonly port: number }): Promise<Channel> {
  const addresses = await lookUp(target.host).catch((error: unknown) => {
    throw connectError(`dial udp ${target.host}:${target.port}: ${osErrorText(error)}`);
  });
  const { address = "", family } = addresses.find((one) => one.family === 4) ?? addresses[0] ?? {};
  const { createSocket } = await import("node:dgram");
  const socket = createSocket(family === 6 ? "udp6" : "udp4");
  // An unreachable log receiver must not stop the server.
  socket.on("error", () => {});
  let pending = 0;
  let done = (): void => {};
  await new Promise<void>((resolve, reject) => {
    const failed = (error: Error): void => {
      socket.close();
      reject(connectError(`dial udp ${target.host}:${target.port}: ${osErrorText(error)}`));
    };
    socket.once("error", failed);
    socket.connect(target.port, address, (error?: Error) => {
      if (error) return failed(error);
      socket.off("error", failed);
      socket.unref();
      resolve();
    });
  });
  return {
    send(message) {
      if (pending >= 1000) return;
      pending++;
      socket.send(message, () => {
        if (--pending === 0) done();
      });
    },
    async close() {
      if (pending > 0) await atMostASecond(new Promise((resolve) => (done = () => resolve())));
      socket.close();
    },
  };
}

async function openStream(
  target: { readonly path: string } | { readonly host: string; readonly port: number },
  shown: string,
): Promise<Channel> {
  const open = (): Promise<Writable> =>
    new Promise((resolve, reject) => {
      const socket = connect({ ...target, lookup: socketLookup() });
      socket.once("error", (error) => reject(connectError(dialError(shown, error))));
      socket.once("connect", () => {
        socket.resume();
        socket.unref();
        resolve(socket);
      });
    });
  let stream = await open();
  /** Lines buffered while the stream reconnects. */
  let held: string | null = null;
  return {
    send(message) {
      if (held !== null) {
        if (held.length < MAX_PENDING_BYTES) held += message;
      } else if (!stream.writable) {
        held = message;
        void open()
          .then((fresh) => (stream = fresh).write(held))
          .catch(() => {})
          .finally(() => (held = null));
      } else if (stream.writableLength < MAX_PENDING_BYTES) stream.write(message);
    },
    close: () => ended(stream),
  };
}

function dialError(shown: string, error: Error): string {
  const [network, address] = shown.split(" ");
  return `dial ${network} ${address}: connect: ${osErrorText(error)}`;
}

function ended(stream: Writable): Promise<void> {
  if (!stream.writable) return Promise.resolve();
  return atMostASecond(new Promise((resolve) => stream.end(resolve)));
}

async function atMostASecond(what: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const limit = new Promise<void>((resolve) => (timer = new Timer(resolve).after(1000)));
  await Promise.race([what, limit]);
  timer?.cancel();
}
