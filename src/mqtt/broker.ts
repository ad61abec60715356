/** The entry point of the MQTT layer: one broker serves all MQTT connections of an engine. */
import {
  type Account,
  type Engine,
  FeaturePort,
  type Latin1,
  type Link,
  type LinkCodec,
  type Message,
  nuidOf,
} from "../core/index.ts";
import { AccountBroker } from "./account-broker.ts";
import { MqttConnection, type ConnectionHost } from "./connection.ts";
import type { MqttHost } from "./host.ts";
import { Frames } from "./messages/frames.ts";
import { PublishEncoder } from "./messages/publish-encoder.ts";
import { ReleaseIds } from "./messages/release-ids.ts";
import { takesMessage } from "./nats-messages.ts";
import { Splitter } from "./packets/splitter.ts";

const NAME_LENGTH = 22;

export class Broker implements ConnectionHost {
  readonly host: MqttHost;
  readonly engine: Engine;
  readonly port: FeaturePort;
  readonly frames: Frames;
  readonly encoder: PublishEncoder;
  readonly splitter: Splitter;
  readonly releaseIds: ReleaseIds;
  readonly #accounts = new Map<Account, AccountBroker>();
  isStopping = false;

  constructor(host: MqttHost) {
    const { engine } = host;
    this.host = host;
    this.engine = engine;
    this.port = new FeaturePort(engine, "MQTT");
    this.frames = new Frames(engine, this.port);
    this.encoder = new PublishEncoder(engine);
    this.splitter = new Splitter(engine);
    this.releaseIds = new ReleaseIds(engine);
  }

  /** The codec for a new link. Pass this function to `Engine.open` in the link's place. */
  readonly codec = (link: Link): LinkCodec => new MqttConnection(this, link);

  randomName(): string {
    return nuidOf(this.engine.world.randomBytes(NAME_LENGTH));
  }

  accountOf({ account }: Link): AccountBroker {
    const broker = this.#accounts.getOrInsertComputed(
      account,
      () => new AccountBroker(this, account),
    );
    broker.resume();
    return broker;
  }

  accountDeleted(name: string): void {
    this.#accounts.get(this.engine.account(name))?.suspend();
  }

  /** A leaf link is up. An account whose store may be behind it catches up. */
  linkUp({ account, leaf }: Link): void {
    const broker = this.#accounts.get(account);
    if (broker === undefined || leaf === null) return;
    const { isLocal, domain } = broker.store.location;
    if (!isLocal && (leaf.solicited || leaf.remoteDomain === domain))
      this.port.start(broker.resync());
  }

  /** After a reload, clears the retained messages whose author may no longer publish them. */
  revokeRetained(mayPublish: (account: string, user: string, subject: Latin1) => boolean): void {
    for (const [{ name }, broker] of this.#accounts)
      broker.retained.revoke((user, subject) => mayPublish(name, user, subject), broker);
  }

  /** Closes all connections. Calls `done` when their wills and sessions are stored. */
  stop(done: () => void): void {
    for (const link of this.engine.links.values())
      if (link.codec !== null) this.engine.close(link, "Server Shutdown");
    for (const broker of this.#accounts.values()) {
      broker.wills.flush();
      broker.publisher.localQueues.discardAll();
    }
    this.isStopping = true;
    this.port.beforeFlush(() => {
      if (this.engine.scheduler.work.length > 0) return;
      if ([...this.#accounts.values()].every(({ isIdle }) => isIdle)) done();
    });
  }

  takesMessage(link: Link, m: Message): boolean {
    return takesMessage(this, link, m);
  }
}
