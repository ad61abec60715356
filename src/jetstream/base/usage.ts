/** Counts what streams use, for the server or for one account. */

export class StorageUsage {
  used = 0;
  /** The members of open atomic batches. Counted only for accounts. */
  staged = 0;
  /** The sum of `max_bytes` over the streams that have one. */
  reserved = 0;
}

export class Totals {
  readonly usage = { memory: new StorageUsage(), file: new StorageUsage() };
  readonly apiStats = { total: 0, errors: 0 };
  readonly openBatches = { atomic: 0, fast: 0 };
}
