/**
 * Implements `ConfigHost` on Node: files, environment variables, hashes and certificates. Relative
 * paths start at the working directory.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import nodePath from "node:path";
import { messageOf } from "../core/index.ts";
import {
  type Decoded,
  type OperatorClaims,
  decodeAs,
  NEEDS_ML_DSA,
  VERIFIED_LATER,
  readAccount,
  readOperator,
} from "../auth/index.ts";
import { type ConfigHost, textOfBytes, type TlsOptions } from "../config/index.ts";
import { buildClientTls, buildServerTls, unreadableFiles } from "../transports/node/index.ts";
import { NodeCrypto } from "./crypto/crypto.ts";
import { fileErrorText } from "./os-error.ts";
import { predictMakeFolders } from "./files/durable-folders.ts";
import { isError } from "../core/bytes/error-text.ts";

const CRYPTO = new NodeCrypto();

/** Joins `include` paths with the platform's separators, as Go's `filepath` does. */
export function includePaths(platform: typeof nodePath): Pick<ConfigHost, "join" | "dirname"> {
  return { join: (a, b) => platform.join(a, b), dirname: (file) => platform.dirname(file) };
}

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell's `>` writes. It drops
 * the mark, and leaves malformed UTF-8 for `hasBrokenBytes` to find.
 */
export function textOfFile(bytes: Buffer): string {
  const mark = bytes.length % 2 === 0 ? bytes.toString("hex", 0, 2) : "";
  if (mark === "fffe") return bytes.toString("utf16le", 2);
  if (mark === "feff") return Buffer.from(bytes).swap16().toString("utf16le", 2);
  return textOfBytes(bytes).replace(/^\uFEFF/, "");
}

const HOST: ConfigHost = {
  readFile(path) {
    try {
      return textOfFile(readFileSync(path));
    } catch (error) {
      const operation = isError(error) && "syscall" in error ? error.syscall : "open";
      throw new Error(fileErrorText(String(operation), path, error), { cause: error });
    }
  },
  env: (name) => process.env[name],
  ...includePaths(nodePath),
  sha256: (text) => createHash("sha256").update(text).digest("hex"),
  checkTls: tlsFaults,
  exists: existsSync,
  makeDirectory: predictMakeFolders,
  checkOperatorJwt(jwt) {
    const operator = decodeOperator(jwt);
    return operator.ok ? null : operator.error;
  },
  checkAccountJwt(jwt) {
    // The operator's key is not known here. The error about the operator names a missing algorithm.
    const account = decodeAs(CRYPTO, jwt, readAccount, VERIFIED_LATER);
    return account.ok || account.error === NEEDS_ML_DSA;
  },
};

/** Returns a shared instance, because the host has no state. */
export function nodeHost(): ConfigHost {
  return HOST;
}

/** Decodes and verifies an operator JWT. */
export function decodeOperator(jwt: string): Decoded<OperatorClaims> {
  return decodeAs(CRYPTO, jwt, readOperator);
}

/** Returns the errors from loading the TLS files, as a client if no certificate is configured. */
function tlsFaults(tls: TlsOptions, isSound: boolean): readonly string[] {
  const unreadable = unreadableFiles(tls);
  if (unreadable.length > 0 || !isSound) return unreadable;
  try {
    if (tls.certFile === null && tls.certs.length === 0) buildClientTls(tls);
    else buildServerTls(tls);
    return [];
  } catch (error) {
    return [messageOf(error)];
  }
}
