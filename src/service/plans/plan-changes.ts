/**
 * Changes an account's plan. The hook must approve, and a plan that requires an e-mail address
 * applies only after the link in a mail has been confirmed.
 */
import { encodeBase64Url, type Crypto } from "../../auth/index.ts";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { refuseStopped, type ServiceAccounts } from "../accounts.ts";
import type { AccountRow } from "../store/account-row.ts";
import { WindowedLimit } from "../http/rate-limit.ts";
import type { Mail } from "./mail.ts";
import { harmlessName, oneLine, readAddress } from "./mail-address.ts";
import type { Plan } from "./plan.ts";
import { Refusal } from "../refusal.ts";
import { KeyedMutex } from "../keyed-mutex.ts";

/**
 * The body of a request to the hook. It may refuse either event; `changing` precedes the change.
 */
export interface PlanChange {
  readonly event: "asked" | "changing";
  readonly account: string;
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly email: string;
}

export interface PlanChangeDeps {
  readonly crypto: Crypto;
  /** Rejects only if the mail cannot arrive. */
  send(mail: Mail): Promise<void>;
  /** Resolves with null if the change is approved, or else with the reason. */
  ask(change: PlanChange): Promise<string | null>;
  /** The page that confirms an address. */
  verifyUrl(token: string): string;
}

const VERIFY_WITHIN = 24 * 60 * 60;
const HOUR = 3_600_000;
const MAILS_AN_HOUR = 10;
/** The token in a mail is the account's key or ID, followed by a secret of this many characters. */
const SECRET_LENGTH = 24;

export class PlanChanges {
  readonly #registry: ServiceAccounts;
  readonly #deps: PlanChangeDeps;
  readonly #mutex = new KeyedMutex();
  readonly #mails = new WindowedLimit();

  constructor(registry: ServiceAccounts, deps: PlanChangeDeps) {
    this.#registry = registry;
    this.#deps = deps;
  }

  /** Changes the plan at once, or sends a verification mail and marks the change as pending. */
  choose(account: string, planName: string, email: string): Promise<AccountRow> {
    return this.#mutex.take(account, async () => {
      const row = this.#registry.known(account);
      const plan = this.#registry.plan(planName);
      refuseStopped(row);
      if (plan.email === "required") return this.#verifyFirst(row, plan, email);
      await this.#approve("changing", row, plan, row.email);
      return this.#registry.change(account, account, "plan", () => ({
        plan: plan.name,
        pending: null,
        confirmed: undefined,
      }));
    });
  }

  /** Completes a pending change with the token from its verification mail. */
  async verify(token: string): Promise<AccountRow> {
    const account = token.slice(0, -SECRET_LENGTH);
    const secret = token.slice(-SECRET_LENGTH);
    const wrong = new Refusal(
      400,
      "BAD_TOKEN",
      "this link is not valid (any more): choose the plan again to get a new one",
    );
    if (account === "") throw wrong;
    return this.#mutex.take(account, async () => {
      const row = this.#find(account);
      if (this.#isHashOf(secret, row?.confirmed))
        throw new Refusal(400, "CONFIRMED", "already confirmed: this link has changed the plan");
      if (!row?.pending || !this.#isHashOf(secret, row.pending.token)) throw wrong;
      const { plan: planName, email, token: confirmed, expires } = row.pending;
      if (expires * 1000 <= this.#deps.crypto.now()) throw wrong;
      const plan = this.#registry.plan(planName);
      await this.#approve("changing", row, plan, email);
      return this.#registry.change(account, account, "plan", () => ({
        plan: plan.name,
        email,
        pending: null,
        confirmed,
      }));
    });
  }

  #find(account: string): AccountRow | null {
    try {
      return this.#registry.known(account);
    } catch {
      return null;
    }
  }

  #isHashOf(secret: string, hash = ""): boolean {
    return this.#deps.crypto.timingSafeEqual(utf8Bytes(hash), utf8Bytes(this.#hash(secret)));
  }

  async #verifyFirst(row: AccountRow, plan: Plan, email: string): Promise<AccountRow> {
    const { crypto } = this.#deps;
    const { account } = row;
    const address = readAddress(email);
    if (address === null) {
      const text = `the plan ${plan.name} needs an e-mail address that can be verified`;
      throw new Refusal(400, "BAD_EMAIL", text);
    }
    // The limit also counts per address, so that many accounts cannot fill one mailbox.
    for (const party of [account, address.toLowerCase()]) {
      if (this.#mails.take(party, 1, MAILS_AN_HOUR, HOUR, crypto.elapsed())) continue;
      throw new Refusal(
        429,
        "TOO_MANY",
        "too many mails for this account or address: try again later",
      );
    }
    await this.#approve("asked", row, plan, email);
    const secret = encodeBase64Url(crypto.randomBytes((SECRET_LENGTH * 3) / 4));
    try {
      await this.#deps.send(verification(row, plan, email, this.#deps.verifyUrl(account + secret)));
    } catch {
      const text = "the verification mail could not be sent: nothing was changed, try again later";
      throw new Refusal(503, "MAIL", text);
    }
    const expires = Math.floor(crypto.now() / 1000) + VERIFY_WITHIN;
    const pending = { plan: plan.name, email, token: this.#hash(secret), expires };
    return this.#registry.change(account, account, "plan asked", () => ({
      pending,
      confirmed: undefined,
    }));
  }

  async #approve(
    event: PlanChange["event"],
    { account, name, plan: from }: AccountRow,
    { name: to }: Plan,
    email: string,
  ): Promise<void> {
    const reason = await this.#deps.ask({ event, account, name, from, to, email });
    if (reason !== null) throw new Refusal(403, "NOT_APPROVED", reason);
  }

  #hash(secret: string): string {
    return encodeBase64Url(this.#deps.crypto.sha256(utf8Bytes(secret)));
  }
}

function verification(row: AccountRow, plan: Plan, to: string, url: string): Mail {
  return {
    to,
    subject: `Confirm the plan ${plan.name}`,
    text: [
      `The account "${harmlessName(row.name)}" (${row.account})`,
      `asked for the plan ${oneLine(plan.name)}, and gave this address.`,
      "",
      "Open this page and confirm, and the plan is yours:",
      "",
      url,
      "",
      "The link works once, for a day. If this was not you, do nothing.",
      "",
    ].join("\n"),
  };
}
