/**
 * Keeps results and statuses below a `max_payload` that the hub does not announce, and for which it
 * closes the link. Unlike a spool's messages, they cannot wait for a higher limit, so they are shortened.
 */
import { json, type Millis, utf8Bytes } from "../../core/index.ts";
import { STATUS } from "../contract/status.ts";

/** Another sender is the likelier cause than a message up to this size, unless it happens again. */
const SMALL_BYTES = 4096;
/** A message that must be cut anyway is cut to this part of the refused size, so that few links close. */
const CUT_PART = 1 / 4;
/** In the order in which a status gives them up. */
const OPTIONAL = [
  "history",
  "problem",
  "last_error_age",
  "last_error",
  "unclean_stops",
  "problems",
  "commands",
  "backlog",
  "uptime",
  "hub_url",
  "config_hash",
  "jwt_expires",
  "cert_expires",
  "frond",
] as const;

/** What a remote has learned about the limit. Its spool uses the same object. */
interface RemoteLimit {
  readonly fits: number;
  readonly refused: number;
  unconfirmed: number;
  passed(size: number): void;
  exceeded(now: Millis, mayBeOther: boolean): void;
  beginRetest(now: Millis): boolean;
}

export interface SizeLimitHost {
  now(): Millis;
  payloadLimit(): RemoteLimit;
}

export class SizeLimit {
  readonly #host: SizeLimitHost;
  /** The links in a row that a payload has closed while a result or status was unconfirmed. */
  #closedLinks = 0;
  /** The smallest refused size that is more than a suspicion. */
  #proven = SMALL_BYTES;

  constructor(host: SizeLimitHost) {
    this.#host = host;
  }

  /** The size to which a result must be cut. Now and then it tries whether the limit has been raised. */
  forResult(size: number): number {
    const limit = this.#host.payloadLimit();
    if (size <= this.#likely || (size >= limit.refused && limit.beginRetest(this.#host.now())))
      return size;
    return Math.max(limit.fits, CUT_PART * limit.refused);
  }

  /** Returns the text to send. */
  forStatus(text: string, headerSize: number): string {
    const fits = (one: string): boolean => headerSize + utf8Bytes(one).length <= this.#likely;
    const read = fits(text) ? null : json.readStruct(text, STATUS);
    if (read?.ok !== true) return text;
    let status: object = read.value;
    for (const member of OPTIONAL)
      if (!fits(JSON.stringify(status))) status = { ...status, [member]: undefined };
    return JSON.stringify(status);
  }

  sent(size: number): void {
    const limit = this.#host.payloadLimit();
    limit.unconfirmed = Math.max(limit.unconfirmed, size);
  }

  /** The hub has answered a message of this size. */
  passed(size: number): void {
    const limit = this.#host.payloadLimit();
    limit.passed(size);
    if (size >= limit.unconfirmed) limit.unconfirmed = 0;
  }

  linkUp(): void {
    this.#host.payloadLimit().unconfirmed = 0;
  }

  /** `error` is the hub's last. */
  linkClosed(error: string): void {
    const limit = this.#host.payloadLimit();
    const isSuspect = limit.unconfirmed > 0 && /maximum payload/i.test(error);
    this.#closedLinks = isSuspect ? this.#closedLinks + 1 : 0;
    if (this.#closedLinks > 1) this.#proven = Math.min(this.#proven, limit.unconfirmed);
    if (!isSuspect || limit.unconfirmed < this.#proven) return;
    limit.exceeded(this.#host.now(), this.#closedLinks === 1);
    this.#proven = Math.min(this.#proven, this.#closedLinks > 1 ? limit.refused : Infinity);
  }

  /** The largest size that is worth trying. Most limits are powers of two. */
  get #likely(): number {
    const { fits, refused } = this.#host.payloadLimit();
    return refused < this.#proven
      ? Infinity
      : Math.max(fits, 2 ** Math.ceil(Math.log2(refused) - 1));
  }
}
