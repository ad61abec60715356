/**
 * NATS on the port of a program's own HTTP server: its upgrade requests for one path become WebSocket clients, those for
 * `leafnode` below it leaf links. Whoever else listens for upgrades sees all others and none of these: `ws` and Socket.IO
 * end what is not theirs.
 */
import type { IncomingMessage, Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type AcceptedUser, type Link, messageOf } from "../../core/index.ts";
import {
  acceptUpgrade,
  guardTls,
  SocketWire,
  type WebSocketSettings,
} from "../../transports/node/index.ts";
import { NO_HANDLER } from "../../transports/wire.ts";
import { addressOf } from "./accept.ts";
import { closeWithHost } from "./close-with-host.ts";
import { inBackground } from "../background.ts";
import { Connection } from "../connection.ts";
import type { FrondServer } from "../server.ts";
import { openWebSocket } from "./websocket-listener.ts";
import { type HttpHeaders, type Identity, type ProgramUsers } from "../program/authenticate.ts";
import { nextTick } from "../../transports/timers.ts";
import { Timer } from "../timer.ts";

/** A server of `node:http` or `node:https`, or what has its upgrade events. */
export interface UpgradeSource {
  on(event: "upgrade", listener: (...upgrade: unknown[]) => void): unknown;
  off(event: "upgrade", listener: (...upgrade: unknown[]) => void): unknown;
  emit(event: "upgrade", ...upgrade: unknown[]): boolean;
  listeners(event: "upgrade"): readonly unknown[];
}

/** What a check may read of an upgrade request; Node's `IncomingMessage` in full. */
export interface UpgradeRequest {
  readonly url?: string | undefined;
  readonly headers: HttpHeaders;
}

/** A method's type, so that a function of Node's `IncomingMessage` is one too. */
type UpgradeCheck = {
  check(request: UpgradeRequest): UpgradeDecision | Promise<UpgradeDecision>;
}["check"];

export interface AttachOptions {
  /** Where NATS is, as the requests name it: behind a proxy that keeps its prefix, with that. `/nats` by default. */
  readonly path?: string | undefined;
  /**
   * Your own check of the upgrade request, by its cookies or headers. `true` lets it pass to the users of the NATS
   * server, an identity makes it that user without further questions, anything else is answered with 401. Browsers send
   * cookies from any page: with them, set `websocket: { sameOrigin: true }` or `allowedOrigins` too.
   */
  readonly authenticate?: UpgradeCheck | undefined;
}

export type UpgradeDecision = Identity | boolean | null | undefined;

type Emit = (event: string | symbol, ...details: unknown[]) => boolean;

/** Listeners of ours; what they serve never comes to them. */
const OURS = Symbol("frond");

/** For a peer that takes no answer. */
const REFUSAL_MS = 2000;
const NO_COOKIES = { jwtCookie: null, userCookie: null, passCookie: null, tokenCookie: null };
const SETTINGS: WebSocketSettings = {
  sameOrigin: false,
  allowedOrigins: [],
  compression: false,
  handshakeTimeout: 0,
  headers: {},
};

/**
 * Returns a function that stops new upgrades. Open connections stay until they end, the NATS server
 * stops or the HTTP server is closed.
 */
export function attach(
  server: FrondServer,
  from: UpgradeSource,
  { path = "/nats", authenticate }: AttachOptions,
): () => void {
  // What it is; the types of the library need none of Node's.
  const source = from as HttpServer;
  const base = `/${path.replace(/^\/+|\/+$/g, "")}`;
  const root = base === "/" ? "" : base;
  const paths = [base, `${root}/`, `${root}/leafnode`];
  if (authenticate !== undefined) server.authentication.program.knowsUpgrades = true;
  // Node asks for a listener; with one the answer is left to it.
  const others = (_request: IncomingMessage, socket: Socket): void => {
    const all = source.listeners("upgrade");
    if (all[0] === others && all.every((one) => OURS in one)) refuse(socket, "404 Not Found");
  };
  source.on("upgrade", Object.assign(others, { [OURS]: true }));
  const take: Taker = (asked) => {
    const isOurs = paths.includes((asked.request.url ?? "/").replace(/[?#].*$/s, ""));
    const close = (): void => void asked.socket.destroy();
    if (!isOurs) return false;
    const accepted = upgrade(server, asked, authenticate);
    inBackground(server.log.bind(server), "accept", accepted, close);
    return true;
  };
  const all = takersOf(from as Emitter);
  all.add(take);
  return () => {
    all.delete(take);
    source.off("upgrade", others);
  };
}

/** Takes an upgrade that is for it; false: it is for somebody else. */
type Taker = (asked: Upgrade) => boolean;
type Emitter = UpgradeSource & { emit: Emit };

/** By HTTP server. */
const takers = new WeakMap<Emitter, Set<Taker>>();

/** Who is asked before the listeners of `source`: one `emit` in place of its own serves all, however often they come and go. */
function takersOf(source: Emitter): Set<Taker> {
  const known = takers.get(source);
  if (known !== undefined) return known;
  const all = new Set<Taker>();
  takers.set(source, all);
  const emit = source.emit.bind(source);
  source.emit = (event, ...details) => {
    const [request, socket, head] = details as [IncomingMessage, Socket, Buffer];
    if (
      event === "upgrade" &&
      [...all].some((take) => take({ request, socket, head, host: source }))
    )
      return true;
    return emit(event, ...details);
  };
  return all;
}

interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Socket;
  readonly head: Uint8Array;
  readonly host: UpgradeSource;
}

async function upgrade(
  server: FrondServer,
  { request, socket, head, host }: Upgrade,
  authenticate: AttachOptions["authenticate"],
): Promise<void> {
  const { program } = server.authentication;
  let opened: Link | null = null;
  closeWithHost(host, socket, () => {
    if (opened === null) socket.destroy();
    else server.closeLink(opened, "Server Shutdown");
  });
  // For a request with a body newer versions of Node give a stream that is no socket.
  const { "content-length": length, "transfer-encoding": coding } = request.headers;
  if (Number(length) > 0 || coding !== undefined) return refuse(socket, "400 Bad Request");
  const onError = (): void => void socket.destroy();
  socket.on("error", onError);
  // Sockets of Bun's HTTP server say `encrypted` too, and are no TLS sockets.
  if ("getProtocol" in socket) guardTls(socket as TLSSocket, server.options.bounds.tlsRecords);
  socket.setTimeout(0);
  socket.setNoDelay(true);
  let user: AcceptedUser | null = null;
  try {
    const decision = authenticate ? await decide(program, request, socket, authenticate) : true;
    if (!decision) return refuse(socket, "401 Unauthorized");
    if (decision !== true) user = await program.accept(decision);
  } catch (error) {
    server.log("error", "", `authenticate: ${messageOf(error)}`);
    return refuse(socket, "401 Unauthorized");
  }
  if (socket.destroyed) return undefined;
  if (server.isStopping) return refuse(socket, "503 Service Unavailable");
  const wire = new SocketWire(socket, NO_HANDLER, true);
  socket.off("error", onError);
  const connection = new Connection(wire, server.hub);
  wire.handler = connection;
  server.unauthenticated.add(connection);
  const { websocket, maxPayload } = server.options;
  try {
    const settings = websocket ?? SETTINGS;
    const accepted = acceptUpgrade(wire, { message: request, head }, settings, maxPayload);
    const rules = { cookies: websocket ?? NO_COOKIES, acceptsLeaves: true, tlsOptional: true };
    const link = openWebSocket(server, connection, accepted, rules);
    if (link === null || link.state === "closed") return undefined;
    opened = link;
    if (user !== null) program.identities.set(link.id, user);
  } catch (error) {
    server.log("error", addressOf(wire), `websocket handshake error: ${messageOf(error)}`);
  }
  return undefined;
}

async function decide(
  program: ProgramUsers,
  request: IncomingMessage,
  socket: Socket,
  check: UpgradeCheck,
): Promise<UpgradeDecision> {
  // Node reads nothing of an upgraded socket: that its peer has left would go unnoticed.
  const look = (): void => void (socket.readableLength === 0 && socket.read());
  const leave = (): void => void socket.destroy();
  socket.on("readable", look).once("end", leave);
  socket.once("close", () => program.withdraw(socket));
  try {
    return await program.limited(socket, () => check(request));
  } finally {
    socket.off("readable", look).off("end", leave);
    // Until then the stream believes that somebody waits to read.
    await new Promise<void>((resolve) => void nextTick(resolve));
  }
}

/** Nobody reads from the socket, so its peer's leaving would never close it. */
function refuse(socket: Socket, status: string): undefined {
  socket.on("error", () => {});
  const close = (): void => void socket.destroy();
  const timer = new Timer(close, { unref: true }).after(REFUSAL_MS);
  socket.once("close", () => timer.cancel());
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`, close);
}
