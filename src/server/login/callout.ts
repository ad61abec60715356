/**
 * Connects auth callout to a running server. It publishes requests in the callout account and
 * receives the responses on this server's own inbox.
 */
import {
  CALLOUT_SUBJECT,
  CALLOUT_XKEY_HEADER,
  CalloutAuthenticator,
  type CalloutBase,
  type CalloutRequest,
  type CalloutWorld,
  type CurveKey,
  encodeBase64Url,
} from "../../auth/index.ts";
import { configuredAccount, type Options } from "../../config/index.ts";
import { latin1Bytes, utf8ToLatin1, type Millis, type Subscription } from "../../core/index.ts";
import type { AuthenticationHost } from "./authentication.ts";
import { onEngine } from "../../runtime/background-errors.ts";
import { now } from "../../runtime/clock.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { Timer } from "../../runtime/timer.ts";

/** The keys with which this server signs and encrypts callout requests. */
export interface ServerKeys {
  /** The server's nkey seed (`SN…`). */
  readonly seed: string;
  readonly curve: CurveKey;
}

/** Whether a configuration has an account of this name. */
export function hasAccount(options: Options, systemAccount: string, name: string): boolean {
  return name === "$G" || name === systemAccount || configuredAccount(options, name) !== undefined;
}

export class Callout implements CalloutWorld {
  readonly authenticator: CalloutAuthenticator;
  readonly crypto: CalloutWorld["crypto"];
  readonly log: CalloutWorld["log"];
  readonly seed: string;
  readonly curve: CurveKey;
  readonly #host: AuthenticationHost;
  readonly #inbox: string;
  /** The callout accounts in which the inbox is already subscribed. */
  readonly #listening = new Map<string, Subscription>();
  /** Cancels the timer of each open request. Null once the server has stopped. */
  #timers: Set<() => void> | null = new Set();

  constructor(base: CalloutBase, host: AuthenticationHost, keys: ServerKeys) {
    this.#host = host;
    this.crypto = host.crypto;
    this.log = host.log;
    this.seed = keys.seed;
    this.curve = keys.curve;
    this.#inbox = `$SYS._INBOX.${encodeBase64Url(host.crypto.randomBytes(9))}`;
    this.authenticator = new CalloutAuthenticator(base, this);
  }

  get timeout(): Millis {
    return this.#host.engine.options.authTimeout;
  }

  get systemAccount(): string {
    return this.#host.engine.options.systemAccount;
  }

  server(): ReturnType<CalloutWorld["server"]> {
    const { serverId, serverName, host, version, clusterName } = this.#host.engine.options;
    const { serverTags } = this.#host.options;
    return {
      name: serverName,
      host,
      id: serverId,
      version,
      cluster: clusterName,
      tags: serverTags,
    };
  }

  hasAccount(name: string): boolean {
    return hasAccount(this.#host.options, this.#host.engine.options.systemAccount, name);
  }

  /**
   * A random reply subject. The first reply wins and monitoring shows the inbox prefix, so a
   * guessable suffix would let an attacker fail every login.
   */
  newReply(): string {
    return `${this.#inbox}.${encodeBase64Url(this.crypto.randomBytes(12))}`;
  }

  /** Publishes in a microtask, after the engine has finished processing the CONNECT. */
  publishRequest(request: CalloutRequest): void {
    queueMicrotask(onEngine(this.#host, () => this.#publish(request)));
  }

  startTimer(delay: Millis, fire: () => void): () => void {
    const cancel = (): void => {
      timer.cancel();
      this.#timers?.delete(cancel);
    };
    const timer = new Timer(() => {
      cancel();
      onEngine(this.#host, fire)();
    });
    if (this.#timers?.add(cancel) !== undefined) timer.after(delay);
    return cancel;
  }

  stop(): void {
    for (const cancel of this.#timers ?? []) cancel();
    this.#timers = null;
  }

  /** Removes the inbox from an account that was deleted. */
  leave(account: string): void {
    const inbox = this.#listening.get(account);
    if (inbox !== undefined) this.#host.engine.removeSubscription(inbox);
    this.#listening.delete(account);
  }

  #publish({ account: name, payload, reply, xkey }: CalloutRequest): void {
    const { engine } = this.#host;
    const account = engine.account(name);
    if (!this.#listening.has(name)) {
      const inbox = engine.subscribeInternal(
        account,
        utf8ToLatin1(`${this.#inbox}.*`),
        "",
        ({ subject, payload: answer }) =>
          queueMicrotask(
            onEngine(this.#host, () => this.authenticator.onResponse(subject, answer)),
          ),
      );
      this.#listening.set(name, inbox);
    }
    const header =
      xkey === "" ? null : latin1Bytes(`NATS/1.0\r\n${CALLOUT_XKEY_HEADER}: ${xkey}\r\n\r\n`);
    const names = { subject: utf8ToLatin1(CALLOUT_SUBJECT), reply: utf8ToLatin1(reply) };
    const message = { account, ...names, header, payload, source: null, queues: null };
    engine.publish(message, now());
  }
}
