/** The base class of all link protocols: shared parser callbacks and protocol error handling. */
import type { LimitName } from "../contract/limits.ts";
import type { HashKey } from "../subject/hash.ts";
import type { Link, SubscriptionNames } from "../model/link/link.ts";
import type { Message } from "../model/message.ts";
import { refuse } from "../runtime/output/send.ts";
import { describeUnknown } from "../runtime/log/peer-text.ts";
import type { Repeats } from "../protocol/parser.ts";
import { addSubscription, newSubscription, setWeight } from "../registry/subscriptions.ts";
import { hasWildcard, isValidInterest, MAX_TOKENS } from "../subject/subject.ts";
import { TextMap } from "../subject/text-map.ts";
import type { LinksHost } from "./host.ts";
import type { OutputHost } from "../runtime/host.ts";
import { connectLineOf } from "../model/link/kinds.ts";

export abstract class BaseProtocol {
  readonly hashKey: HashKey;
  readonly message: Message;
  readonly run: Repeats;
  readonly #engine: LinksHost;

  constructor(engine: LinksHost) {
    this.#engine = engine;
    this.hashKey = engine.accounts.hashKey;
    this.message = engine.router.incoming;
    this.run = engine.router.run;
  }

  isTurnOver(): boolean {
    const { world, now } = this.#engine;
    return world.isTurnOver?.(now) === true;
  }

  maxControlLine({ kind }: Link): number {
    return this.#engine.options.maxControlLine * kind.controlLines;
  }

  maxConnectLine({ kind }: Link): number {
    return connectLineOf(this.#engine.options, kind);
  }

  controlLineExceeded(link: Link): void {
    refuse(this.#engine, link, "maxControlLine");
  }

  unknownOperation(link: Link, bytes: Uint8Array, at: number, end: number): void {
    const proto = describeUnknown(bytes, at, end);
    const text = `${link.kind.shownAs} parser ERROR, state=0, i=${at}: proto='${proto}...'`;
    this.#engine.log("error", link, text);
    refuse(this.#engine, link, "unknownOperation");
  }

  /** Refuses a peer whose first operation is not CONNECT. Returns false to stop the parser. */
  protected refuseFirst(link: Link): false {
    this.#engine.log("error", link, "authentication error");
    refuse(this.#engine, link, "authorization");
    return false;
  }

  /**
   * Adds a peer server's interest, or updates its queue weight. `names.sid` is the key for removal.
   */
  protected addPeerInterest(link: Link, names: SubscriptionNames, weight: number): void {
    const engine = this.#engine;
    if (link.shutdown.isDisconnected) return;
    link.subs ??= new TextMap();
    const { subject, account = link.account } = names;
    // A subject missing from the sublist cannot be in `link.subs`, so a bulk sync skips that
    // lookup.
    const isNew = !account.sublist.hasLiteral(subject) && !hasWildcard(subject);
    const known = isNew ? undefined : link.subs.get(names.sid);
    if (known !== undefined) {
      setWeight(engine, known, weight);
      return;
    }
    if (!isValidInterest(subject) || names.queue.length > engine.options.bounds.queueNameLength) {
      const limit = exceededLimit(engine, names);
      if (limit !== null) engine.limits.report(limit, account.name);
      engine.log("error", link, "Could not insert subscription: sublist: invalid subject");
      // Send -ERR on a shared link only where nats-server does: the peer may close the link,
      // reconnect and send the same subscription again.
      if (!link.kind.carriesManyAccounts || (limit === null && link.route !== null))
        refuse(engine, link, "invalidSubscription");
      return;
    }
    if (!engine.limits.subscriptions.admits(link, account)) {
      // An -ERR would make a cluster member close the route, which all accounts share.
      if (!link.kind.carriesManyAccounts) refuse(engine, link, "maxSubscriptions");
      return;
    }
    const sub = newSubscription(engine, link, names);
    sub.weight = weight;
    link.subs.add(names.sid, sub);
    addSubscription(engine, sub);
  }

  /** Logs the error and closes the link without `-ERR`. Returns false to stop the parser. */
  protected violation(link: Link, text: string): false {
    this.#engine.log("error", link, text);
    this.#engine.close(link, "Protocol Violation");
    return false;
  }
}

/** The limit that makes a subscription invalid, or null if it exceeds none. */
export function exceededLimit(
  { options }: OutputHost,
  { subject, queue }: SubscriptionNames,
): LimitName | null {
  if (queue.length > options.bounds.queueNameLength) return "queue_name_length";
  return subject.split(".", MAX_TOKENS + 1).length > MAX_TOKENS ? "max_sub_tokens" : null;
}

/**
 * Waits for an asynchronous authentication. Closes the link if it exceeds the pre-auth memory
 * limit.
 */
export function awaitVerdict(engine: OutputHost, link: Link): void {
  link.enter("wait");
  engine.limits.preAuth.chargeLogin(link);
}
