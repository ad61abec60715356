/**
 * One leaf remote: its options and its history, which monitoring shows whether the link is up or
 * not. `dialling.ts` keeps it connected.
 */
import { type LeafRemoteOptions, remoteIdentity, type ServerUrl } from "../../config/index.ts";
import {
  type ClosedState,
  type Link,
  messageOf,
  type Millis,
  redactedUrl,
  type WireTraffic,
} from "../../core/index.ts";
import { addTraffic, NO_TRAFFIC, type Traffic } from "../../monitoring/connection-snapshot.ts";
import { addWireTraffic } from "../../monitoring/link-bytes.ts";
import { linkError, missingTlsAdvice, wrongPortAdvice } from "../../monitoring/link-errors.ts";
import type { Connector } from "../platform.ts";
import { Timer } from "../timer.ts";
import { isRefusal, isSameAddress } from "./addresses.ts";
import type { Attempt } from "./attempt.ts";
import { fetchSecrets } from "./credentials.ts";
import { Dialling } from "./dialling.ts";
import { isWebSocketUrl } from "./handshake.ts";
import { RemoteHistory } from "./history.ts";
import type { RemoteHost } from "./host.ts";
import type { Ending } from "./link-ending.ts";
import { Renewal } from "./renewal.ts";
import { dialsWithTls } from "./remote-tls.ts";
import { TOKEN_ADVICE } from "./token-login.ts";

/** How often a refused remote looks whether its credentials file has changed. */
const LOGIN_CHECK_INTERVAL: Millis = 2000;

export class Remote extends RemoteHistory {
  readonly id: number;
  options: LeafRemoteOptions;
  /** Identifies the remote at a reload. Rotating credentials does not change it. */
  readonly identity: string;
  /** Added through the library, so a reload keeps it. */
  addedByProgram = false;
  /** The configured `disabled`. A reload overrides `disable` and `enable` only if it changes this. */
  isConfiguredOff: boolean;
  connector: Connector;
  /** A hub has required TLS, so later connections use it. */
  isTlsRequired = false;
  /** The discovered addresses go back to a link without TLS, so the network may have chosen them. */
  #isFromClearText = false;
  readonly #host: RemoteHost;
  /** Each advice is logged once. */
  readonly #advised = new Set<string>();
  readonly #dialling: Dialling;
  readonly #renewal: Renewal;
  readonly #loginCheck: Timer;
  /** The content of the credentials file at the last refusal. */
  #refusedLogin = "";
  /** Another remote's link into the same cluster. This remote redials when that link ends. */
  #standbyFor: Link | null = null;
  #rotation: ((options: LeafRemoteOptions) => LeafRemoteOptions) | null = null;

  constructor(
    id: number,
    options: LeafRemoteOptions,
    host: RemoteHost,
    linkOpened: (link: Link) => void,
  ) {
    const { clock } = host.platform;
    super(clock.now());
    this.id = id;
    this.options = options;
    this.isConfiguredOff = options.disabled;
    this.identity = remoteIdentity(options);
    this.#host = host;
    this.connector = this.#newConnector();
    this.#dialling = new Dialling(host, this, {
      linkOpened,
      takeRenewed: () => this.#renewal.take(),
      failed: (attempt, ending) => this.#failed(attempt, ending),
    });
    this.#dialling.addresses.configure(options.urls, !options.noRandomize);
    this.#recallAddress();
    this.#renewal = new Renewal(
      {
        fetchSecrets: (signal) => fetchSecrets(this.options.secrets ?? {}, host.platform, signal),
        connect: async (signal) => (await this.#dialling.current?.connect(signal)) ?? null,
        closeLink: () => this.redial(),
        failed: (error) => host.log("warn", "", `Cannot renew the login yet: ${messageOf(error)}`),
      },
      clock,
    );
    this.#loginCheck = new Timer(() => this.#checkLogin(), { clock, unref: true });
  }

  /** The link that is up, or else the newest one in its handshake. */
  get link(): Link | null {
    const dialling = this.#dialling;
    return (
      (dialling.current ?? dialling.underWay.findLast(({ link }) => link !== null))?.link ?? null
    );
  }

  get account(): string {
    return this.options.account;
  }

  /** The import and export rules, for monitoring. */
  get rules(): LeafRemoteOptions {
    return this.options;
  }

  get nextRetry(): Millis | null {
    return this.#dialling.nextRetry;
  }

  /** When the link became suspect: it is up, but the hub does not answer. */
  get suspectSince(): Millis | null {
    return this.#dialling.suspect?.paced?.suspectAt ?? null;
  }

  /** The URL in use, or the one tried last. */
  get currentUrl(): ServerUrl {
    const { current, last, addresses } = this.#dialling;
    return (current ?? last ?? addresses.all[0])?.url ?? NO_URL;
  }

  /** Messages dropped because the link's queue was full, or was unsent when the link ended. */
  get dropped(): number {
    return this.droppedBefore + (this.link?.paced?.droppedMsgs ?? 0);
  }

  get traffic(): Traffic {
    return addTraffic(this.trafficBefore, this.link ?? NO_TRAFFIC);
  }

  /** The bytes of all connections, including failed attempts. */
  get wireTraffic(): WireTraffic {
    const { current, pending } = this.#dialling;
    const open = current === null ? pending : [current, ...pending];
    return open.reduce((sum, { traffic }) => addWireTraffic(sum, traffic), this.wireBefore);
  }

  get required(): boolean {
    return this.options.required;
  }

  get urls(): readonly string[] {
    return this.#dialling.addresses.all.map(({ text }) => text);
  }

  get configuredUrls(): readonly string[] {
    return this.options.urls.map((url) => redactedUrl(url.text));
  }

  get credentials(): "creds" | "nkey" | "user" | "token" | "none" {
    const { credentials, secrets } = this.options;
    if ((secrets?.credentials ?? credentials) !== null) return "creds";
    if (this.options.nkey !== null) return "nkey";
    const url = this.options.urls.find((one) => one.user !== null);
    if (url === undefined) return secrets?.token === undefined ? "none" : "token";
    return url.password === null ? "token" : "user";
  }

  /** The name that the certificate at a URL must have. */
  serverName(url: ServerUrl): string {
    return this.#dialling.addresses.serverName(url);
  }

  /** For a trial of one URL. The others still supply a login, and the name for a certificate. */
  dialOnly(url: ServerUrl): void {
    this.#dialling.addresses.only = url;
    this.#recallAddress();
  }

  /** Makes monitoring show the remote as waiting while the server opens its stores. */
  awaitStart(): void {
    if (!this.options.disabled && this.options.urls.length > 0) this.#dialling.pause();
  }

  start(): void {
    if (this.options.disabled || this.state === "stopped") return;
    if (this.options.urls.length > 0) this.#dialling.start();
    else this.#host.log("debug", "", "Empty remote leafnode definition, nothing to connect");
  }

  /** Closes the link and stops dialling. Unless `final`, `start` can resume it. */
  stop(reason: ClosedState, final: boolean): void {
    this.#loginCheck.cancel();
    this.#dialling.stop(reason, final);
  }

  /** For lame duck mode: the link stays, but is not dialled again. */
  pauseDialling(): void {
    if (this.state !== "disabled") this.#dialling.pause();
  }

  /** The hub announced the addresses of its cluster. */
  discovered(hosts: readonly string[], websocket: boolean): void {
    const url = this.currentUrl;
    if (this.options.ignoreDiscoveredServers || isWebSocketUrl(url) !== websocket) return;
    const hasTlsBlock = this.options.tls !== null;
    // A link without TLS can outlast the reload that adds the block.
    if (hasTlsBlock && this.#dialling.current?.checkedName === "") return;
    this.#isFromClearText ||= !(dialsWithTls(this.options, url) || this.isTlsRequired);
    this.#dialling.addresses.discovered(hosts, url);
  }

  /** Sets new options of the same identity. They apply from the next connection on. */
  replaceOptions(options: LeafRemoteOptions): void {
    const before = this.options;
    this.options = this.#rotation === null ? options : this.#rotation(options);
    this.connector = this.#newConnector();
    this.#dialling.closeOverdue();
    const texts = (of: LeafRemoteOptions): string => of.urls.map((url) => url.text).join(" ");
    const distrusts = this.#isFromClearText && this.options.tls !== null;
    if (distrusts || texts(before) !== texts(this.options)) {
      this.#dialling.addresses.configure(this.options.urls, !this.options.noRandomize);
      this.#isFromClearText = false;
    }
    if (before.noRandomize !== this.options.noRandomize)
      this.#dialling.addresses.reorder(this.options.urls, !this.options.noRandomize);
    this.#recallAddress();
  }

  /** Changes the credentials from the next connection on. The change survives reloads. */
  rotate(change: (options: LeafRemoteOptions) => LeafRemoteOptions): void {
    this.#rotation = change;
    this.replaceOptions(this.options);
  }

  /** Closes the link, or ends the pause between attempts, and dials at once. */
  redial(): void {
    this.#dialling.redial();
  }

  /** The login may have changed, so a remote that the hub refuses dials at once. */
  retryIfRefused(): void {
    const { addresses } = this.#dialling;
    if (!addresses.isRefused) return;
    addresses.forgetFailures();
    if (this.state === "waiting") this.redial();
  }

  needsTls(): void {
    this.isTlsRequired = true;
  }

  /** This remote's link has completed its handshake. */
  ready(link: Link): void {
    this.#dialling.ready(link);
    this.#loginCheck.cancel();
    const secrets = this.#dialling.current?.secrets;
    if (this.options.secrets !== undefined && secrets !== undefined) this.#renewal.linkUp(secrets);
    this.shapeLink();
    if (this.#dialling.current) this.#updateAddresses(this.#dialling.current, link);
    this.#recallAddress();
    this.#host.log("notice", link.label, `Connected leafnode to "${this.currentUrl.host}"`);
  }

  /** Applies `urgent`, `linger` and `max_bandwidth` to the link. Call it inside an engine call. */
  shapeLink(): void {
    if (this.link !== null) this.#host.engine.protocols.leaf.shape(this.link, this.options);
  }

  linkClosed(link: Link): void {
    const attempt = this.#dialling.linkClosed(link);
    // A second connection has ended beside the link.
    if (attempt === undefined || this.#dialling.current !== null) return;
    this.#standbyFor = link.leaf?.duplicateOf ?? null;
    const isDue = this.#renewal.linkClosed(link.leaf?.lastError ?? "");
    if (isDue && this.options.secrets !== undefined) this.#dialling.dialAgain(attempt.address);
  }

  otherLinkClosed(link: Link): void {
    if (this.#standbyFor !== link) return;
    this.#standbyFor = null;
    if (this.link === null) this.redial();
  }

  #failed(attempt: Attempt, { cause, error }: Ending): void {
    const { address, url, link, hasAnswered, upSince } = attempt;
    const failure = {
      cause,
      error,
      address: address.text,
      isConnected: link !== null,
      hasAnswered,
    };
    // A timeout beside a suspect link adds nothing, and would stay on display after it recovers.
    if (cause !== "timeout" || this.state !== "up") {
      this.lastFailure = failure;
      this.lastErrorAt = this.#host.platform.clock.now();
    }
    if (isRefusal(cause) && this.options.credentials !== null) {
      this.#refusedLogin = this.#readCredentials();
      this.#loginCheck.every(LOGIN_CHECK_INTERVAL);
    }
    // An address at which a hub has answered is the right one.
    const ofPort = address.hasAnswered ? null : wrongPortAdvice(failure, isWebSocketUrl(url));
    const mayBeName =
      attempt.hasHiddenToken &&
      this.options.tokenAsUser !== false &&
      /authorization violation/i.test(link?.leaf?.lastError ?? "");
    const advice = mayBeName ? TOKEN_ADVICE : (missingTlsAdvice(failure, link) ?? ofPort);
    if (advice !== null) this.#advise(address.text, advice);
    const said = linkError(failure, advice);
    this.lastErrorText = said.text;
    this.#host.events.failed(this, address.text, said, upSince !== null);
  }

  /** The hub at a configured URL decides which other addresses belong to it. */
  #updateAddresses(attempt: Attempt, { leaf }: Link): void {
    const store = this.#host.advertised;
    if (!this.options.urls.some((url) => isSameAddress(url, attempt.url)))
      return store?.keep(this, attempt, this.#isFromClearText);
    const advertised = (isWebSocketUrl(attempt.url) ? leaf?.hubWebSocketUrls : leaf?.hubUrls) ?? [];
    if (advertised.length === 0) this.#dialling.addresses.urls.forgetDiscovered();
    this.#isFromClearText = attempt.checkedName === "";
    store?.review(this.options, advertised, attempt.checkedName);
  }

  #recallAddress(): void {
    this.#dialling.addresses.keep(this.#host.advertised?.recall(this.options));
  }

  #advise(address: string, advice: string): void {
    if (this.#advised.has(advice)) return;
    this.#advised.add(advice);
    this.#host.log("warn", "", `No leaf link to ${address}: ${advice}`);
  }

  #checkLogin(): void {
    if (this.#readCredentials() === this.#refusedLogin) return;
    this.#loginCheck.cancel();
    this.retryIfRefused();
  }

  #newConnector(): Connector {
    const host = this.#host;
    return host.platform.connector({
      tls: this.options.tls,
      // As in nats-server, the listener's pinned certificates apply to outgoing links too.
      pinnedCerts: host.options.leafnodes.tls?.pinnedCerts ?? [],
      proxy: this.options.proxy,
      resumesTls: true,
      limits: () => host.options.bounds,
    });
  }

  #readCredentials(): string {
    const { credentials } = this.options;
    try {
      return credentials === null ? "" : this.#host.platform.files.readCredentials(credentials);
    } catch {
      return "";
    }
  }
}

const NO_URL: ServerUrl = {
  scheme: "nats",
  host: "",
  port: 0,
  user: null,
  password: null,
  path: "",
  text: "",
};
