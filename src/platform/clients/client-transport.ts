/**
 * The TCP transport that the command line and the account service give to the official client.
 *
 * The official Node transport accepts TLS options only if TLS is mandatory, so it cannot use the
 * system's roots for a `nats://` URL. It also leaves the socket open after a timeout.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectTcp, Socket } from "node:net";
import { connect as connectTls, type ConnectionOptions as NodeTlsOptions } from "node:tls";
import {
  checkOptions,
  type ConnectionOptions,
  errors,
  type NatsConnection,
  NatsConnectionImpl,
  type ServerInfo,
  setTransportFactory,
  type TlsOptions,
  type Transport,
} from "@nats-io/transport-node";
import { bool, int, readStruct, struct } from "../../core/bytes/json-struct.ts";
import { FROND_VERSION } from "../../runtime/version.ts";
import { lookUp } from "../../transports/node/dns/lookup.ts";
import { systemRoots } from "../../transports/node/tls/system-roots.ts";
import { dialOptions, trustAnchors } from "../../transports/node/tls/tls-options.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { reportRefusals } from "./connect-errors.ts";

/** The size limit of the server's first line. */
const MAX_INFO_BYTES = 1024 * 1024;
/** The members of INFO that `checkOptions` and the TLS upgrade need. */
const INFO = struct("nats.ServerInfo", { proto: int, tls_required: bool, tls_available: bool });
/**
 * A server at `max_connections` says so before TLS, and closes. No other clear text is shown as the
 * cause of a failed handshake, because the network may have written it.
 */
const FULL = "maximum connections exceeded";

interface Endpoint {
  readonly hostname: string;
  readonly port: number;
  /** The name that `hostname` was resolved from, or "". */
  readonly tlsName: string;
}

/** How the server's certificate is checked, whether or not the options demand TLS. */
interface Verification {
  /** The name that the certificate must have, if it is not the URL's host. */
  readonly name?: string | undefined;
  /** Replaces the system's roots. It is called only if the connection uses TLS. */
  readonly roots?: () => string[];
}

/** Sets the client's transport for the whole thread, so do not call it in a user's own thread. */
export function connectOverTcp(
  options: ConnectionOptions,
  verification: Verification,
): Promise<NatsConnection> {
  reportRefusals();
  setTransportFactory({
    factory: () => new TcpTransport(verification),
    dnsResolveFn: async (host) => (await lookUp(host)).map(({ address }) => address),
  });
  return NatsConnectionImpl.connect(options);
}

/** Node's options for a TLS connection to `name`. Without a CA file, the system's roots apply. */
export function nodeTlsOptions(
  name: string,
  tls: TlsOptions | null | undefined,
  roots = systemRoots,
): Omit<NodeTlsOptions, "checkServerIdentity"> {
  const { caFile, certFile, keyFile } = tls ?? {};
  return {
    host: name,
    ...dialOptions(name),
    ca: caFile === undefined ? roots() : trustAnchors(readFileSync(caFile)),
    allowPartialTrustChain: true,
    ...(certFile !== undefined && { cert: readFileSync(certFile) }),
    ...(keyFile !== undefined && { key: readFileSync(keyFile) }),
  };
}

class TcpTransport implements Transport {
  readonly lang = "nats.js";
  readonly version = FROND_VERSION;
  isClosed = false;
  closeError?: Error;
  readonly #verification: Verification;
  readonly #closed = Promise.withResolvers<void | Error>();
  #socket = new Socket();
  #isConnected = false;
  #hasSent = false;
  #chunks: Buffer[] = [];
  #wake = (): void => {};

  constructor(verification: Verification) {
    this.#verification = verification;
  }

  async connect(to: Endpoint, options: ConnectionOptions): Promise<void> {
    const host = to.hostname.replace(/^\[|\]$/g, "");
    const name = this.#verification.name ?? (to.tlsName || host);
    const isTlsFirst = options.tls?.handshakeFirst === true;
    try {
      this.#socket = connectTcp({ host, port: to.port, noDelay: true }).on("error", ignore);
      await once(this.#socket, "connect");
      if (isTlsFirst) await this.#startTls(name, options);
      const info = await this.#readInfo();
      checkOptions(info, options);
      const offersTls = info.tls_required === true || info.tls_available === true;
      if (!isTlsFirst && offersTls) {
        // Keep only the INFO line, because any further clear text may be forged.
        const clear = Buffer.concat(this.#chunks);
        const line = clear.subarray(0, clear.indexOf("\n") + 1);
        // With a fixed name, no other host's certificate would be accepted.
        this.#chunks = [this.#verification.name === undefined ? withoutAddresses(line) : line];
        await this.#startTls(name, options).catch((cause: unknown) => {
          const isFull = clear.includes(`-ERR '${FULL}'`, line.length);
          throw isFull ? new errors.ConnectionError(FULL) : cause;
        });
      }
    } catch (error) {
      this.#socket.destroy();
      throw error;
    }
    this.#isConnected = true;
    let failure: Error | undefined;
    this.#socket.on("error", (error) => (failure = error));
    this.#socket.on("close", () => this.#finish(failure));
    this.#socket.on("data", (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#wake();
    });
  }

  async #startTls(name: string, { tls }: ConnectionOptions): Promise<void> {
    const options = nodeTlsOptions(name, tls, this.#verification.roots);
    const socket = connectTls({ ...options, socket: this.#socket });
    this.#socket = socket.on("error", ignore);
    await once(socket, "secureConnect");
  }

  /** The bytes stay queued: the client parses INFO itself too. */
  #readInfo(): Promise<ServerInfo> {
    const socket = this.#socket;
    return new Promise((resolve, reject) => {
      const onData = (chunk: Buffer): void => {
        this.#chunks.push(chunk);
        const text = Buffer.concat(this.#chunks).toString();
        if (!text.includes("\n") && text.length < MAX_INFO_BYTES) return;
        socket.off("data", onData);
        const parsed = readStruct(/^INFO\s+(\{.*)\r?\n/i.exec(text)?.[1] ?? "", INFO);
        if (parsed.ok) resolve(parsed.value as ServerInfo);
        else reject(new errors.ConnectionError("unexpected response from server"));
      };
      socket.on("data", onData).once("error", reject);
      socket.once("close", () => reject(new errors.ConnectionError("EOF")));
    });
  }

  async *[Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    while (this.#chunks.length > 0 || !this.isClosed) {
      if (this.#chunks.length === 0) await new Promise<void>((wake) => void (this.#wake = wake));
      const chunks = this.#chunks;
      this.#chunks = [];
      yield* chunks;
    }
  }

  /** As in the client's own transport. A fleet's manager reads the hub's certificates from it. */
  get socket(): Socket {
    return this.#socket;
  }

  isEncrypted(): boolean {
    return "encrypted" in this.#socket;
  }

  send(frame: Uint8Array): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    // CONNECT and PING leave in one write. If the server has refused the connection already, a
    // second write would fail, and would close the socket before the server's `-ERR` is read.
    if (!this.#hasSent) {
      this.#hasSent = true;
      socket.cork();
      queueMicrotask(() => socket.uncork());
    }
    socket.write(frame);
  }

  /** Without an error, pending output is written first. */
  async close(error?: Error): Promise<void> {
    if (error === undefined && this.#isConnected && this.#socket.writable) {
      await new Promise((written) => void this.#socket.write(new Uint8Array(0), written));
    }
    this.#finish(error);
  }

  /** The client calls this for a stale connection, whose pending output would never be written. */
  disconnect(): void {
    this.#finish(undefined);
  }

  discard(): void {
    this.#socket.destroy();
  }

  closed(): Promise<void | Error> {
    return this.#closed.promise;
  }

  /** Reports the close only for an established connection. Otherwise the client would redial. */
  #finish(error: Error | undefined): void {
    this.#socket.destroy();
    if (this.isClosed || !this.#isConnected) return;
    this.isClosed = true;
    if (error !== undefined) this.closeError = error;
    this.#wake();
    this.#closed.resolve(error);
  }
}

/**
 * The network may have chosen the addresses in an INFO that precedes TLS. This reads the line with
 * the client library's parser, so that no spelling of the member reaches that library.
 */
function withoutAddresses(line: Buffer): Buffer {
  const info = JSON.parse(line.toString().slice("INFO".length)) as ServerInfo;
  return Buffer.from(`INFO ${JSON.stringify({ ...info, connect_urls: undefined })}\r\n`);
}

function ignore(): void {}
