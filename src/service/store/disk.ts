/**
 * What the store asks of a disk. Node's is in `node-disk.ts`; tests have one in memory that crashes at every
 * step. Each call may reject; the message goes into the log.
 */
export interface ServiceDisk {
  readIndex(): Promise<Uint8Array | null>;
  /** The new index or the old one, also after a crash; on the disk when this resolves. */
  writeIndex(parts: AsyncIterable<Uint8Array>): Promise<void>;
  journalLength(): Promise<number>;
  /** What follows this byte. */
  readJournal(from: number): Promise<Uint8Array>;
  truncateJournal(length: number): Promise<void>;
  /** Resolves when the bytes are on the disk. */
  appendJournal(bytes: Uint8Array): Promise<void>;
  /** Accounts that have a file. */
  listAccounts(): Promise<readonly string[]>;
  readAccount(account: string): Promise<string | null>;
  /** Readers find the old text or the new one. It may be lost in a crash until `syncAccounts`. */
  writeAccount(account: string, jwt: string): Promise<void>;
  /** Renames the file to `<account>.jwt.deleted`. */
  setAsideAccount(account: string): Promise<void>;
  syncAccounts(accounts: readonly string[]): Promise<void>;
  close(): Promise<void>;
}
