/**
 * `startServer({ authenticate })`: the program decides who may connect, beside the configured users. It is asked when
 * these do not let somebody in. Keys are proven before it hears of them, so few questions at a time reach it.
 */
import { checkSignature, decodeAs, readUser, type Crypto } from "../../auth/index.ts";
import { readPermissions, type PermissionsInput } from "../../config/index.ts";
import {
  anyone,
  WIRE_ERRORS,
  type AcceptedUser,
  type Authenticator,
  type AuthRequest,
  type AuthVerdict,
  type ConnectionType,
  type LinkId,
  type Millis,
  type Permissions,
  type WallTime,
  messageOf,
} from "../../core/index.ts";
import { Timer } from "../timer.ts";

/** Who wants to connect. Members that were not sent are "". */
export interface ConnectRequest {
  readonly kind: "client" | "leaf";
  readonly user: string;
  readonly pass: string;
  readonly token: string;
  /** A user's token. Its bearer has proven to own its key; who issued it is yours to check. */
  readonly jwt: string;
  /** A public user key whose owner has proven to be one. */
  readonly nkey: string;
  /** The name that the client gave itself. */
  readonly name: string;
  /** The peer's IP address. */
  readonly address: string;
  /** Of the upgrade request, in lower case; null where the connection is no WebSocket. */
  readonly headers: HttpHeaders | null;
}

export type HttpHeaders = Readonly<Record<string, string | readonly string[] | undefined>>;

/** Who somebody is, and what they may do. */
export interface Identity {
  /** `$G` by default. */
  readonly account?: string | undefined;
  /** As monitoring and logs show the user. */
  readonly name?: string | undefined;
  /** Everything by default. */
  readonly permissions?: PermissionsInput | null | undefined;
  /** When the connection ends: a date, or milliseconds since the epoch. */
  readonly expires?: Date | number | undefined;
}

type Decision = Identity | boolean | null | undefined;

/**
 * Returns who somebody is, or true for nobody in particular. Null, undefined or false refuses them, and so does an
 * error, which is logged.
 */
export type Authenticate = (request: ConnectRequest) => Decision | Promise<Decision>;

export interface AuthenticateHost {
  readonly crypto: Crypto;
  timeout(): Millis;
  /** Whether there are users for leaf nodes alone. */
  hasLeafUsers(): boolean;
  /** What is wrong with an account that the program names, or null. */
  accountFault(account: string): Promise<string | null>;
  log(text: string, link: LinkId): void;
}

/** Questions that the program works on at a time; others wait. */
const AT_ONCE = 64;

/** What a program says of the connections to its server, through reloads. */
export class ProgramUsers {
  check: Authenticate | null = null;
  /** Links whose user the program has named already. */
  readonly identities = new Map<LinkId, AcceptedUser>();
  readonly #headers = new Map<LinkId, HttpHeaders>();
  /** The program may name the user of a WebSocket when it is opened. */
  knowsUpgrades = false;
  readonly #host: AuthenticateHost;
  /** Questions that wait for their turn, by who asks: whoever has gone takes theirs along. */
  readonly #waiting = new Map<LinkId | object, () => void>();
  #asked = 0;

  constructor(host: AuthenticateHost) {
    this.#host = host;
  }

  /** `inner` decides about the configured users. */
  around(inner: Authenticator): Authenticator {
    return new ProgramAuthenticator(this, inner, this.#host);
  }

  forget(link: LinkId): void {
    this.withdraw(link);
    this.identities.delete(link);
    this.#headers.delete(link);
  }

  /** Headers are kept for the question, where there will be one. */
  upgraded(link: LinkId, headers: HttpHeaders): void {
    if (this.check !== null) this.#headers.set(link, headers);
  }

  async ask(request: AuthRequest): Promise<AuthVerdict> {
    const refused: AuthVerdict = {
      ok: false,
      error: WIRE_ERRORS.authorization.text,
      reason: "Authentication Failure",
      who: request.credentials.user === "" ? "" : ` - User "${request.credentials.user}"`,
    };
    try {
      const decision = await this.limited(request.link, () => this.#decide(request));
      return decision ? await this.accept(decision === true ? {} : decision) : refused;
    } catch (error) {
      this.#host.log(`authenticate: ${messageOf(error)}`, request.link);
      return refused;
    }
  }

  /** Asks the program, a bounded number of questions at a time, and waits a bounded time for the answer. */
  async limited<T>(from: LinkId | object, ask: () => T | Promise<T>): Promise<T> {
    if (this.#asked < AT_ONCE) this.#asked++;
    // Whoever is done hands over its place.
    else await new Promise<void>((resolve) => this.#waiting.set(from, resolve));
    let timer: Timer | undefined;
    const timeout = this.#host.timeout();
    const late = new Promise<never>((_, reject) => {
      const expire = (): void => reject(new Error(`no answer within ${timeout} ms`));
      timer = new Timer(expire, { unref: true }).after(timeout);
    });
    try {
      return await Promise.race([ask(), late]);
    } finally {
      timer?.cancel();
      const [next] = this.#waiting;
      if (next === undefined) this.#asked--;
      else {
        this.withdraw(next[0]);
        next[1]();
      }
    }
  }

  /** A question that has not been asked yet never will be. */
  withdraw(from: LinkId | object): void {
    this.#waiting.delete(from);
  }

  /** The user that an identity stands for. Rejects with what is wrong with it. */
  async accept(identity: Identity): Promise<AcceptedUser> {
    if (typeof identity !== "object") {
      throw new TypeError(`expected who it is, got a ${typeof identity}`);
    }
    const { account = "$G", name = "", permissions, expires } = identity;
    const fault = await this.#host.accountFault(account);
    if (fault !== null) throw new Error(fault);
    const rules: Permissions | null = permissions ? readPermissions(permissions) : null;
    const until = expires instanceof Date ? expires.getTime() : (expires ?? null);
    if (until !== null && !Number.isFinite(until)) throw new Error("expires: expected a date");
    const label = name === "" ? "" : `user:${name}`;
    const user = { ...anyone(null), account, identity: label, label, authorizedUser: name };
    return { ...user, permissions: rules, expires: until as WallTime | null };
  }

  async #decide(request: AuthRequest): Promise<Decision> {
    const { check } = this;
    if (check === null || !(await this.#isProven(request))) return null;
    const { credentials, kind, name, host: address, link } = request;
    const { user, pass, authToken: token, jwt, nkey } = credentials;
    const headers = this.#headers.get(link) ?? null;
    return check({ kind, user, pass, token, jwt, nkey, name, address, headers });
  }

  /** Whoever names a key, or a token that names one, must have signed the nonce with it. */
  async #isProven({ credentials, nonce, link }: AuthRequest): Promise<boolean> {
    const { jwt, nkey, sig } = credentials;
    if (jwt === "" && nkey === "") return true;
    const { crypto } = this.#host;
    const token = jwt === "" ? null : decodeAs(crypto, jwt, readUser);
    const key = token === null ? nkey : token.ok ? token.claims.subject : "";
    const fault = await new Promise<string | null>((resolve) => {
      const now = checkSignature(crypto, key, sig, nonce, resolve);
      if (now !== null) resolve(now.fault);
    });
    if (fault !== null) this.#host.log(`authenticate: ${fault}`, link);
    return fault === null && (nkey === "" || nkey === key);
  }
}

class ProgramAuthenticator implements Authenticator {
  readonly #users: ProgramUsers;
  readonly #inner: Authenticator;
  readonly #host: AuthenticateHost;

  constructor(users: ProgramUsers, inner: Authenticator, host: AuthenticateHost) {
    this.#users = users;
    this.#inner = inner;
    this.#host = host;
  }

  required(type: ConnectionType): boolean {
    return this.#decides(type) || this.#inner.required(type);
  }

  advertised(type: ConnectionType): boolean {
    return this.#users.check !== null || this.#inner.advertised(type);
  }

  admitsWithoutConnect(type: ConnectionType): boolean {
    if (this.#users.check !== null) return false;
    return !this.#inner.required(type) || this.#inner.admitsWithoutConnect(type);
  }

  needsNonce(): boolean {
    return this.#users.check !== null || this.#inner.needsNonce();
  }

  authenticate(request: AuthRequest, later: (verdict: AuthVerdict) => void): AuthVerdict | null {
    const known = this.#users.identities.get(request.link);
    if (known !== undefined) return known;
    const { kind, connectionType } = request;
    if (this.#users.check === null) {
      if (kind === "client" && !this.#inner.required(connectionType)) {
        return anyone(request.credentials);
      }
      return this.#inner.authenticate(request, later);
    }
    const ask = (): void => void this.#users.ask(request).then(later);
    const orAsk = (verdict: AuthVerdict): AuthVerdict | null => {
      if (verdict.ok) return verdict;
      ask();
      return null;
    };
    // Where no user is configured, the configuration lets everybody in.
    const isClosed =
      kind === "client"
        ? this.#inner.required(connectionType)
        : this.#host.hasLeafUsers() || this.#inner.required("STANDARD");
    if (!isClosed) {
      ask();
      return null;
    }
    const verdict = this.#inner.authenticate(request, (late) => {
      const answer = orAsk(late);
      if (answer !== null) later(answer);
    });
    return verdict === null ? null : orAsk(verdict);
  }

  /** Connections of this process may be the program's own, and of WebSockets its identity may be known. */
  #decides(type: ConnectionType): boolean {
    return (
      this.#users.check !== null ||
      type === "IN_PROCESS" ||
      (type === "WEBSOCKET" && this.#users.knowsUpgrades)
    );
  }
}
