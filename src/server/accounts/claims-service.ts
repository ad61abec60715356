/**
 * Serves the account JWT requests on the system account. It passes requests to `ClaimsService`,
 * looks up accounts on other servers, and exchanges packs of JWTs so that FULL resolvers stay in
 * sync.
 */
import {
  ClaimsService,
  LookupAnswers,
  PACK_SUBJECT,
  lookupSubject,
  peekClaims,
  type AuthLog,
  type Fetched,
  type JwtStore,
} from "../../auth/index.ts";
import {
  bytesToHex,
  type Engine,
  type InternalMessage,
  isTextSubset,
  type Latin1,
  type Link,
  type Millis,
  type Subscription,
  utf8Bytes,
  utf8Text,
  utf8ToLatin1,
} from "../../core/index.ts";
import { onEngine } from "../../runtime/background-errors.ts";
import { now } from "../../runtime/clock.ts";
import { queueMicrotask, setImmediate } from "../../transports/timers.ts";
import { Timer } from "../../runtime/timer.ts";

export interface ClaimsHost {
  readonly engine: Engine;
  readonly log: AuthLog;
  readonly systemAccount: string;
  /** Whether the system account has remotes that lead to a hub. */
  hasHubs(): boolean;
  /** Must be called after publishing from outside an engine call, to update the engine's timer. */
  afterCall(): void;
}

/** How often the store is checked for expired JWTs. */
const EXPIRE_EVERY: Millis = 1000;

interface PendingLookup {
  readonly account: string;
  /** Takes one response, or null when the server stops. */
  readonly answer: (payload: string | null, source?: Link | null) => void;
}

export class ClaimsResponder {
  readonly #host: ClaimsHost;
  readonly #service: ClaimsService;
  readonly #store: JwtStore | null;
  readonly #inbox: string;
  /** By reply subject. */
  readonly #lookups = new Map<string, PendingLookup>();
  readonly #subscriptions: Subscription[] = [];
  readonly #timers: Timer[] = [];
  #link: Link | null = null;
  #lastLookup = 0;

  constructor(host: ClaimsHost, service: ClaimsService, store: JwtStore | null, inbox: string) {
    this.#host = host;
    this.#service = service;
    this.#store = store;
    this.#inbox = inbox;
  }

  /**
   * Subscribes to the requests. With an `interval`, it also syncs with other servers that often.
   */
  start(interval: Millis | null): void {
    const { engine, systemAccount } = this.#host;
    const link = engine.internal.quiet(engine.account(systemAccount));
    this.#link = link;
    for (const { subject, queue } of this.#service.subscriptions()) {
      this.#listen(link, subject, queue, (message) => this.#handle(message));
    }
    const store = this.#store;
    if (store === null) return;
    this.#listen(link, `${this.#inbox}.lookup.*`, "", ({ subject, payload, source }) => {
      this.#storing(() => this.#lookups.get(subject)?.answer(utf8Text(payload), source));
    });
    this.#every(EXPIRE_EVERY, () => store.expire());
    if (interval === null) return;
    this.#listen(link, `${this.#inbox}.pack`, "", ({ payload }) =>
      this.#storing(() => this.#merge(store, payload)),
    );
    this.#every(interval, () => {
      this.#debug(`Checking store state: ${bytesToHex(store.hash())}`);
      this.#publish(utf8ToLatin1(PACK_SUBJECT), utf8ToLatin1(`${this.#inbox}.pack`), store.hash());
    });
  }

  stop(): void {
    for (const timer of this.#timers) timer.cancel();
    for (const sub of this.#subscriptions) this.#host.engine.removeSubscription(sub);
    this.#subscriptions.length = 0;
    // A later lookup fails at once, so that its timer cannot keep the process alive.
    this.#link = null;
    for (const { answer } of this.#lookups.values()) answer(null);
    this.#store?.syncs.flush?.();
  }

  /**
   * The number of servers that may answer a lookup. All servers behind leaf links count as one,
   * because their number is unknown.
   */
  get others(): number {
    const behindLeaves = (this.#link?.account.leaves.size ?? 0) > 0 ? 1 : 0;
    const { members, gateways } = this.#host.engine.cluster;
    return members.size + gateways.remoteServers + behindLeaves;
  }

  /**
   * Whether a program may answer a lookup. A subscriber of `>` or `$SYS.>` is taken for a monitor,
   * which never answers and would delay each refusal by the resolver's timeout.
   */
  #hasResponder(subject: Latin1): boolean {
    const link = this.#link;
    const subs = link?.account.sublist.match(subject, []) ?? [];
    return subs.some((sub) => sub.link !== link && !isTextSubset("$SYS.>", sub.subject));
  }

  /** Ends the pending lookups of an account whose JWT has arrived another way, such as by a push. */
  stored(account: string): void {
    for (const [reply, lookup] of this.#lookups) {
      if (lookup.account !== account) continue;
      const answer = (): void => {
        const jwt = this.#store?.load(account);
        if (typeof jwt === "string") this.#lookups.get(reply)?.answer(jwt);
      };
      // The store is still in the middle of its change.
      queueMicrotask(onEngine(this.#host, answer));
    }
  }

  /** Asks the other servers and the system account's programs for an account; `later` is called once. */
  lookup(key: string, timeout: Millis, later: (fetched: Fetched) => void): void {
    const { others } = this;
    const subject = utf8ToLatin1(lookupSubject(key));
    if (this.#link === null || (others === 0 && !this.#hasResponder(subject))) {
      const error = this.#link === null ? "eventing shut down" : "account jwt not found";
      setImmediate(onEngine(this.#host, () => later({ ok: false, error })));
      return;
    }
    const reply = utf8ToLatin1(`${this.#inbox}.lookup.${++this.#lastLookup}`);
    const store = this.#store;
    const isDeleted = (jwt: string): boolean =>
      store?.options.evict === true && store.deletedAt(key) >= peekClaims(jwt).issuedAt;
    const answers = new LookupAnswers(others, isDeleted);
    const deleteCount = store?.deleteCount;
    const mayRestore = (source?: Link | null): boolean =>
      store?.deleteCount === deleteCount && this.#isAuthority(source);
    const ask = (): void => this.#publish(subject, reply, new Uint8Array(0));
    const finish = (fetched: Fetched): void => {
      timer.cancel();
      this.#lookups.delete(reply);
      later(fetched);
    };
    const tooLate = (): void => {
      const fetched = answers.timedOut();
      if (fetched !== null) return finish(fetched);
      timer.after(timeout);
      ask();
    };
    const timer: Timer = new Timer(onEngine(this.#host, tooLate)).after(timeout);
    const answer: PendingLookup["answer"] = (payload, source) => {
      if (payload === null) finish({ ok: false, error: "fetching jwt failed due to shutdown" });
      else {
        const fetched = answers.take(payload, mayRestore(source));
        if (fetched !== null) finish(fetched);
      }
    };
    this.#lookups.set(reply, { account: key, answer });
    queueMicrotask(onEngine(this.#host, ask));
  }

  /**
   * Whether an answer on this link may undo a deletion. Below a hub only the hub's may, because a
   * stale neighbour answers even while the hub's link is down, stalled or slower than the timeout.
   */
  #isAuthority(source?: Link | null): boolean {
    const leaves = [...(this.#link?.account.leaves ?? [])];
    const hasHubs = this.#host.hasHubs() || leaves.some(({ leaf }) => leaf?.isSpoke === true);
    return (hasHubs ? source?.leaf?.isSpoke : source?.kind.isServer) === true;
  }

  /** Subscribes a handler that runs in a microtask, after the engine has routed the message. */
  #listen(
    link: Link,
    subject: string,
    queue: string,
    handler: (message: InternalMessage) => void,
  ): void {
    const deferred = (message: InternalMessage): void =>
      queueMicrotask(onEngine(this.#host, () => handler(message)));
    const { internal } = this.#host.engine;
    const names = [utf8ToLatin1(subject), utf8ToLatin1(queue)] as const;
    this.#subscriptions.push(internal.subscribe(link, ...names, deferred));
  }

  #every(interval: Millis, action: () => void): void {
    this.#timers.push(new Timer(onEngine(this.#host, action), { unref: true }).every(interval));
  }

  #handle({ subject, reply, payload }: InternalMessage): void {
    let replies: readonly string[] = [];
    this.#storing(
      () => void (replies = this.#service.handle(subject, payload)),
      (fault) => {
        if (reply === "") return;
        const failure = fault === null ? null : this.#service.syncFailed(subject, fault);
        for (const text of failure ?? replies) this.#publish(reply, "", utf8Bytes(text));
      },
    );
  }

  /** Runs work that may store JWTs. Their syncs do not block clients, and `synced` follows them. */
  #storing(work: () => void, synced?: (fault: string | null) => void): void {
    const syncs = this.#store?.syncs;
    if (syncs?.deferSyncs === undefined) work();
    const pending = syncs?.deferSyncs?.(work) ?? null;
    if (pending === null) return synced?.(null);
    void pending.then((fault) => {
      if (fault !== null) this.#host.log("error", null, `Cannot store an account JWT: ${fault}`);
      if (this.#subscriptions.length > 0) onEngine(this.#host, () => synced?.(fault))();
    });
  }

  #merge(store: JwtStore, payload: Uint8Array): void {
    if (payload.length === 0) {
      this.#debug(`Merging Finished and resulting in: ${bytesToHex(store.hash())}`);
      return;
    }
    const before = bytesToHex(store.hash());
    const fault = this.#service.merge(store, utf8Text(payload));
    if (fault !== null) this.#host.log("error", null, `Merging resulted in error: ${fault}`);
    else this.#debug(`Merging succeeded and changed ${before} to ${bytesToHex(store.hash())}`);
  }

  #publish(subject: Latin1, reply: Latin1, payload: Uint8Array): void {
    const source = this.#link;
    if (source === null) return;
    const { account } = source;
    const message = { account, subject, reply, header: null, payload, source, queues: null };
    this.#host.engine.publish(message, now());
    this.#host.afterCall();
  }

  #debug(text: string): void {
    this.#host.log("debug", null, text);
  }
}
