/** The subscription of one account to `$JS.API.>`, which hands requests to the dispatcher. */
import {
  clientInfoJson,
  hasPermission,
  isSystemRequest,
  KIND_CLIENT,
  latin1Bytes,
  type Link,
  type Message,
  namesOtherAccount,
  type Origin,
  SERVED_IN_ACCOUNT,
  utf8Bytes,
  utf8ToLatin1,
} from "../../core/index.ts";
import {
  type ApiRequest,
  headerOf,
  type Inbound,
  Outbound,
  replyOf,
  send,
  subjectOf,
  waitingSize,
} from "../../jetstream/index.ts";
import { type AccountBus, Listener } from "./bus.ts";

/** These are not counted as received, so that a missing consumer or stream yields a 503. */
const SERVED_ELSEWHERE = SERVED_IN_ACCOUNT.map(latin1Bytes);
/** The reply subject of a mirror's or source's request, as sent or as an import replaces it. */
const SOURCING_REPLY = /^(\$JSC\.R|_R_)\./;

export class ApiListener extends Listener {
  readonly #bus: AccountBus;

  constructor(bus: AccountBus, submit: (request: ApiRequest) => void) {
    const { scheduler } = bus.context;
    super(scheduler, (message) => {
      const request = requestOf(bus, message, scheduler.sender);
      showToSystemAccount(bus, request);
      submit(request);
    });
    this.#bus = bus;
  }

  /** HOT PATH: pull requests and direct gets match this subscription too. */
  override receive(source: Link | null, m: Message): number {
    for (const prefix of SERVED_ELSEWHERE) if (hasPrefix(m, prefix)) return 0;
    // A delivery, a republished message or an answer is not a request, whatever its subject.
    if (source === null && !SOURCING_REPLY.test(replyOf(m))) return 0;
    // Checked before the request is queued, because a route's account changes with each message.
    if (isSystemRequest(subjectOf(m)) && isFromOtherAccount(this.#bus, source, m)) return 1;
    return super.receive(source, m);
  }
}

/** Whether the request has come through an import, on this server or on another one. */
function isFromOtherAccount({ account }: AccountBus, source: Link | null, m: Message): boolean {
  return source?.account !== account || namesOtherAccount(headerOf(m), account.name);
}

/**
 * Copies a request to this server's subscribers in the system account, which is how
 * `nats server watch api` sees it. No link gets the copy, because nats-server would execute it.
 */
function showToSystemAccount({ account, context }: AccountBus, request: ApiRequest): void {
  const { engine, sender } = context;
  const system = engine.accounts.get(engine.options.systemAccount);
  if (system === undefined || system === account || system.clients.size === 0) return;
  const watchers = system.sublist
    .buckets(request.subject)
    .flatMap(({ values }) => [...values])
    .filter(({ link, queue }) => link.kind === KIND_CLIENT && queue === "");
  if (watchers.length === 0) return;
  const copy = new Outbound()
    .setSubject(latin1Bytes(request.subject))
    .setHeader(utf8Bytes(`NATS/1.0\r\nNats-Request-Info: ${request.client()}\r\n\r\n`))
    .setBody(request.body);
  for (const watcher of watchers) sender.deliverTo(watcher, copy);
}

function hasPrefix({ bytes, subjectStart, subjectEnd }: Message, prefix: Uint8Array): boolean {
  if (subjectEnd - subjectStart < prefix.length) return false;
  for (let i = prefix.length - 1; i >= 0; i--)
    if (bytes[subjectStart + i] !== prefix[i]) return false;
  return true;
}

function requestOf(bus: AccountBus, message: Inbound, source: Origin | null): ApiRequest {
  const { bytes, payloadStart, headerLength, size } = message;
  const reply = replyOf(message);
  const permissions = source !== null && "permissions" in source ? source.permissions : null;
  return {
    bus,
    subject: subjectOf(message),
    size: waitingSize(message),
    header: headerOf(message),
    body: new Uint8Array(bytes.subarray(payloadStart + headerLength, payloadStart + size)),
    client: () => requester(bus, source),
    mayDeliverTo(name, queue) {
      // The subject has another name in an account that imports the API.
      if (source?.account !== bus.account) return true;
      const subject = utf8ToLatin1(name);
      if (permissions?.subscribe.allowsSubscription(subject, utf8ToLatin1(queue)) !== false)
        return true;
      if (bus.context.engine.options.confinesLogins === true) return false;
      return hasPermission(source, "publish", subject) || !bus.captures(subject);
    },
    mayPublish: (subject) => permissions?.publish.allows(subject) !== false,
    respond(body, header) {
      if (reply !== "") send(bus, reply, body, { header });
    },
  };
}

/** Advisories never show a user's token, and of another account's user only the account. */
function requester({ account, origin, context }: AccountBus, source: Origin | null): string {
  const sender = source ?? origin;
  const detail = { through: "", full: sender.account === account, server: true, hidesToken: true };
  return clientInfoJson(context.engine, sender, detail);
}
