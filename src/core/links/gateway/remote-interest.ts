/**
 * Records the interest that another cluster announces on an outbound connection. It goes into the
 * accounts' sublists like that of any server, so that one cached lookup routes a message. A peer in
 * optimistic mode is a `>` subscription with a set of subjects that it has refused.
 */
import { type Latin1, latin1ToUtf8 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import {
  type GatewayState,
  RemoteAccount,
  removeWildcard,
} from "../../model/link/gateway-state.ts";
import type { Link, SubscriptionNames } from "../../model/link/link.ts";
import { newSubscription, removeSubscription } from "../../registry/subscriptions.ts";
import { hasEmptyToken, hasWildcard, isSubset } from "../../subject/subject.ts";
import type { LinksHost } from "../host.ts";
import { endLoopThroughHub } from "./leaf-loops.ts";

/** The memory of one remembered account, subject or subscription, without its names. */
const ENTRY_BYTES = 400;
const LARGE_ACCOUNT = 64 * 1024;
const EVERYTHING = ">" as Latin1;

const bytesOf = (name: string): number => ENTRY_BYTES + 2 * name.length;

/** One outbound connection and the name of an account, as a line gives it. */
export interface Scope {
  readonly link: Link;
  readonly gateway: GatewayState;
  readonly name: Latin1;
}

export class RemoteInterest {
  readonly #engine: LinksHost;
  readonly #insert: (link: Link, names: SubscriptionNames) => void;

  constructor(engine: LinksHost, insert: (link: Link, names: SubscriptionNames) => void) {
    this.#engine = engine;
    this.#insert = insert;
  }

  /** Applies what the peer has said of an account, when the account or the connection is new. */
  adopt(link: Link, account: Account): void {
    const { gateway } = link;
    if (gateway === null) return;
    const remote = gateway.accounts.get(account.wireName);
    for (const [key, names] of remote?.waiting ?? []) {
      remote?.waiting.delete(key);
      gateway.accountBytes -= bytesOf(key);
      this.#insert(link, { ...names, account });
    }
    this.#updateWildcard({ link, gateway, name: account.wireName });
  }

  /** `RS+` */
  subscribe(scope: Scope, subject: Latin1, queue: Latin1): void {
    const { link, gateway, name } = scope;
    // An error would make the peer close the connection for all accounts.
    if (hasEmptyToken(subject)) return;
    const remote = queue === "" ? gateway.accounts.get(name) : this.#remote(scope);
    if (remote === undefined) return;
    if (queue === "") {
      this.#allow(gateway, remote, subject);
      if (remote.mode === "Optimistic") return;
    }
    this.#cancelRefusal(scope, remote);
    const sid = keyOf(name, subject, queue);
    const account = this.#account(name);
    if (account === undefined) {
      if (remote.waiting.has(sid)) return;
      // Store it first, because the charge may create the account, which takes what is waiting.
      remote.waiting.set(sid, { subject, queue, sid });
      this.#charge(scope, sid);
    } else if (subject === account.lds) endLoopThroughHub(this.#engine, account, gateway.cluster);
    else this.#insert(link, { subject, queue, sid, account });
  }

  /** `RS-` */
  unsubscribe(scope: Scope, subject: Latin1, queue: Latin1): void {
    const { link, gateway, name } = scope;
    const remote = queue === "" ? this.#remote(scope) : gateway.accounts.get(name);
    if (remote === undefined) return;
    if (queue === "" && remote.mode === "Optimistic") {
      this.#cancelRefusal(scope, remote);
      if (!remote.unwanted.has(subject) && this.#charge(scope, subject))
        remote.unwanted.add(subject);
      return;
    }
    const sid = keyOf(name, subject, queue);
    if (remote.waiting.delete(sid)) gateway.accountBytes -= bytesOf(sid);
    const sub = link.subs?.get(sid);
    if (sub !== undefined) removeSubscription(this.#engine, sub);
  }

  /** `A+` and `A-` */
  setWanted(scope: Scope, isWanted: boolean): void {
    const remote = isWanted ? scope.gateway.accounts.get(scope.name) : this.#remote(scope);
    if (remote === undefined) return;
    remote.isUnwanted = !isWanted;
    // Listed subscriptions stay in the sublist, so each message has to be checked.
    if (!isWanted && remote.mode !== "Optimistic") scope.link.checksDelivery = true;
    this.#allow(scope.gateway, remote, EVERYTHING);
    this.#updateWildcard(scope);
  }

  /** A peer forgets its `A-`, and sends no `A+`, when it lists interest or refuses a subject. */
  #cancelRefusal(scope: Scope, { isUnwanted }: RemoteAccount): void {
    if (isUnwanted) this.setWanted(scope, true);
  }

  /** The peer starts or completes its list of the account's subscriptions. */
  setMode(scope: Scope, mode: "Transitioning" | "Interest-Only"): void {
    const remote = this.#remote(scope);
    if (remote === undefined) return;
    // Interest-only mode is final, also while a peer repeats its list.
    if (remote.mode !== "Interest-Only") remote.mode = mode;
    remote.isUnwanted = false;
    if (mode === "Interest-Only") this.#allow(scope.gateway, remote, EVERYTHING);
    this.#updateWildcard(scope);
  }

  /** Takes back the refusal of each subject that `pattern` matches. */
  #allow(gateway: GatewayState, { unwanted }: RemoteAccount, pattern: Latin1): void {
    if (unwanted.size === 0) return;
    for (const subject of hasWildcard(pattern) ? unwanted : [pattern]) {
      if (isSubset(subject, pattern) && unwanted.delete(subject))
        gateway.accountBytes -= bytesOf(subject);
    }
  }

  #updateWildcard({ link, gateway, name }: Scope): void {
    const account = this.#account(name);
    if (!gateway.isOptimistic || account === undefined) return;
    const remote = gateway.accounts.get(name);
    if (remote?.isUnwanted === true || remote?.mode === "Interest-Only") {
      removeWildcard(gateway, account);
    } else if (!gateway.wildcards.has(account)) {
      const names = { subject: EVERYTHING, queue: "", sid: "", account } as const;
      const sub = newSubscription(this.#engine, link, names);
      gateway.wildcards.set(account, sub);
      // It is no real interest, so leaf nodes are not told of it.
      account.insert(sub);
    }
  }

  #account(name: Latin1): Account | undefined {
    return this.#engine.accounts.get(latin1ToUtf8(name));
  }

  /** The peer's state of an account, made on first use. Undefined if the link was closed instead. */
  #remote(scope: Scope): RemoteAccount | undefined {
    const { gateway, name } = scope;
    let remote = gateway.accounts.get(name);
    if (remote === undefined && this.#charge(scope, name))
      gateway.accounts.set(name, (remote = new RemoteAccount(name)));
    return remote;
  }

  /** Counts an entry that no account is charged for. Closes the link beyond `max_pending`. */
  #charge({ link, gateway }: Scope, name: string): boolean {
    const engine = this.#engine;
    gateway.accountBytes += bytesOf(name);
    if (gateway.accountBytes > engine.options.maxPending) this.#createLarge(gateway);
    if (gateway.accountBytes <= engine.options.maxPending) return true;
    engine.log(
      "error",
      link,
      "Interest in unknown accounts and refused subjects exceed max_pending",
    );
    engine.close(link, "Maximum Subscriptions Exceeded");
    return false;
  }

  /** Creates the unknown accounts with much interest, so that their own limits apply to it. */
  #createLarge(gateway: GatewayState): void {
    const large = [...gateway.accounts.values()].filter(({ waiting }) => {
      let bytes = 0;
      for (const key of waiting.keys()) if ((bytes += bytesOf(key)) >= LARGE_ACCOUNT) return true;
      return false;
    });
    for (const { name } of large) this.#engine.accounts.addPlaceholder(latin1ToUtf8(name));
  }
}

function keyOf(account: Latin1, subject: Latin1, queue: Latin1): Latin1 {
  return (queue === "" ? `${account} ${subject}` : `${account} ${subject} ${queue}`) as Latin1;
}
