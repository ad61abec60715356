/**
 * How a remote presents its token. `token_as_user` fixes the form, and `TokenLogin` guesses it otherwise.
 *
 * nats-server logs the user name of a refused login, so the token first goes only into `auth_token`.
 * Some hubs expect it in `user`: they have a user without a password, or a callout that reads that
 * field. Their refusal looks like that of a wrong token, so each refusal leads to the next form.
 */
import type { LeafRemoteOptions } from "../../config/index.ts";
import type { Credentials, Link, Millis } from "../../core/index.ts";
import { atLeast } from "../../core/links/leaf/versions.ts";

/** Older hubs have no callout, and can read a leaf node's token only as a user name. */
const READS_TOKEN = "2.10.0";
/** From this version on, nats-server logs the `nkey` of a refused login in place of its user name. */
const LOGS_NKEY_FIRST = "2.15.0";
export const PLACEHOLDER = "[REDACTED]";
/** A hub with nkey users refuses the placeholder, so a token that was refused for this long omits it. */
const UNMASK_TIME: Millis = 60_000;
/** A sign-in token in this format is no name from the hub's config file. */
const JWT = /^eyJ[\w-]+\.[\w-]*\./;

/** `masked` and `plain` also send the token as the user name. `masked` hides it where that is possible. */
type Form = "alone" | "masked" | "plain";

export const TOKEN_ADVICE =
  "the hub refused the token, so it may also be tried as the user name. Set the remote's tokenAsUser to true if the hub reads it there, or else to false";

/** The credentials in the form that `token_as_user` names. `given` has a token in both fields. */
export function withTokenForm(
  given: Partial<Credentials>,
  asUser: boolean,
  link: Link | null,
): Partial<Credentials> {
  if (asUser || given.authToken === undefined) return given;
  // An older hub binds a leaf without a user name to its global account, even if it has users.
  const isCurrent = atLeast(link?.leaf?.peerVersion ?? "", LOGS_NKEY_FIRST);
  return { ...given, user: isCurrent ? "" : PLACEHOLDER };
}

export class TokenLogin {
  /** A hub has refused one of the guessed forms. */
  wasRefused = false;
  #form: Form = "alone";
  readonly #accepted = new Set<Form>();
  readonly #sent = new WeakMap<Link, Form>();
  #token = "";
  #isFixed = false;
  /** Set once a login has worked without a loggable name. Later refusals then have another cause. */
  #staysHidden = false;
  /** Since when the current token has been refused. */
  #refusedSince: Millis | null = null;

  /** The credentials for a link's CONNECT. `given` has a token in both fields. */
  present(
    given: Partial<Credentials>,
    remote: LeafRemoteOptions,
    link: Link | null,
  ): Partial<Credentials> {
    this.#isFixed = remote.urls.some((url) => url.hasTokenOption === true);
    if (!link?.leaf || (!this.#isFixed && remote.secrets?.token === undefined)) return given;
    const { peerKind, peerVersion } = link.leaf;
    // Frond never shows a user name that equals the token.
    if (peerKind === "frond" || !atLeast(peerVersion, READS_TOKEN)) return given;
    const canMask = atLeast(peerVersion, LOGS_NKEY_FIRST);
    const token = given.authToken ?? "";
    if (token !== this.#token) {
      this.#token = token;
      this.#refusedSince = null;
      this.#accepted.delete("plain");
      if (this.#form === "plain") this.#form = "masked";
    }
    const form = !canMask && !this.#isFixed && this.#accepted.has("alone") ? "alone" : this.#form;
    this.#sent.set(link, form);
    if (form === "alone") return withTokenForm(given, false, link);
    return form === "masked" && canMask ? { nkey: PLACEHOLDER, ...given } : given;
  }

  linkUp(link: Link): void {
    const form = this.#sent.get(link);
    if (form !== undefined) this.#accepted.add(form);
    const wasMasked = form === "masked" && atLeast(link.leaf?.peerVersion ?? "", LOGS_NKEY_FIRST);
    // A fixed name must still log in if the hub gains nkey users later.
    this.#staysHidden ||= form === "alone" || (wasMasked && !this.#isFixed);
    this.#sent.delete(link);
    this.#refusedSince = null;
  }

  /** Returns true if the next form should be tried at once, which happens at most once. */
  linkClosed(link: Link, now: Millis): boolean {
    const form = this.#sent.get(link);
    if (!form || !/authorization violation/i.test(link.leaf?.lastError ?? "")) return false;
    const isFirst = !this.wasRefused && this.#accepted.size === 0;
    this.wasRefused = true;
    this.#refusedSince ??= now;
    const mayBeName = !this.#staysHidden && !JWT.test(this.#token);
    if (form === "alone") this.#form = "masked";
    else if (form === "masked" && mayBeName && now - this.#refusedSince >= UNMASK_TIME)
      this.#form = "plain";
    else if (!this.#accepted.has(form)) this.#form = "alone";
    return isFirst;
  }
}
