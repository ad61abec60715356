/** What the protocols of all kinds of links have in common: their part in parsing, and the end of a peer that breaks them. */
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

  controlLineExceeded(link: Link): void {
    refuse(this.#engine, link, "maxControlLine");
  }

  unknownOperation(link: Link, bytes: Uint8Array, at: number, end: number): void {
    const proto = describeUnknown(bytes, at, end);
    const text = `${link.kind.shownAs} parser ERROR, state=0, i=${at}: proto='${proto}...'`;
    this.#engine.log("error", link, text);
    refuse(this.#engine, link, "unknownOperation");
  }

  /** Something else than CONNECT came first. Returns false for the parser. */
  protected refuseFirst(link: Link): false {
    this.#engine.log("error", link, "authentication error");
    refuse(this.#engine, link, "authorization");
    return false;
  }

  /** Another server tells of interest, or of another weight; `names.sid` is what it will take it back by. */
  protected interested(link: Link, names: SubscriptionNames, weight: number): void {
    const engine = this.#engine;
    if (link.shutdown.isDisconnected) return;
    link.subs ??= new TextMap();
    const { subject, account = link.account } = names;
    // Of a hundred thousand subjects that nobody here wants yet, none is looked for among those of the link.
    const isNew = !account.sublist.hasLiteral(subject) && !hasWildcard(subject);
    const known = isNew ? undefined : link.subs.get(names.sid);
    if (known !== undefined) {
      setWeight(engine, known, weight);
      return;
    }
    if (!isValidInterest(subject) || names.queue.length > engine.options.bounds.queueNameLength) {
      const bound = boundBeyond(engine, names);
      if (bound !== null) engine.limits.report(bound, account.name);
      engine.log("error", link, "Could not insert subscription: sublist: invalid subject");
      // A member ends the route at an error, and says the same again when it is back: it has no such bounds.
      if (bound === null || !link.kind.carriesManyAccounts)
        refuse(engine, link, "invalidSubscription");
      return;
    }
    if (!engine.limits.subscriptions.admits(link, account)) {
      // A member of the cluster would end the route at an error, for all accounts.
      if (!link.kind.carriesManyAccounts) refuse(engine, link, "maxSubscriptions");
      return;
    }
    const sub = newSubscription(engine, link, names);
    sub.weight = weight;
    link.subs.add(names.sid, sub);
    addSubscription(engine, sub);
  }

  /** An error that is only logged: the link closes without `-ERR`. Returns false for the parser. */
  protected violation(link: Link, text: string): false {
    this.#engine.log("error", link, text);
    this.#engine.close(link, "Protocol Violation");
    return false;
  }
}

/** The bound for which a subscription is not valid, if it is one. */
export function boundBeyond(
  { options }: OutputHost,
  { subject, queue }: SubscriptionNames,
): LimitName | null {
  if (queue.length > options.bounds.queueNameLength) return "queue_name_length";
  return subject.split(".", MAX_TOKENS + 1).length > MAX_TOKENS ? "max_sub_tokens" : null;
}

/** The authenticator will answer later. The link is closed if its login does not fit meanwhile. */
export function awaitVerdict(engine: OutputHost, link: Link): void {
  link.enter("wait");
  engine.limits.preAuth.chargeLogin(link);
}
