/**
 * The disk operations that the store needs. `node-disk.ts` implements them, and tests have a memory
 * version that can crash at every step. The message of a rejection is logged.
 */
export interface ServiceDisk {
  readIndex(): Promise<Uint8Array | null>;
  /** Replaces the index atomically, and resolves when it is on the disk. */
  writeIndex(parts: AsyncIterable<Uint8Array>): Promise<void>;
  journalLength(): Promise<number>;
  /** Reads the journal from this offset to its end. */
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
