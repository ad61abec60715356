/** MQTT in a running server: translates the options for the broker, and reloads and stops it. */
import { frondSettings, type MqttOptions, withMqttDefaults } from "../../config/index.ts";
import {
  type Account,
  type Engine,
  type Latin1,
  latin1ToUtf8,
  type Link,
  utf8ToLatin1,
} from "../../core/index.ts";
import {
  Broker,
  type LocalMessages,
  type LoginCheck,
  mappedSubject,
  type MqttHost,
  type MqttSettings,
  SpooledCopies,
  type StoredMessage,
  StoreInterest,
  type StoreLocation,
  subjectMeantBy,
} from "../../mqtt/index.ts";
import { now } from "../../runtime/clock.ts";
import { Timer } from "../../runtime/timer.ts";
import { FROND_VERSION } from "../../runtime/version.ts";
import { listedUsers, watchLogin } from "./logins.ts";
import type { MqttServer } from "./slot.ts";

/** The time for CONNECT if no login is needed. Devices on slow networks need more than 2 s. */
const CONNECT_TIMEOUT = 10_000;

export class MqttService implements MqttHost {
  readonly engine: Engine;
  readonly started = now();
  readonly version = FROND_VERSION;
  readonly broker: Broker;
  readonly interest: StoreInterest;
  readonly copies: SpooledCopies;
  readonly subjectMeantBy = subjectMeantBy;
  settings: MqttSettings;
  readonly #server: MqttServer;

  constructor(server: MqttServer, options: MqttOptions) {
    this.#server = server;
    this.engine = server.engine;
    this.settings = this.#settingsOf(options);
    this.broker = new Broker(this);
    this.engine.hooks.takesMessage = (link, m) => this.broker.takesMessage(link, m);
    this.interest = new StoreInterest(this.engine, this.broker.port);
    this.copies = new SpooledCopies(
      this.engine,
      this.broker.port,
      this.broker.releaseIds,
      () => frondSettings(server.options).spoolsCopies,
    );
    this.engine.hooks.leafOpening = (link) => this.interest.linkOpening(link);
    this.engine.hooks.leafInterest = (link, subject) => {
      this.interest.peerChanged(link, subject);
      this.copies.peerChanged(link, subject as Latin1);
    };
  }

  get takesJwts(): boolean {
    return this.#server.authentication.operator !== null;
  }

  get isLameDuck(): boolean {
    return this.#server.isLameDuck;
  }

  get hasLinks(): boolean {
    return this.#server.listeners.acceptsLinks || this.#server.remotes.all.length > 0;
  }

  whenSpooled(link: Link, done: (isKept: boolean) => void, outlastsLink: boolean): boolean {
    return this.#server.spools.service?.whenCommitted(link, done, outlastsLink) === true;
  }

  locate(account: string): StoreLocation {
    const { jetstream, defaultJsDomain, mqtt } = this.#server.options;
    const byAccount = Object.hasOwn(defaultJsDomain, account) ? defaultJsDomain[account] : null;
    const named = byAccount || mqtt?.jsDomain || jetstream.domain;
    const isOwn = jetstream.enabled && named === jetstream.domain;
    // The answers of a store name its real domain, which only the mappings may know.
    const request = `$JS.${isOwn ? "" : `${named}.`}API.STREAM.INFO.$MQTT_msgs`;
    const mapped = isOwn || named !== "" ? this.#mapped(account, request) : request;
    if (mapped === request) {
      // An empty default lets the API cross leaf links, where it reaches a store of any domain.
      const isBehindLink =
        isOwn &&
        byAccount === "" &&
        this.#server.jetstream.service?.isDisabledFor(account) === true;
      return isBehindLink ? { domain: "", isLocal: false } : { domain: named, isLocal: isOwn };
    }
    const domain = /^\$JS\.([^.]+)\.API\./.exec(mapped)?.[1] ?? (isOwn ? "" : named);
    return { domain, isLocal: jetstream.enabled && domain !== "" && domain === jetstream.domain };
  }

  #mapped(name: string, subject: string): string {
    const account = this.engine.accounts.get(name);
    return account
      ? latin1ToUtf8(mappedSubject(this.engine, account, utf8ToLatin1(subject)))
      : subject;
  }

  dateShift(account: string, stream: string, seq: number): number {
    const shift = this.#server.jetstream.service?.dateShift(account, stream, seq) ?? 0;
    return shift !== 0 && this.locate(account).isLocal ? shift : 0;
  }

  writeFailure(account: string, stream: string): string | null {
    return this.#server.jetstream.service?.writeFailure(account, stream) ?? null;
  }

  localMessages(account: string): LocalMessages | null {
    return this.#server.jetstream.service?.mqttMessages(account) ?? null;
  }

  readAtOnce(account: string, stream: string, seq: number): StoredMessage | null {
    return this.#server.jetstream.service?.readAtOnce(account, stream, seq) ?? null;
  }

  watchLogin(link: Link): LoginCheck {
    return watchLogin(this.#server, link);
  }

  watchAnnouncement(account: Account): () => boolean {
    return this.interest.watchAnnouncement(account);
  }

  linkUp(link: Link): void {
    this.broker.linkUp(link);
  }

  linkClosed(link: Link): void {
    this.interest.linkClosed(link);
    this.copies.linkClosed(link);
  }

  reloaded(): void {
    const { options, authentication } = this.#server;
    if (options.mqtt !== null) this.settings = this.#settingsOf(options.mqtt);
    const users = listedUsers(options);
    // Only a list of users can tell that an author has been removed.
    const hasOthers =
      authentication.program.check !== null ||
      (options.authorization?.authCallout ?? null) !== null;
    if (users.size === 0 || hasOthers) return;
    const { permissions } = this.engine.accounts;
    this.#server.drive(() =>
      this.broker.revokeRetained((account, name, subject) => {
        const user = users.get(name);
        if (user?.account !== account) return false;
        return (
          user.permissions === null || permissions.of(user.permissions).publish.allows(subject)
        );
      }),
    );
  }

  /** Closes the clients. Resolves when their wills and sessions are stored, or on a timeout. */
  async stop(): Promise<void> {
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      timer = new Timer(resolve).after(this.settings.jsApiTimeout);
      this.#server.drive(() => this.broker.stop(resolve));
    });
    timer?.cancel();
  }

  #settingsOf(options: MqttOptions): MqttSettings {
    const { authenticator, options: own } = this.engine;
    const usualTimeout = authenticator.required("MQTT") ? own.authTimeout : CONNECT_TIMEOUT;
    return {
      ...withMqttDefaults(options),
      hasAckWait: options.ackWait > 0,
      repeats: frondSettings(this.#server.options).repeatsMqtt,
      authTimeout: options.authorization?.timeout || usualTimeout,
    };
  }
}
