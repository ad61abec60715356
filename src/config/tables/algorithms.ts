/** `allowed_algorithms` and `max_connect_line`, whose default depends on the algorithms in use. */
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { quote } from "../language/value.ts";
import type { Options } from "../options.ts";
import { keyList } from "./resolver.ts";
import type { Kind } from "./rows.ts";
import { size } from "./value-readers.ts";

const ALGORITHMS = /^(?:ML-DSA-(?:44|65|87)|ed25519(?:-nkey)?)$/;
const USUAL_CONTROL_LINE = 4096;
const LONG_CONNECT_LINE = 65_536;

/** The Ed25519 names may have any case, and are stored in lower case. */
export const algorithms: Kind<readonly string[]> = {
  label: "list of text",
  read(node, reading, key) {
    const given = keyList("allowed_algorithms").read(node, reading, key);
    if (given === undefined) return undefined;
    // A program's empty list is the default, which it may have read from another server's options.
    if (given.length === 0 && node.path !== null) return given;
    if (given.length === 0) return reading.error(node, "allowed_algorithms cannot be empty");
    const names = given.map((name) => (/^ed25519/i.test(name) ? name.toLowerCase() : name));
    const unknown = given.find((_, i) => !ALGORITHMS.test(names[i] ?? ""));
    if (unknown === undefined) return [...new Set(names)];
    return reading.error(node, `unsupported algorithm ${quote(unknown)} in allowed_algorithms`);
  },
};

export const connectLine: Kind<number> = {
  ...size,
  read(node, reading, key) {
    const value = size.read(node, reading, key);
    if (value === undefined || (value >= 0 && value < 2 ** 31)) return value;
    return reading.error(node, `${key} value ${value < 0 ? "cannot be negative" : "is too big"}`);
  },
};

/** The ML-DSA keys and seeds that the options name outside of JWTs. */
export function mlDsaKeysOf(options: Options): readonly string[] {
  const { authorization, accounts, leafnodes, proxies, trustedKeys } = options;
  return [
    ...[authorization, ...(accounts ?? [])].flatMap((block) => block?.nkeys ?? []),
    ...leafnodes.remotes,
    leafnodes.authorization,
  ]
    .map((login) => login?.nkey ?? "")
    .concat(trustedKeys, proxies?.trusted ?? [], authorization?.authCallout?.issuer ?? "")
    .filter((key) => algorithmOfNkey(key) !== "ed25519");
}

/** The limit in force. It is raised where a CONNECT may carry a JWT or an ML-DSA signature, as for a hook. */
export function maxConnectLineOf(options: Options, hasHook = false): number {
  const { maxConnectLine, maxControlLine, allowedAlgorithms } = options;
  if (maxConnectLine > 0) return maxConnectLine;
  const isLong =
    hasHook ||
    options.operator.length + options.trustedKeys.length > 0 ||
    Boolean(options.authorization?.authCallout) ||
    allowedAlgorithms.some((name) => name.startsWith("ML-DSA")) ||
    mlDsaKeysOf(options).length > 0;
  const isRaised = isLong && maxControlLine >= USUAL_CONTROL_LINE;
  return isRaised ? Math.max(LONG_CONNECT_LINE, maxControlLine) : maxControlLine;
}
