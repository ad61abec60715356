/**
 * An HTTP(S) server for untrusted peers, shared by the monitoring port and the account service. It
 * limits connections, header size, pipelining, unfinished requests, idle time and TLS handshakes.
 * The owner limits request bodies and the time for a response.
 *
 * Importing this file loads `node:http`, so a server without HTTP ports must not import it.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTcpServer, type Server as TcpServer, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { AdvancedLimits, LimitName } from "../../../core/contract/limits.ts";
import type { Millis } from "../../../core/index.ts";
import { joinHostPort } from "../../address-format.ts";
import { clearTimeout, setTimeout, unref } from "../../timers.ts";
import { isTlsRecordsError } from "../../wire.ts";
import { NoSniffResponse, rejectUnparsable } from "./http-errors.ts";
import { limitRequests, applyHttpLimits } from "./http-input.ts";
import { NumberedRequest } from "./numbered-request.ts";
import { plainAddress } from "../../../core/index.ts";

type HttpLimits = Pick<
  AdvancedLimits,
  "httpHeaders" | "httpHeaderTimeout" | "httpIdleTimeout" | "httpOpenRequests" | "httpRequestsAhead"
>;

interface HttpServerOptions {
  /** Read for each connection, so that a reload applies to new ones. */
  limits(): HttpLimits;
  reached(limit: LimitName): void;
  readonly connections: {
    /** 0 means no limit. */
    max(): number;
    readonly whenFull: "close oldest" | "refuse newest";
    reached(): void;
  };
  /** Null for plain HTTP. */
  readonly tls: {
    /** Starts the handshake with the current certificates, and applies `guardTls` after it. */
    accept(socket: Socket): TLSSocket;
    /** `from` is the peer's `host:port`. */
    failed?(from: string, error: Error): void;
  } | null;
  /** A client that has closed its sending side (`nc -N`) still gets its response. */
  readonly allowHalfOpen: boolean;
  handle(request: IncomingMessage, response: ServerResponse): void;
}

export class HardenedHttpServer {
  /** Parses requests. Its `connection` event brings sockets after their TLS handshake. */
  readonly http: Server<typeof NumberedRequest>;
  /** Accepts TCP connections; the owner binds it. Without TLS this is `http`. */
  readonly listener: TcpServer;
  readonly #options: HttpServerOptions;
  /** Open TCP connections, oldest first. */
  readonly #sockets = new Set<Socket>();

  constructor(options: HttpServerOptions) {
    this.#options = options;
    const http = createServer(
      {
        IncomingMessage: NumberedRequest,
        ServerResponse: NoSniffResponse as typeof ServerResponse,
        connectionsCheckingInterval: 1000,
      },
      (request, response) => options.handle(request, response),
    );
    this.http = http;
    // Node's types lack this member.
    Object.assign(http, { httpAllowHalfOpen: options.allowHalfOpen });
    const limits = (): HttpLimits => options.limits();
    const reached = (limit: LimitName): void => options.reached(limit);
    http.prependListener("connection", () => applyHttpLimits(http, limits()));
    limitRequests(http, limits, reached);
    rejectUnparsable(http, reached);
    this.listener = options.tls === null ? http : this.#tlsListener(options.tls);
    this.#limitConnections();
  }

  /** Stops listening. Requests that have begun get `grace` milliseconds to finish. */
  close(grace: Millis = 0): Promise<void> {
    const destroyAll = (): void => {
      for (const socket of this.#sockets) socket.destroy();
    };
    return new Promise((resolve) => {
      const timer = unref(setTimeout(destroyAll, grace));
      this.listener.close(() => {
        clearTimeout(timer);
        resolve();
      });
      // This also closes idle connections and ends Node's timer for header timeouts.
      if (this.listener !== this.http) this.http.close();
      if (grace === 0) destroyAll();
    });
  }

  #limitConnections(): void {
    const { connections } = this.#options;
    const sockets = this.#sockets;
    if (connections.whenFull === "refuse newest") {
      // Node reads this member for each connection, before it creates a socket.
      const get = (): number | undefined => connections.max() || undefined;
      Object.defineProperty(this.listener, "maxConnections", { get });
      this.listener.on("drop", () => connections.reached());
    }
    this.listener.on("connection", (socket: Socket) => {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
      const max = connections.max();
      if (connections.whenFull !== "close oldest" || max <= 0 || sockets.size <= max) return;
      const [oldest = socket] = sockets;
      sockets.delete(oldest);
      oldest.destroy();
      connections.reached();
    });
  }

  /** `node:https` would fix the certificates and the handshake timeout at the start. */
  #tlsListener(tls: NonNullable<HttpServerOptions["tls"]>): TcpServer {
    const options = this.#options;
    // Node enforces header timeouts only after this event, and `http` never listens itself.
    this.http.emit("listening");
    return createTcpServer({ noDelay: true }, (socket) => {
      const from = joinHostPort(plainAddress(socket.remoteAddress), socket.remotePort ?? 0);
      const secure = tls.accept(socket);
      const timer = setTimeout(() => {
        options.reached("http_header_timeout");
        secure.destroy(new Error("i/o timeout"));
      }, options.limits().httpHeaderTimeout);
      const failed = (error: Error): void => {
        clearTimeout(timer);
        tls.failed?.(from, error);
        secure.destroy();
      };
      secure.once("error", failed);
      secure.once("close", () => clearTimeout(timer));
      secure.once("secure", () => {
        clearTimeout(timer);
        secure.removeListener("error", failed);
        secure.allowHalfOpen = options.allowHalfOpen;
        secure.once("error", (error) => {
          if (isTlsRecordsError(error)) options.reached("tls_records");
        });
        this.http.emit("connection", secure);
      });
    });
  }
}
