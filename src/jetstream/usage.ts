/** Counts the bytes that streams use and reserve, for the server or for one account. */

export class Usage {
  used = 0;
  /** The members of open atomic batches. Counted only for accounts. */
  staged = 0;
  /** The sum of `max_bytes` over the streams that have one. */
  reserved = 0;
}

export class UsageByKind {
  readonly memory = new Usage();
  readonly file = new Usage();
}

export interface ApiStats {
  total: number;
  errors: number;
}
