/**
 * Enforces `max_connection_memory`, the memory of accepted clients and leaf nodes. A limit on their
 * number would not protect a small heap.
 *
 * An ordinary login is charged to this budget. Any excess, and large permissions, are charged to
 * the account's subscription memory, which refuses the largest holders first. Equal permissions are
 * charged once for all links.
 */
import type { Account } from "../../model/account/account.ts";
import { type Link, USUAL_KEPT, USUAL_LOGIN } from "../../model/link/link.ts";
import type { LinkPermissions } from "../../model/link/permissions.ts";
import { WIRE_ERRORS } from "../../protocol/errors.ts";
import type { OutputHost } from "../host.ts";
import { fail } from "../output/send.ts";
import { ALWAYS_FITS, type SubscriptionMemory, TIMES_FREE } from "./subscription-memory.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";
import type { LoginCharge } from "../../model/link/link-parts.ts";

/** The size of a link and its socket, without peer data. Measured on 64-bit V8. */
const CONNECTION_BYTES = 6 * 1024;

function chargeFor(link: Link): LoginCharge {
  const { permissions } = link;
  const isHeavy = permissions !== null && permissions.bytes > USUAL_LOGIN;
  const kept = link.loginBytes + link.login.handshakeBytes + link.ownFilterBytes;
  return {
    usual:
      CONNECTION_BYTES + Math.min(kept, USUAL_KEPT) + (isHeavy ? 0 : (permissions?.bytes ?? 0)),
    bytes: Math.max(0, kept - USUAL_KEPT),
    rules: isHeavy ? permissions : null,
  };
}

/** The additional bytes that the account would be charged for these permissions. */
function addedBy(rules: LinkPermissions | null, account: Account): number {
  return rules === null || account.chargedRules.has(rules) ? 0 : rules.bytes;
}

export class LoginMemory extends MemoryBudget {
  readonly #engine: OutputHost;
  readonly #subscriptions: SubscriptionMemory;

  constructor(engine: OutputHost, subscriptions: SubscriptionMemory) {
    super(
      () => engine.options.maxConnectionMemory || subscriptions.defaultLimit(),
      (account) => engine.limits.report("max_connection_memory", account),
    );
    this.#engine = engine;
    this.#subscriptions = subscriptions;
  }

  /**
   * Returns the charge to pass to `count`. If it does not fit, closes the link and returns null.
   */
  admit(link: Link, account: Account): LoginCharge | null {
    const engine = this.#engine;
    const login = chargeFor(link);
    // As with subscriptions, one account cannot use the whole budget.
    const all = this.used + login.usual + account.connectionBytes / TIMES_FREE;
    if ((all >= ALWAYS_FITS || engine.options.maxConnectionMemory > 0) && all > this.limit) {
      this.report(account.name);
      fail(engine, link, WIRE_ERRORS.maxConnections.text, "Maximum Connections Exceeded");
      return null;
    }
    const more = login.bytes + addedBy(login.rules, account);
    if (more === 0 || this.#subscriptions.admits(link, account, more)) return login;
    this.#refuse(link);
    return null;
  }

  /** Admits and charges a link in its current account. Returns false if the link was closed. */
  enter(link: Link): boolean {
    this.forget(link);
    const login = this.admit(link, link.account);
    if (login !== null) this.count(link, login);
    return login !== null;
  }

  /** Charges the link until it leaves its account. */
  count(link: Link, login: LoginCharge): void {
    const { account } = link;
    const { usual, bytes, rules } = (link.login.charge = login);
    this.charge(usual);
    account.connectionBytes += usual;
    this.#subscriptions.count(account, bytes);
    if (rules === null) return;
    const links = account.chargedRules.get(rules) ?? 0;
    account.chargedRules.set(rules, links + 1);
    if (links === 0) this.#countRules(account, rules, 1);
    // Share one permissions object, since a JWT template creates a copy at each login.
    if (link.user !== null) link.user = { ...link.user, permissions: rules.source };
  }

  /**
   * Recharges a link whose user or permissions changed. It may use more of the budget than a new
   * link. Returns false if it still does not fit and was closed.
   */
  changed(link: Link): boolean {
    const login = chargeFor(link);
    const more = addedBy(login.rules, link.account);
    this.forget(link);
    const fits = more === 0 || this.#subscriptions.admitsChange(link.account, more);
    if (fits) this.count(link, login);
    else this.#refuse(link);
    return fits;
  }

  forget(link: Link): void {
    const { account } = link;
    const { charge } = link.login;
    if (charge === null) return;
    link.login.charge = null;
    const { usual, bytes, rules } = charge;
    this.release(usual);
    account.connectionBytes -= usual;
    this.#subscriptions.count(account, -bytes);
    if (rules === null) return;
    const links = (account.chargedRules.get(rules) ?? 1) - 1;
    if (links > 0) account.chargedRules.set(rules, links);
    else if (account.chargedRules.delete(rules)) this.#countRules(account, rules, -1);
  }

  #countRules(account: Account, rules: LinkPermissions, more: 1 | -1): void {
    this.#subscriptions.count(account, more * rules.bytes);
    rules.charged(more);
  }

  #refuse(link: Link): void {
    fail(this.#engine, link, WIRE_ERRORS.maxSubscriptions.text, "Maximum Subscriptions Exceeded");
  }
}
