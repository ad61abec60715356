/**
 * Decides which imports of a JWT account are valid. The exporter must be loaded and export the
 * subject. A private export also needs an unexpired activation. Duplicate imports and service
 * imports that form a cycle are invalid.
 */
import {
  activatedUntil,
  type AccountClaimsView,
  type Crypto,
  type LoadedAccount,
} from "../../auth/index.ts";
import { type Accepted, patternOf, serviceCycle } from "../../config/index.ts";
import { hasWildcard, isTextSubset, itemsNear, type Millis } from "../../core/index.ts";
import { isSystemOffer } from "./accounts.ts";

type ImportView = AccountClaimsView["imports"][number];

/**
 * The most imports of other accounts that the cycle check visits for one JWT. A cycle that it
 * misses is stopped by the core's own limit.
 */
const MAX_CYCLE_CHECKS = 20_000;

export interface ValidImports {
  readonly imports: readonly ImportView[];
  /** The service imports among `imports` and `passed`, for the cycle check. */
  readonly services: readonly Accepted[];
  /** The imports of the JWT that were valid at some time, even if their export is gone now. */
  readonly passed: ReadonlySet<string>;
  /** The log text for the first import that is invalid although its exporter allows it. */
  readonly fault: string | null;
  /** When the first activation of these imports expires; null if none does. */
  readonly until: Millis | null;
}

/** `inForce` returns the result for an account from the last time it was applied. */
export function validImports(
  view: AccountClaimsView,
  exporter: (key: string) => LoadedAccount | null,
  crypto: Crypto,
  inForce: (key: string) => ValidImports | undefined,
  systemAccount: string,
): ValidImports {
  const imports: ImportView[] = [];
  const services: Accepted[] = [];
  const taken = new Set<string>();
  const before = inForce(view.name)?.passed;
  const passed = new Set(view.imports.map(importId).filter((way) => before?.has(way) === true));
  let visited = 0;
  let first: string | null = null;
  const servicesOf = (key: string): readonly Accepted[] => {
    const known = key === view.name ? services : (inForce(key)?.services ?? []);
    return (visited += known.length) > MAX_CYCLE_CHECKS ? [] : known;
  };
  let until: Millis | null = null;
  for (const entry of view.imports) {
    const { account, kind, subject, to } = entry;
    const from = exporter(account);
    const ends = from && validUntil(view, entry, from, crypto, account === systemAccount);
    const local = hasWildcard(subject) ? patternOf(to) : to;
    const service = kind === "service" ? [{ account, remote: subject, local }] : [];
    if (ends === null) {
      // This import may return without a new check, so it must still count in cycle checks.
      if (passed.has(importId(entry))) services.push(...service);
      continue;
    }
    const key = keyOf(entry);
    let fault = taken.has(key) ? `${kind} import already exists` : entry.fault;
    // As in nats-server, reject the new import that closes a cycle, never an earlier one.
    if (kind === "service" && !passed.has(importId(entry)))
      fault ??= serviceCycle(servicesOf, account, local, new Set([view.name]));
    if (fault !== null) {
      first ??= `Error adding ${kind} import "${subject}" from account ${account} to account ${view.name}: ${fault}`;
      continue;
    }
    taken.add(key);
    passed.add(importId(entry));
    imports.push(entry);
    services.push(...service);
    if (ends !== "always") until = Math.min(until ?? Infinity, ends);
  }
  return { imports, services, passed, until, fault: first };
}

const importId = ({ kind, account, subject, to }: ImportView): string =>
  `${kind} ${account} ${subject} ${to}`;

/** Two imports with the same key are duplicates. */
const keyOf = ({ kind, account, subject, to }: ImportView): string =>
  `${kind} ${account} ${kind === "service" ? to : subject}`;

function validUntil(
  view: AccountClaimsView,
  { kind, claim, subject }: ImportView,
  from: LoadedAccount,
  crypto: Crypto,
  isFromSystem: boolean,
): Millis | "always" | null {
  // If several exports cover the subject, an exact match wins, as in nats-server.
  const candidates = itemsNear(from.view.exports, subject).filter(
    (each) => each.kind === kind && isTextSubset(subject, each.subject),
  );
  const named = candidates.find((each) => each.subject === subject) ?? candidates[0];
  // The system account's own exports come before the built-in ones, so its JWT can restrict them.
  if (named === undefined)
    return isFromSystem && kind === "service" && isSystemOffer(subject, view.name)
      ? "always"
      : null;
  // Hashed subjects can give two exports the same subject. The private one then wins.
  const exported =
    candidates.find(
      (each) =>
        each.subject === named.subject && (each.accounts !== null || each.accountTokenPosition > 0),
    ) ?? named;
  const { accountTokenPosition } = exported;
  if (accountTokenPosition > 0) {
    return subject.split(".")[accountTokenPosition - 1] === view.name ? "always" : null;
  }
  if (exported.accounts === null) return "always";
  const parties = {
    importer: view.name,
    claim: { ...claim, subject, to: "" },
    exporter: from.claims,
    exported: exported.claim,
    signers: from.signers,
  };
  return activatedUntil(crypto, parties, crypto.now());
}
