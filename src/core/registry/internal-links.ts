/** The server's own links and subscriptions, used by system services and imports. */
import type { Account } from "../model/account/account.ts";
import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { RegistryHost } from "./host.ts";
import { KIND_INTERNAL } from "../model/link/kinds.ts";
import { type InternalHandler, Link, type Receiver, Subscription } from "../model/link/link.ts";
import { originOf } from "./link-origin.ts";
import { addSubscription } from "./subscriptions.ts";

export class InternalLinks {
  readonly #engine: RegistryHost;
  readonly #links = new Map<Account, Link>();

  constructor(engine: RegistryHost) {
    this.#engine = engine;
  }

  /** The account's default internal link. */
  of(account: Account): Link {
    let link = this.#links.get(account);
    if (link === undefined) this.#links.set(account, (link = this.#create(account)));
    return link;
  }

  /** Creates a separate internal link with echo off, which does not receive its own messages. */
  quiet(account: Account): Link {
    const link = this.#create(account);
    link.echo = false;
    return link;
  }

  subscribe(link: Link, subject: Latin1, queue: Latin1, handler: InternalHandler): Subscription {
    const id = this.#engine.output.nextSubId();
    const sub = new Subscription(
      id,
      link,
      { subject, queue, sid: utf8ToLatin1(String(id)) },
      handler,
    );
    addSubscription(this.#engine, sub);
    return sub;
  }

  /** Adds a subscription whose receiver reads messages in place, without copies. */
  receive(account: Account, subject: Latin1, receiver: Receiver): Subscription {
    const sub = this.prepare(account, subject, "", receiver);
    addSubscription(this.#engine, sub);
    return sub;
  }

  /** Like `receive`, but does not add the subscription to the account. */
  prepare(account: Account, subject: Latin1, queue: Latin1, receiver: Receiver): Subscription {
    const id = this.#engine.output.nextSubId();
    return new Subscription(
      id,
      this.of(account),
      { subject, queue, sid: String(id) as Latin1 },
      null,
      receiver,
    );
  }

  #create(account: Account): Link {
    const engine = this.#engine;
    const origin = originOf(
      { host: "", port: 0, connectionType: "IN_PROCESS" },
      "SYSTEM",
      engine.options,
    );
    const id = engine.output.nextLinkId();
    const link = new Link(id, KIND_INTERNAL, account, engine.output.pool, origin, engine.now);
    link.enter("accept");
    return link;
  }
}
