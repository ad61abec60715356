/**
 * Upgrades an open wire to TLS, as server or client. The upgrade happens in place: the same
 * `SocketWire` then carries encrypted bytes, and its `tls` is set. On failure the promise rejects
 * first, and then the wire reports `closed`.
 */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { connect, TLSSocket, type ConnectionOptions, type SecureContext } from "node:tls";
import { errorOf, isError } from "../../../core/bytes/error-text.ts";
import type { DialCause } from "../../../core/contract/dial-cause.ts";
import type { PeerCertificate, TlsState } from "../../../core/index.ts";
import { chainToRoot, describeCertificate, peerCertificate, tlsStateOf } from "./certificates.ts";
import { KEY_USAGE_ADVICE } from "./key-usage.ts";
import { guardTls } from "./tls-guard.ts";
import { peek, type Wait } from "../tcp/peek.ts";
import type { SocketWire } from "../tcp/socket-wire.ts";
import { type ClientTls, serverNameOption, type ServerTls } from "./tls-options.ts";
import { isPinned } from "../../certificate-pins.ts";
import { startTimeout, type Timeout } from "../../timers.ts";
import { handleOf, memberOf } from "../handle.ts";
import type { TlsSessions } from "./sessions.ts";
import { RUNTIME } from "../runtime.ts";

/** The first byte of a TLS handshake record. */
const TLS_HANDSHAKE = 0x16;

/** Why a handshake failed, in Go's words where OpenSSL's error has a counterpart. */
export class TlsHandshakeError extends Error {
  /**
   * Whether the peer disconnected, timed out or did not speak TLS. That is logged only for debug.
   */
  readonly probe: boolean;
  readonly timedOut: boolean;
  /** The rejected certificates, formatted as ` (CN=x SHA-256: ..; ..)`, or "". */
  readonly certificates: string;
  readonly dialCause: DialCause;

  constructor(
    text: string,
    more: Partial<Pick<TlsHandshakeError, "probe" | "timedOut" | "certificates" | "dialCause">>,
  ) {
    super(text);
    this.name = "TlsHandshakeError";
    this.probe = more.probe ?? false;
    this.timedOut = more.timedOut ?? false;
    this.certificates = more.certificates ?? "";
    this.dialCause = more.dialCause ?? (this.timedOut ? "timeout" : this.probe ? "closed" : "tls");
  }
}

const timeoutError = (): TlsHandshakeError =>
  new TlsHandshakeError("TLS handshake timeout", { probe: true, timedOut: true });
const endError = (): TlsHandshakeError => new TlsHandshakeError("EOF", { probe: true });

/** What a peer sent first on a port where TLS is optional. */
export type FirstBytes = "tls" | "other" | "nothing";

/**
 * Waits up to `timeoutMs` for the first byte and leaves it unread. With `allow_non_tls`, only `tls`
 * means TLS. With a `handshake_first` fallback, anything but `nothing` does.
 */
export async function peekForTls(wire: SocketWire, timeoutMs: number): Promise<FirstBytes> {
  const first = await peek<FirstBytes>(wire, timeoutMs, (bytes) => {
    if (bytes.length === 0) return null;
    return { answer: bytes[0] === TLS_HANDSHAKE ? "tls" : "other", skip: 0 };
  });
  return first === "timeout" || first === "closed" ? "nothing" : first;
}

/**
 * Waits for the start of the client's hello, and then for `turn`. It creates no TLS state, and
 * rejects as a handshake does. It relies on Node's way of wrapping a socket that has read ahead, so
 * it does not wait in other runtimes.
 */
export async function awaitHello(wire: SocketWire, timeout: Timeout, turn: Wait): Promise<void> {
  if (RUNTIME !== "Node") return;
  const outcome = await peek(wire, timeout, ([first]) => ({
    answer: null,
    skip: 0,
    wait: first === TLS_HANDSHAKE ? turn : undefined,
  }));
  if (outcome === "timeout") throw timeoutError();
  if (outcome === "closed" || wire.isEnding) throw endError();
}

/** Runs the server side of a handshake. Earlier output, such as INFO, was sent unencrypted. */
export function upgradeServerTls(
  wire: SocketWire,
  tls: ServerTls,
  timeout: Timeout,
): Promise<TlsState> {
  if (tls.identities.length === 0) {
    wire.destroy();
    return Promise.reject(new TlsHandshakeError("tls: no certificates configured", {}));
  }
  const socket = serverSocket(wire.lend(), tls, tls.verify);
  return handshake(wire, socket, timeout, "secure", () => {
    // A server-side TLSSocket does not enforce verification itself. `tls.Server` uses the same
    // check.
    const verifies = tls.verify === "optional" ? peerCertificate(socket) !== null : tls.verify;
    if (verifies) checkVerified(socket);
    const state = checkPinned(socket, tls.pinnedCerts);
    return verifies ? withChain(state, tls) : state;
  });
}

/** Creates a server-side TLS socket that selects its certificate by the requested server name. */
export function serverSocket(
  socket: Socket,
  tls: ServerTls,
  verify: ServerTls["verify"],
): TLSSocket {
  // Bun and Deno have no working `setKeyCert`, so their sockets take a complete context.
  const setsKeyCert = RUNTIME === "Node" && tls.identities.length > 0;
  const present = (name: string): void => secure.setKeyCert(contextFor(tls, name));
  const secure: TLSSocket = new TLSSocket(socket, {
    isServer: true,
    secureContext: setsKeyCert ? tls.plain : contextFor(tls, ""),
    requestCert: verify !== false,
    rejectUnauthorized: verify === true,
    // The callback suspends each handshake for a turn of the event loop.
    ...(tls.identities.length > 1 && {
      SNICallback: (name: string, done: (error: null, context?: SecureContext) => void) => {
        if (!setsKeyCert) return done(null, contextFor(tls, name));
        present(name);
        done(null);
      },
    }),
  });
  const presentFirst = (): void => present("");
  if (setsKeyCert && (tls.identities.length < 2 || !whenNameless(secure, presentFirst)))
    presentFirst();
  return secure.once("secure", () => guardTls(secure, tls.maxRecords));
}

/**
 * Calls `then` if the client's hello has no server name, a case that `SNICallback` does not see. A
 * default certificate cannot be set in advance: if its key type differs from the selected one's, it
 * stays installed with its chain. Returns false if this version of Node lacks the hook.
 */
function whenNameless(socket: TLSSocket, then: () => void): boolean {
  // `_handle.oncertcb` is not in node's types.
  const handle = handleOf(socket);
  const usual = memberOf(handle, "oncertcb");
  if (typeof handle !== "object" || handle === null || typeof usual !== "function") return false;
  return Reflect.set(handle, "oncertcb", (hello: { servername?: string }): void => {
    if (!hello.servername) then();
    Reflect.apply(usual, handle, [hello]);
  });
}

export interface ClientUpgradeOptions {
  /** For SNI and verification; an IP address is verified but not sent. */
  readonly serverName: string;
  readonly timeoutMs: number;
}

/** Runs the client's side of a handshake. With `sessions`, it resumes an earlier one if it can. */
export function upgradeClientTls(
  wire: SocketWire,
  tls: ClientTls,
  options: ClientUpgradeOptions,
  sessions: TlsSessions | null = null,
): Promise<TlsState> {
  const peer = `${options.serverName} ${wire.remoteHost} ${wire.remotePort}`;
  const earlier = sessions?.get(peer);
  const socket = clientSocket(tls, {
    socket: wire.lend(),
    host: options.serverName,
    ...(earlier && { session: earlier.ticket }),
  });
  // A server that fails on a ticket gets a full handshake next time.
  sessions?.forget(peer);
  let verified: TlsState | null = null;
  if (sessions !== null) {
    socket.on("session", (ticket) => verified && sessions.set(peer, { ticket, state: verified }));
  }
  return handshake(wire, socket, options.timeoutMs, "secureConnect", () => {
    const isResumed = earlier !== undefined && socket.isSessionReused();
    // TLS 1.2 issues no new ticket for a resumed session.
    if (isResumed) sessions?.set(peer, earlier);
    verified = isResumed ? earlier.state : checkPinned(socket, tls.pinnedCerts);
    const state = isResumed ? { ...verified, isResumed } : verified;
    const { valid_to: end }: { valid_to?: string } = socket.getCertificate() ?? {};
    return end === undefined ? state : { ...state, ownNotAfter: Date.parse(end) };
  });
}

/**
 * Creates a client-side TLS socket that presents exactly the configured chain.
 *
 * OpenSSL extends that chain from the roots it verifies with, and Node's `setKeyCert` does nothing
 * on a client. However, OpenSSL emits the OCSP event after it has verified the server and before it
 * sends our certificate. At that point the roots of `ca_file` are replaced with the default ones.
 * Nothing may be added to the context afterwards, because Node would write to the store that it has
 * just freed.
 */
export function clientSocket(tls: ClientTls, to: ConnectionOptions): TLSSocket {
  const own = tls.ownContext?.();
  const options = {
    ...to,
    ...serverNameOption(to.host ?? ""),
    secureContext: own ?? tls.context,
    rejectUnauthorized: !tls.insecure,
    requestOCSP: own !== undefined,
  };
  const native = own?.context as { addRootCerts?: () => void } | undefined;
  const socket = connect(options).once("OCSPResponse", () => native?.addRootCerts?.());
  socket.once("secureConnect", () => guardTls(socket, tls.maxRecords));
  // Node's detailed form follows issuers, and loops forever if two authorities signed each other.
  const describe = socket.getPeerCertificate.bind(socket);
  return Object.assign(socket, { getPeerCertificate: () => describe(false) });
}

function withChain(state: TlsState, { roots }: ServerTls): TlsState {
  return { ...state, verifiedChain: () => chainToRoot(state.peerCertificates, roots()) };
}

/** Selects the first certificate that matches `name`, or else the default one. */
function contextFor({ identities, plain }: ServerTls, name: string): SecureContext {
  const named = identities.find(
    (one) => name !== "" && one.certificate.checkHost(name) !== undefined,
  );
  return (named ?? identities[0])?.context ?? plain;
}

function checkVerified(socket: TLSSocket): void {
  if (RUNTIME === "Bun") {
    if (socket.authorized && peerCertificate(socket) !== null) return;
    const code = String(socket.authorizationError);
    throw translate(
      Object.assign(new Error(`tls: failed to verify certificate: ${code}`), { code }),
      socket,
    );
  }
  // `_handle.verifyError` is internal to Node. If it is missing, reject every peer.
  const handle = handleOf(socket);
  const verify = memberOf(handle, "verifyError");
  if (typeof verify !== "function" || RUNTIME === "Deno") {
    throw new TlsHandshakeError("tls: cannot verify client certificates on this platform", {});
  }
  const error: unknown = verify.call(handle);
  if (isError(error)) throw translate(error, socket);
  if (error !== null && error !== undefined) {
    throw new TlsHandshakeError("tls: failed to verify certificate", {});
  }
}

function checkPinned(socket: TLSSocket, pinned: ReadonlySet<string>): TlsState {
  const state = tlsStateOf(socket);
  if (isPinned(state, pinned)) return state;
  throw new TlsHandshakeError("certificate not pinned", {
    certificates: certificateText(state.peerCertificates[0] ?? null),
  });
}

function handshake(
  wire: SocketWire,
  socket: TLSSocket,
  timeout: Timeout,
  doneEvent: "secure" | "secureConnect",
  check: () => TlsState,
): Promise<TlsState> {
  return new Promise((resolve, reject) => {
    const cancelTimeout = startTimeout(timeout, () => fail(timeoutError()));
    const fail = (error: TlsHandshakeError): void => {
      settle();
      reject(error);
      socket.on("error", ignore);
      socket.destroy();
      wire.destroy();
    };
    const onError = (error: Error): void => fail(translate(error, socket));
    const onClose = (): void => fail(endError());
    const settle = (): void => {
      cancelTimeout();
      socket.removeListener("error", onError);
      socket.removeListener("close", onClose);
      socket.removeListener("end", onClose);
    };
    socket.on("error", onError);
    socket.on("close", onClose);
    socket.on("end", onClose);
    socket.once(doneEvent, () => {
      try {
        const state = check();
        settle();
        wire.giveBack(socket, state);
        resolve(state);
      } catch (error) {
        fail(error instanceof TlsHandshakeError ? error : translate(errorOf(error), socket));
      }
    });
  });
}

function ignore(): void {}

/** Maps OpenSSL's and Node's error codes to Go's texts for the same failure. */
const GO_TEXTS: Readonly<Record<string, { text: string; probe: boolean }>> = {
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: {
    text: "tls: client didn't provide a certificate",
    probe: false,
  },
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority(),
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority(),
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority(),
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority(),
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority(),
  CERT_SIGNATURE_FAILURE: unknownAuthority(),
  INVALID_PURPOSE: {
    text: `tls: failed to verify certificate: x509: ${KEY_USAGE_ADVICE}`,
    probe: false,
  },
  CERT_HAS_EXPIRED: {
    text: "tls: failed to verify certificate: x509: certificate has expired or is not yet valid",
    probe: false,
  },
  CERT_NOT_YET_VALID: {
    text: "tls: failed to verify certificate: x509: certificate has expired or is not yet valid: current time is before its start",
    probe: false,
  },
  ERR_SSL_WRONG_VERSION_NUMBER: notTls(),
  ERR_SSL_HTTP_REQUEST: notTls(),
  ERR_SSL_HTTPS_PROXY_REQUEST: notTls(),
  ERR_SSL_PACKET_LENGTH_TOO_LONG: notTls(),
  ERR_SSL_RECORD_LAYER_FAILURE: notTls(),
  ERR_SSL_UNEXPECTED_MESSAGE: notTls(),
  ERR_SSL_UNSUPPORTED_PROTOCOL: {
    text: "tls: client offered only unsupported versions",
    probe: false,
  },
  ERR_SSL_NO_SHARED_CIPHER: {
    text: "tls: no cipher suite supported by both client and server (an old device may need allow_insecure_cipher_suites)",
    probe: false,
  },
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: {
    text: "remote error: tls: unknown certificate authority",
    probe: false,
  },
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: { text: "remote error: tls: bad certificate", probe: false },
  "ERR_SSL_SSL/TLS_ALERT_BAD_CERTIFICATE": {
    text: "remote error: tls: bad certificate",
    probe: false,
  },
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: ownCertificateExpired(),
  "ERR_SSL_SSL/TLS_ALERT_CERTIFICATE_EXPIRED": ownCertificateExpired(),
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN: {
    text: "remote error: tls: unknown certificate",
    probe: false,
  },
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: {
    text: "remote error: tls: certificate required",
    probe: false,
  },
  ECONNRESET: { text: "EOF", probe: true },
  EPIPE: { text: "EOF", probe: true },
};

function unknownAuthority(): { text: string; probe: boolean } {
  return {
    text: "tls: failed to verify certificate: x509: certificate signed by unknown authority",
    probe: false,
  };
}

function ownCertificateExpired(): { text: string; probe: boolean } {
  return { text: "remote error: tls: expired certificate", probe: false };
}

function notTls(): { text: string; probe: boolean } {
  return { text: "tls: first record does not look like a TLS handshake", probe: true };
}

function translate(error: Error, socket: TLSSocket): TlsHandshakeError {
  const { code, host, cert } = error as Error & NodeTlsError;
  const known = GO_TEXTS[code ?? ""];
  const wrongName = code === "ERR_TLS_CERT_ALTNAME_INVALID";
  // Up to TLS 1.2, a peer rejects this side's certificate within the handshake.
  const isRejected = /_ALERT_.*(CERTIFICATE|UNKNOWN_CA)/.test(code ?? "");
  const peer = peerOf(socket, cert?.raw);
  return new TlsHandshakeError(
    known?.text ?? (wrongName ? hostnameText(host ?? "", peer) : error.message),
    {
      probe: known?.probe ?? false,
      certificates: certificateText(peer),
      ...(wrongName && { dialCause: "certificate_name" }),
      ...(isRejected && { dialCause: "authentication" }),
    },
  );
}

/** What node adds to errors of a handshake. */
interface NodeTlsError {
  readonly code?: string;
  readonly host?: string;
  readonly cert?: { readonly raw?: Buffer };
}

function hostnameText(host: string, peer: PeerCertificate | null): string {
  const prefix = "tls: failed to verify certificate: x509: certificate is ";
  const names = peer?.dnsNames ?? [];
  if (names.length === 0) return `${prefix}not valid for any names, but wanted to match ${host}`;
  return `${prefix}valid for ${names.join(", ")}, not ${host}`;
}

/**
 * The peer's certificate, or null if it is missing or unreadable. This runs in the socket's event
 * handlers, where an exception would end the process.
 */
function peerOf(socket: TLSSocket, raw: Buffer | undefined): PeerCertificate | null {
  try {
    // A destroyed socket has no certificate any more, but the error may carry it.
    const own = socket.destroyed ? null : peerCertificate(socket);
    const certificate = raw === undefined ? own : new X509Certificate(raw);
    return certificate === null ? null : describeCertificate(certificate);
  } catch {
    return null;
  }
}

function certificateText(peer: PeerCertificate | null): string {
  return peer === null ? "" : ` (${peer.subject} SHA-256: ${peer.certSha256})`;
}
