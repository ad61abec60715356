/**
 * Test fixtures for an engine: options with nats-server's defaults, a deterministic `World`, and an
 * authenticator backed by a table. A test overrides only what it needs.
 */
import {
  wallTime,
  type AcceptedUser,
  type Authenticator,
  type AuthRequest,
  type AuthVerdict,
  type EngineOptions,
  type LeafOptions,
  type LogLevel,
  type Outlet,
  type Permissions,
  type RemoteSpec,
  type RouteOptions,
  type World,
} from "../core/index.ts";
import { DEFAULT_LIMITS } from "../core/contract/limits.ts";
import { Random } from "./simulator/random.ts";

export interface EngineOptionsInput extends Partial<Omit<EngineOptions, "leaf">> {
  readonly leaf?: Partial<LeafOptions>;
  /** The former name of `maxProducerStall`. It is ignored if both are given. */
  readonly maxStall?: number;
}

export function engineOptions(input: EngineOptionsInput = {}): EngineOptions {
  const { leaf, maxStall = DEFAULT_LIMITS.maxProducerStall, ...rest } = input;
  const serverId = input.serverId ?? "NTESTSERVER";
  return {
    serverId,
    serverName: serverId,
    version: "2.15.4",
    goVersion: "node",
    gitCommit: "",
    host: "127.0.0.1",
    port: 4222,
    headers: true,
    ...DEFAULT_LIMITS,
    writeTimeout: "default",
    pingInterval: 120_000,
    pingMax: 2,
    authTimeout: 2000,
    jetstream: false,
    domain: "",
    clusterName: "",
    tlsRequired: false,
    tlsVerify: false,
    tlsAvailable: false,
    connectUrls: [],
    trace: false,
    traceLength: 0,
    traceHeaders: false,
    xkey: "",
    systemAccount: "$SYS",
    websocket: null,
    route: null,
    gateway: null,
    defaultJsDomain: new Map(),
    noStall: false,
    maxProducerStall: maxStall,
    ...rest,
    leaf: {
      host: "127.0.0.1",
      port: 7422,
      ip: "127.0.0.1:7422",
      urls: ["127.0.0.1:7422"],
      tlsRequired: false,
      tlsVerify: false,
      authTimeout: 2000,
      minVersion: "",
      compression: "off",
      rttThresholds: [],
      isolated: false,
      pingInterval: 0,
      pingMax: 0,
      maxPending: DEFAULT_LIMITS.maxPending,
      pendingPolicy: "close",
      maxLag: 5000,
      writeDeadline: DEFAULT_LIMITS.writeDeadline,
      writeTimeout: "default",
      ...leaf,
    },
  };
}

/** The route options of a cluster member. By default it uses one connection per peer, no pool. */
export function routeOptions(input: Partial<RouteOptions> = {}): RouteOptions {
  return {
    host: "127.0.0.1",
    port: 6222,
    ip: "",
    tlsRequired: false,
    tlsVerify: false,
    authTimeout: 2000,
    authorize: null,
    isRotating: false,
    isNameDynamic: false,
    permissions: null,
    poolSize: -1,
    accounts: [],
    accountsComeLater: false,
    compression: "off",
    rttThresholds: [],
    pingInterval: 30_000,
    pingMax: 2,
    writeDeadline: 10_000,
    writeTimeout: "default",
    connectUrls: [],
    websocketUrls: [],
    leafnodeUrls: [],
    gatewayUrl: "",
    ...input,
  };
}

export interface LogLine {
  readonly level: LogLevel;
  readonly label: string;
  readonly text: string;
}

/** A world whose randomness comes from a seed and whose log goes to `log`. */
export function testWorld(random: Random, log: (line: LogLine) => void = () => {}): World {
  return {
    random: () => random.next(),
    randomBytes: (length) => random.bytes(length),
    // Fill new buffers with junk, to expose reads of bytes that were never written.
    allocate: (length) => new Uint8Array(length).fill(0x7f),
    date: wallTime,
    log: (level, label, text) => log({ level, label, text }),
  };
}

/** An outlet that discards all output. */
export function nullOutlet(overrides: Partial<Outlet> = {}): Outlet {
  return {
    write: () => 0,
    writev: () => 0,
    close: () => {},
    pause: () => {},
    resume: () => {},
    startTls: () => {},
    compress: () => {},
    ...overrides,
  };
}

export interface TestUser {
  readonly account: string;
  readonly pass?: string;
  readonly permissions?: Permissions | null;
  readonly maxPayload?: number;
  readonly maxSubscriptions?: number;
  /** Milliseconds since 1970. */
  readonly expires?: number;
}

/** Authenticates against a table of users by name. "" is the user of anonymous clients. */
export class TableAuthenticator implements Authenticator {
  readonly users: Map<string, TestUser>;
  /** Clients may skip CONNECT. */
  readonly open: boolean;
  /** If set, receives each verdict's callback, so that a test can delay authentication. */
  delay: ((decide: () => void) => void) | null = null;

  constructor(users: Readonly<Record<string, TestUser>> = { "": { account: "$G" } }, open = false) {
    this.users = new Map(Object.entries(users));
    this.open = open;
  }

  required(): boolean {
    return !this.open;
  }

  advertised(): boolean {
    return true;
  }

  admitsWithoutConnect(): boolean {
    return false;
  }

  needsNonce(): boolean {
    return false;
  }

  authenticate(request: AuthRequest, later: (verdict: AuthVerdict) => void): AuthVerdict | null {
    const verdict = this.#verdict(request);
    if (this.delay === null) return verdict;
    this.delay(() => later(verdict));
    return null;
  }

  #verdict(request: AuthRequest): AuthVerdict {
    const { user: name, pass } = request.credentials;
    const user = this.users.get(name);
    if (user === undefined || (user.pass ?? "") !== pass) {
      const who = name === "" ? "" : ` - User ${JSON.stringify(name)}`;
      return { ok: false, error: "Authorization Violation", reason: "Authentication Failure", who };
    }
    return acceptedUser(name, user);
  }
}

export function acceptedUser(name: string, user: TestUser): AcceptedUser {
  const identity = name === "" ? "" : `user:${name}`;
  return {
    ok: true,
    source: name === "" ? "anonymous" : "configured",
    account: user.account,
    identity,
    label: identity,
    permissions: user.permissions ?? null,
    limits: { maxPayload: user.maxPayload ?? -1, maxSubscriptions: user.maxSubscriptions ?? -1 },
    expires: user.expires === undefined ? null : wallTime(user.expires),
    authorizedUser: name,
    jwt: "",
    issuerKey: "",
    nameTag: "",
    tags: [],
    proxyKey: "",
  };
}

export function remoteSpec(input: Partial<RemoteSpec> = {}): RemoteSpec {
  return {
    id: "remote",
    address: "127.0.0.1:7422",
    account: "$G",
    hub: false,
    denyImports: [],
    denyExports: [],
    allowImports: null,
    allowExports: null,
    isolated: false,
    filter: null,
    requestIsolation: false,
    compression: "off",
    rttThresholds: [],
    firstInfoTimeout: 1000,
    maxPending: null,
    pendingPolicy: null,
    maxLag: null,
    tls: false,
    websocket: false,
    credentials: () => ({}),
    ...input,
  };
}
