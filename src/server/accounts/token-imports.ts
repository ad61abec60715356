/**
 * Which imports of an account by token hold: the exporter must be known, export the subject, and (where an
 * export is private) have signed an activation that still counts. None holds twice, and no service that leads back to its importer.
 */
import {
  activatedUntil,
  type AccountClaimsView,
  type Crypto,
  type LoadedAccount,
} from "../../auth/index.ts";
import { type Accepted, patternOf, serviceCycle } from "../../config/index.ts";
import { hasWildcard, isTextSubset, type Millis } from "../../core/index.ts";

type ImportView = AccountClaimsView["imports"][number];

/** So many imports of others are looked at for one token. A circle that is not found meets the core's bound. */
const MAX_LOOKS = 20_000;

export interface HeldImports {
  readonly imports: readonly ImportView[];
  /** The services among them, and among `passed`. */
  readonly services: readonly Accepted[];
  /** Those of the token that held at some time, also if their export is gone for now. */
  readonly passed: ReadonlySet<string>;
  /** For the log: the first that does not hold though its exporter allows it. */
  readonly fault: string | null;
  /** When the first activation among them ends; null = never. */
  readonly until: Millis | null;
}

/** `inForce`: what held of an account when it was last applied. */
export function heldImports(
  view: AccountClaimsView,
  exporter: (key: string) => LoadedAccount | null,
  crypto: Crypto,
  inForce: (key: string) => HeldImports | undefined,
): HeldImports {
  const imports: ImportView[] = [];
  const services: Accepted[] = [];
  const taken = new Set<string>();
  const before = inForce(view.name)?.passed;
  const passed = new Set(view.imports.map(wayOf).filter((way) => before?.has(way) === true));
  let looks = 0;
  let first: string | null = null;
  const servicesOf = (key: string): readonly Accepted[] => {
    const known = key === view.name ? services : (inForce(key)?.services ?? []);
    return (looks += known.length) > MAX_LOOKS ? [] : known;
  };
  let until: Millis | null = null;
  for (const entry of view.imports) {
    const { account, kind, subject, to } = entry;
    const from = exporter(account);
    const ends = from && heldUntil(view, entry, from, crypto);
    const local = hasWildcard(subject) ? patternOf(to) : to;
    const service = kind === "service" ? [{ account, remote: subject, local }] : [];
    if (ends === null) {
      // It may come back unchecked, so nobody may close a circle with it meanwhile.
      if (passed.has(wayOf(entry))) services.push(...service);
      continue;
    }
    const key = keyOf(entry);
    let fault = taken.has(key) ? `${kind} import already exists` : entry.fault;
    // As in nats-server, the import that closes a circle is refused: not one that held before.
    if (kind === "service" && !passed.has(wayOf(entry)))
      fault ??= serviceCycle(servicesOf, account, local, new Set([view.name]));
    if (fault !== null) {
      first ??= `Error adding ${kind} import "${subject}" from account ${account} to account ${view.name}: ${fault}`;
      continue;
    }
    taken.add(key);
    passed.add(wayOf(entry));
    imports.push(entry);
    services.push(...service);
    if (ends !== "always") until = Math.min(until ?? Infinity, ends);
  }
  return { imports, services, passed, until, fault: first };
}

const wayOf = ({ kind, account, subject, to }: ImportView): string =>
  `${kind} ${account} ${subject} ${to}`;

/** What may be imported only once. */
const keyOf = ({ kind, account, subject, to }: ImportView): string =>
  `${kind} ${account} ${kind === "service" ? to : subject}`;

function heldUntil(
  view: AccountClaimsView,
  { kind, claim, subject }: ImportView,
  from: LoadedAccount,
  crypto: Crypto,
): Millis | "always" | null {
  // Of several exports that hold the subject, the one named by it counts, as in nats-server's exact look-up.
  const candidates = from.view.exports.filter(
    (each) => each.kind === kind && isTextSubset(subject, each.subject),
  );
  const named = candidates.find((each) => each.subject === subject) ?? candidates[0];
  if (named === undefined) return null;
  // Hashes can make two exports of one subject: a public one opens nothing then.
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
  };
  return activatedUntil(crypto, parties, crypto.now());
}
