/**
 * The platform services that loading a configuration needs: files, environment and hashing. The
 * optional members need cryptography or directories; without them, those checks are skipped.
 */
import type { TlsOptions } from "./options.ts";

export interface ConfigHost {
  /** Reads a file, or throws a printable error such as `open x: no such file or directory`. */
  readFile(path: string): string;
  env(name: string): string | undefined;
  /** Joins path elements and cleans the result; `b` stays below `a` even when it is absolute. */
  join(a: string, b: string): string;
  dirname(path: string): string;
  /** Lower-case hex SHA-256 of the UTF-8 text. */
  sha256(text: string): string;

  /** Checks the files of a TLS block. If the block is not `isSound`, only checks readability. */
  checkTls?(tls: TlsOptions, isSound: boolean): readonly string[];
  /** Validates an operator JWT. Returns an error text or null. */
  checkOperatorJwt?(jwt: string): string | null;
  /** Whether an account JWT decodes. */
  checkAccountJwt?(jwt: string): boolean;
  /** Whether a file or directory exists. */
  exists?(path: string): boolean;
  /** Why a directory and its parents cannot be made, or null. It need not make them, because a start does. */
  makeDirectory?(path: string): string | null;
}
