/**
 * Lets NATS services answer MQTT 5 requests. A request gets a reply subject that stands for its
 * response topic and correlation data. An answer on that subject is published on the response topic.
 */
import {
  type Account,
  goQuote,
  hasGatewayPrefix,
  identityOf,
  type InternalMessage,
  latin1,
  type Latin1,
  latin1Bytes,
  type Link,
  logViolation,
  type MemoryShare,
  type Millis,
  mustRemoveReply,
  type UserIdentity,
} from "../../core/index.ts";
import type { Context } from "../host.ts";
import { type Properties, PROPERTY } from "../packets/properties.ts";
import type { Store } from "../store/store.ts";
import { encodeValue, headerBlock, linesOf, withoutInternal } from "./headers.ts";
import { responseSubjectOf } from "./topic.ts";

const LIFETIME: Millis = 120_000;
/** The memory for one account's open requests. Above it, the oldest are evicted. */
const MAX_BYTES = 16 * 1024 * 1024;
const REQUEST_BYTES = 200;

interface OpenRequest {
  readonly subject: Latin1;
  /** The header line with the correlation data, or "". */
  readonly line: string;
  readonly expires: Millis;
  /** The requester, if it may publish on `subject` itself. A service then needs no permission. */
  readonly delegator: UserIdentity | null;
  readonly bytes: number;
}

/** The requester chooses the subject, so it must not be an API or a reserved reply subject. */
export const isResponseSubject = (subject: Latin1): boolean =>
  !subject.startsWith("$") && !subject.startsWith("_R_.") && !hasGatewayPrefix(subject);

/** A service needs the permission that it would need if the response topic were the reply. */
function mayAnswerOn({ leaf, publishFilter, permissions }: Link, subject: Latin1): boolean {
  const filter = leaf === null ? publishFilter : leaf.receiveFilter;
  return filter?.allows(subject) !== false || (permissions?.source.responses ?? null) !== null;
}

/** Removes a response topic that a confined login may not use. */
export function withOwnResponseTopic(
  { engine }: Context,
  link: Link,
  properties: Properties,
): Properties {
  const subject = engine.options.confinesLogins === true ? responseSubjectOf(properties) : "";
  if (subject === "" || !mustRemoveReply(engine, link, subject)) return properties;
  const texts = new Map(properties.texts);
  texts.delete(PROPERTY.responseTopic);
  return { ...properties, texts };
}

export class ResponseTopics {
  readonly #context: Context;
  readonly #account: Account;
  readonly #prefix: string;
  readonly #open = new Map<string, OpenRequest>();
  readonly #identities = new WeakMap<Link, UserIdentity>();
  readonly #memory: MemoryShare;

  constructor(store: Store) {
    const { context, account } = store;
    this.#context = context;
    this.#account = account;
    this.#memory = context.engine.limits.features.share(account.name);
    this.#prefix = `_INBOX.${context.randomName()}.`;
    const inbox = `${this.#prefix}*` as Latin1;
    store.keep(() =>
      context.engine.subscribeInternal(account, inbox, "", (answer) => this.#answered(answer)),
    );
  }

  /** The reply subject for a request, or "" if answers may not be published on `subject`. */
  open(link: Link, subject: Latin1, correlation: string | undefined): string {
    if (!isResponseSubject(subject)) return "";
    const { permissions } = link;
    const isDelegated = permissions?.publish.allows(subject) !== false;
    if (!isDelegated && !permissions.subscribe.allowsSubscription(subject, "")) return "";
    const { now } = this.#context.engine;
    for (const [reply, oldest] of this.#open) {
      if (oldest.expires > now && this.#memory.used < MAX_BYTES && this.#memory.admits(0)) break;
      this.#open.delete(reply);
      this.#memory.release(oldest.bytes);
    }
    const line =
      correlation === undefined ? "" : `Nmqtt-Correlation-Data:${encodeValue(correlation)}\r\n`;
    // An identity outlives its link, so a link's first request is charged for it.
    const login = this.#identities.has(link) ? 0 : link.loginBytes;
    const bytes = REQUEST_BYTES + subject.length + line.length + (isDelegated ? login : 0);
    const delegator = isDelegated ? this.#identityOf(link) : null;
    const request = { subject, line, expires: now + LIFETIME, delegator, bytes };
    const reply = this.#prefix + this.#context.randomName();
    this.#open.set(reply, request);
    this.#memory.charge(bytes);
    return reply;
  }

  #answered({ subject, header, payload, source }: InternalMessage): void {
    const { engine, port } = this.#context;
    const request = this.#open.get(subject);
    if (request === undefined || request.expires <= engine.now) return;
    const isChecked = request.delegator === null && source?.account === this.#account;
    if (isChecked && !mayAnswerOn(source, request.subject)) {
      const text = `Publish Violation - Response topic as subject ${goQuote(request.subject)}`;
      return logViolation(engine, source, text);
    }
    const given = header === null ? "" : linesOf(latin1(header, 0, header.length));
    // A service that returns the request's headers must not mark the answer as stored.
    const lines =
      withoutInternal(given).replace(/^nmqtt-(pub|response-topic):.*\r\n/gim, "") + request.line;
    const block = lines === "" ? null : latin1Bytes(headerBlock(lines));
    const answer = { subject: request.subject, reply: "", header: block, payload };
    // The answer carries the identity of the user whose permission it has passed.
    const origin = request.delegator ?? (isChecked ? identityOf(source) : port.own(this.#account));
    port.defer(() => port.publishPermitted(origin, port.frame(answer)));
  }

  #identityOf(link: Link): UserIdentity {
    const identity = this.#identities.getOrInsertComputed(link, () => identityOf(link));
    return identity;
  }
}
