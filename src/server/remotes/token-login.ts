/**
 * How a remote presents its `token` option.
 *
 * nats-server logs the user name of a refused login, so the token goes only into `auth_token`. Some
 * hubs expect it in `user`, where a token in a URL also goes: they have a user without a password,
 * or a callout that reads that field. Refused attempts therefore alternate between the two forms.
 */
import type { LeafRemoteOptions } from "../../config/index.ts";
import type { Credentials, Link, Millis } from "../../core/index.ts";
import { atLeast } from "../../core/links/leaf/versions.ts";

/** From this version on, nats-server logs the `nkey` of a refused login in place of its user name. */
const LOGS_NKEY_FIRST = "2.15.0";
const PLACEHOLDER = "[REDACTED]";
/** An older hub refuses a login only after the link is up, so only a lasting link proves a form. */
const PROOF_TIME: Millis = 10_000;

export class TokenLogin {
  /** `proven`: the hub has accepted the token without a user name, so none is ever sent. */
  #form: "untried" | "alone" | "asUser" | "proven" = "untried";
  /** The links for which both forms are possible, and whether each has sent the user name. */
  readonly #sentUser = new WeakMap<Link, boolean>();

  /** The credentials for a link's CONNECT. `given` has a token in both fields. */
  present(
    given: Partial<Credentials>,
    remote: LeafRemoteOptions,
    link: Link | null,
  ): Partial<Credentials> {
    const isFixed = remote.urls.some((url) => url.hasTokenOption === true);
    if (!isFixed && remote.secrets?.token === undefined) return given;
    // Frond never shows a user name that equals the token.
    if (link?.leaf?.peerKind === "frond") return given;
    const canHide = atLeast(link?.leaf?.peerVersion ?? "", LOGS_NKEY_FIRST);
    // An older hub binds a leaf without a user name to its global account, even if it has users.
    const alone = { ...given, user: canHide ? "" : PLACEHOLDER };
    // A fixed token may be a user's name, but the result of a function must stay out of every log.
    if (link === null || (!canHide && !isFixed)) return alone;
    this.#sentUser.set(link, this.#form === "asUser");
    if (this.#form !== "asUser") return alone;
    return canHide ? { nkey: PLACEHOLDER, ...given } : given;
  }

  /** Returns true if the other form should be tried at once, which happens at most once. */
  linkClosed(link: Link, upTime: Millis): boolean {
    const [sentUser, before] = [this.#sentUser.get(link), this.#form];
    if (sentUser === undefined || before === "proven") return false;
    if (upTime > PROOF_TIME) this.#form = sentUser ? "asUser" : "proven";
    else if (/authorization violation/i.test(link.leaf?.lastError ?? ""))
      this.#form = sentUser ? "alone" : "asUser";
    return before === "untried" && this.#form === "asUser";
  }
}
