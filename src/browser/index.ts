/**
 * `frond/browser`: a leaf node for a page or a worker. These exports are public API and follow
 * semver. `api/` holds their declarations.
 */
import type { ConnectionOptions, NatsConnection } from "@nats-io/nats-core";
import { explainLeafLinks, type Explanation } from "../monitoring/endpoints/explainz.ts";
import type {
  MessageHandler,
  ProgramSubscription,
  PublishOptions,
} from "../runtime/program/client.ts";
import { type InAccount, ProgramClients } from "../runtime/program/clients.ts";
import type {
  DiscardEventOptions,
  EventOptions,
  LinkFailedEvent,
  ServerEvent,
  SpoolDiscardedEvent,
} from "../runtime/program/events.ts";
import { explainNow } from "../runtime/program/explain.ts";
import type { Data, Message } from "../runtime/program/message.ts";
import { interestReady, linksReady } from "../runtime/program/ready.ts";
import type { RequestOptions } from "../runtime/program/requests.ts";
import {
  type DrainOptions,
  type ProgramSpool,
  programSpools,
  spoolsDrained,
} from "../runtime/program/spools.ts";
import { StartError } from "../runtime/start-error.ts";
import { Remotes } from "../runtime/remotes/remotes.ts";
import type { LeafOptions, LeafRemoteInput } from "./input.ts";
import { LeafNode } from "./leaf-node.ts";

export { ConfigError, type ConfigProblem } from "../config/config-error.ts";
export { MessageError, type MessageErrorCode } from "../runtime/program/errors.ts";
export { StartError, type StartErrorCode } from "../runtime/start-error.ts";
export { FROND_VERSION } from "../runtime/version.ts";
export type { LeafOptions, LeafRemoteInput } from "./input.ts";
export type * from "../config/link-filter.ts";
export type { SecretFunction } from "../config/secret-function.ts";
export type {
  ExplainedLink,
  ExplainedReason,
  ExplainedVerdict,
  Explanation,
} from "../monitoring/index.ts";
export type {
  MessageHandler,
  ProgramSubscription,
  PublishOptions,
} from "../runtime/program/client.ts";
export type { LinkError } from "../monitoring/link-errors.ts";
export type { LinkHealth, SpoolHealth } from "../monitoring/link-health.ts";
export type {
  DiscardEventOptions,
  EventConnection,
  EventOptions,
  EventSpool,
  LinkFailedEvent,
  ServerEvent,
  SpoolDiscardedEvent,
} from "../runtime/program/events.ts";
export type { Data, Message } from "../runtime/program/message.ts";
export type { RequestOptions } from "../runtime/program/requests.ts";
export type { DrainOptions, ProgramSpool } from "../runtime/program/spools.ts";
export type {
  RemoteCredentials,
  RemoteLink,
  Remotes,
  RemoteSnapshot,
} from "../runtime/remotes/remotes.ts";
export type { DiscardReason, SpooledMessage, SpoolEvent, SpoolState } from "../spool/types.ts";

export interface LeafReadyOptions {
  /** Wait until every leaf link that is not disabled is up. */
  readonly links?: boolean | undefined;
  /** Wait until this subject has a subscriber behind a leaf link. */
  readonly interest?: string | undefined;
  /** The timeout in milliseconds; 10,000 by default. */
  readonly timeout?: number | undefined;
}

const loadOfficialClient = () => import("./official-client.ts");

/** A running leaf node. Its methods work like those of `Server` in Node. Its only account is `$G`. */
export class Leaf {
  /** The links to hubs: read their state, or add, remove and change them. */
  readonly remotes: Remotes<LeafRemoteInput>;
  readonly #node: LeafNode;
  readonly #clients: ProgramClients;

  /** @internal */
  constructor(node: LeafNode) {
    this.#node = node;
    this.#clients = new ProgramClients(node, () => false);
    this.remotes = new Remotes(node, node.reader);
  }

  get serverId(): string {
    return this.#node.engine.options.serverId;
  }

  /** The spools of the remotes. */
  get spools(): ProgramSpool[] {
    return programSpools(this.#node);
  }

  /** Resolves when the spools are open and all conditions in `options` are met. */
  async ready({ links = false, interest, timeout = 10_000 }: LeafReadyOptions = {}): Promise<void> {
    const node = this.#node;
    node.checkRunning();
    await node.spools.settled;
    if (links) await linksReady(node, timeout);
    if (interest !== undefined) {
      await interestReady(node, { account: "$G", subject: interest }, timeout);
    }
  }

  /**
   * Publishes a message. A string is sent as UTF-8. Returns false under backpressure; `await
   * flush()` then waits until the receivers have caught up.
   */
  publish(subject: string, data?: Data, options: PublishOptions & InAccount = {}): boolean {
    return this.#clients.of(options.account).publish(subject, data, options);
  }

  /** Calls `handler` for each message on `subject`. With `queue`, it joins that queue group. */
  subscribe(
    subject: string,
    handler: MessageHandler,
    options: { readonly queue?: string | undefined } & InAccount = {},
  ): ProgramSubscription {
    return this.#clients.of(options.account).subscribe(subject, handler, options.queue);
  }

  /**
   * Sends a request and resolves with the first reply. Rejects with `NO_RESPONDERS`, or with
   * `TIMEOUT` (after one second by default).
   */
  async request(
    subject: string,
    data?: Data,
    options: RequestOptions & InAccount = {},
  ): Promise<Message> {
    return this.#clients.of(options.account).requests.send(subject, data, options);
  }

  /**
   * Resolves when everything published so far has been routed or stored in its spool, and the
   * connected hubs have received the subscriptions. Rejects with `STORE_FAILED` if the browser's
   * storage refuses a spool's messages. They then wait in memory, so do not publish them again.
   */
  async flush(options: InAccount = {}): Promise<void> {
    await this.#clients.of(options.account).flush();
    for (const { peer, error, msgs } of this.spools) {
      if (error === "" || msgs === 0) continue;
      throw new StartError("STORE_FAILED", `Can't write the spool for ${peer}: ${error}`);
    }
  }

  /**
   * Resolves when every spool is empty, including what this program has published so far. It waits
   * through outages, so pass a `signal` to limit the wait. Rejects with `STOPPED` at a stop.
   */
  drainSpools(options: DrainOptions = {}): Promise<void> {
    return spoolsDrained(this.#node, () => this.#clients.flush(), options);
  }

  /** Yields the leaf node's events from now until it stops. */
  events(
    options: DiscardEventOptions,
  ): AsyncIterableIterator<ServerEvent | LinkFailedEvent | SpoolDiscardedEvent>;
  /** The same, without `spool.discarded`. */
  events(options: EventOptions): AsyncIterableIterator<ServerEvent | LinkFailedEvent>;
  events(): AsyncIterableIterator<ServerEvent>;
  events(
    options: EventOptions = {},
  ): AsyncIterableIterator<ServerEvent | LinkFailedEvent | SpoolDiscardedEvent> {
    this.#node.checkRunning();
    return this.#node.events.read(options, this.#node.spools.service);
  }

  /** Explains whether a message on `subject` would cross each link, and lists what blocks it. */
  explain(subject: string, options: { readonly account?: string } = {}): Explanation {
    this.#node.checkRunning();
    return explainNow(explainLeafLinks(this.#node.explainState(), { ...options, subject }));
  }

  /** Connects an official client (`@nats-io/nats-core`) to this leaf node without a socket. */
  async connect(options: ConnectionOptions = {}): Promise<NatsConnection> {
    const { connect } = await loadOfficialClient();
    this.#node.checkRunning();
    return connect(this.#node, options);
  }

  /** Stores what was published, and closes the links. Another tab sends what is left in the spools. */
  stop(): Promise<void> {
    this.#clients.sendNow();
    return this.#node.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/**
 * Starts a leaf node in this page or worker. It does not wait for the hubs, so it also starts
 * offline. Rejects with a `ConfigError` for invalid options, and with a `StartError`
 * (`STORE_FAILED`) if a spool cannot be opened.
 */
export async function startLeaf(options: LeafOptions = {}): Promise<Leaf> {
  const node = new LeafNode(options);
  // The page may be offline at its first `connect()`, which reports a failure to load.
  loadOfficialClient().catch(() => {});
  await node.start();
  return new Leaf(node);
}
