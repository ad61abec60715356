/**
 * What a site's hub may want while the uplink is down: all that it has subscribed to on the last uplink.
 * Withdrawn interest counts too, because a hub that shuts down stops its streams before its links.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";
import { Sublist } from "../../subject/sublist.ts";
import { isValidInterest } from "../../subject/subject.ts";

/** A hub that has announced more subjects may want any message. */
const MAX_SUBJECTS = 16_384;

interface Announced {
  readonly subjects: Set<Latin1>;
  /** Built at the first question. */
  index: Sublist<true> | null;
}

export class HubInterest {
  readonly #byLink = new WeakMap<Link, Announced>();
  readonly #byAccount = new WeakMap<Account, Announced>();

  subscribed(uplink: Link, subject: Latin1): void {
    // Inboxes come and go all the time.
    if (subject.startsWith("_")) return;
    const announced = this.#of(uplink);
    if (announced.subjects.size <= MAX_SUBJECTS) announced.subjects.add(subject);
    announced.index = null;
  }

  /** The hub has answered on this uplink, so its initial interest is complete. */
  answered(uplink: Link): void {
    this.#byAccount.set(uplink.account, this.#of(uplink));
  }

  /** Also true if the account has had no uplink since the server's start. */
  mayWant(account: Account, subject: Latin1): boolean {
    const announced = this.#byAccount.get(account);
    if (announced === undefined || announced.subjects.size > MAX_SUBJECTS) return true;
    if (announced.index === null) {
      announced.index = new Sublist();
      for (const one of announced.subjects)
        if (isValidInterest(one)) announced.index.insert(one, true);
    }
    return announced.index.match(subject, []).length > 0;
  }

  #of(uplink: Link): Announced {
    let announced = this.#byLink.get(uplink);
    if (announced === undefined)
      this.#byLink.set(uplink, (announced = { subjects: new Set(), index: null }));
    return announced;
  }
}
