/**
 * Checks the exports and imports of all accounts: authorization, cycles and transforms. The errors
 * and their order are nats-server's, and are all reported at the `accounts` key.
 */
import {
  textsCollide,
  hasWildcard,
  isTextSubset,
  isValidLiteral,
  isValidSubject,
  type ExportDefinition,
  type ServiceImportSpec,
  type StreamImportDefinition,
} from "../../core/index.ts";
import type { AccountOptions, Options } from "../options.ts";
import { GLOBAL_ACCOUNT } from "../tables/authorization.ts";
import { numbered, patternOf, transformFault } from "./transform.ts";
import { quote } from "../language/value.ts";

const MAX_DEPTH = 1024;

/** An import that passed the checks. Later imports must not form a cycle with it. */
export interface Accepted {
  readonly account: string;
  /** The subject in the exporting account. `local` is the one in the importing account. */
  readonly remote: string;
  readonly local: string;
}

interface World {
  readonly accounts: ReadonlyMap<string, AccountOptions>;
  readonly streams: Map<string, Accepted[]>;
  readonly services: Map<string, Accepted[]>;
}

/** Returns all errors in the accounts' exports and imports. */
export function accountFaults(
  options: Pick<Options, "accounts" | "noSystemAccount" | "mappings">,
): readonly string[] {
  const list = options.accounts ?? [];
  const accounts = new Map(list.map((account) => [account.name, account]));
  const world: World = { accounts, streams: new Map(), services: new Map() };
  const faults: string[] = [];
  const each = (check: (account: AccountOptions) => readonly (string | null)[]): void => {
    for (const account of list) {
      for (const fault of check(account)) if (fault !== null) faults.push(fault);
    }
  };
  // As in nats-server, exports can name `$G` only if top-level mappings have created it.
  const known = (name: string): boolean =>
    accounts.has(name) || (name === GLOBAL_ACCOUNT && options.mappings.length > 0);
  each((account) => account.exports.flatMap((item) => exportFaults(item, known)));
  each((account) =>
    account.exports.map((item) => latencyFault(account, item, options.noSystemAccount)),
  );
  each((account) =>
    account.imports.map((item) =>
      item.kind === "stream" ? streamImportFault(account, item, world) : null,
    ),
  );
  each((account) =>
    account.imports.map((item) =>
      item.kind === "service" ? serviceImportFault(account, item, world) : null,
    ),
  );
  return faults;
}

function exportFaults(
  item: ExportDefinition,
  known: (name: string) => boolean,
): readonly (string | null)[] {
  const faults: string[] = [];
  for (const name of item.accounts ?? []) {
    if (!known(name)) faults.push(`${quote(name)} account not defined for ${item.kind} export`);
  }
  const position = item.accountTokenPosition;
  if (position > 0 && item.subject.split(".")[position - 1] !== "*") {
    faults.push(
      `Error adding ${item.kind} export ${quote(item.subject)}: sublist: invalid subject`,
    );
  }
  return faults;
}

function latencyFault(
  account: AccountOptions,
  item: ExportDefinition,
  noSystemAccount: boolean,
): string | null {
  if (item.kind === "stream" || item.latency === null) return null;
  const { subject } = item.latency;
  const prefix = `Error adding service latency sampling for ${quote(item.subject)}`;
  if (noSystemAccount) return `${prefix}: system account not setup`;
  const exported = account.exports.some(
    (other) => other.kind === "service" && isTextSubset(subject, other.subject),
  );
  let fault: string | null = null;
  if (!isValidLiteral(subject) || exported) fault = "invalid publish subject";
  else if (item.responseType !== "singleton") fault = "bad service response type";
  return fault && `${prefix} on subject ${quote(subject)}: ${fault}`;
}

function streamImportFault(
  importer: AccountOptions,
  item: StreamImportDefinition,
  world: World,
): string | null {
  const exporter = world.accounts.get(item.account);
  if (exporter === undefined) {
    return `${quote(item.account)} account not defined for stream import`;
  }
  const from = item.subject;
  const fault = (text: string): string => `Error adding stream import ${quote(from)}: ${text}`;
  if (!mayImport(exporter, importer.name, "stream", from)) {
    return fault("stream import not authorized");
  }
  if (item.prefix !== "" && hasWildcard(item.prefix)) {
    return fault("stream import prefix can not contain wildcard tokens");
  }
  let to = item.to === "" ? from : item.to;
  if (item.prefix !== "") to = `${item.prefix.replace(/\.?$/, ".")}${from}`;
  for (const subject of [to, from]) {
    const cycle = streamCycle(world, exporter.name, subject, new Set([importer.name]));
    if (cycle !== null) return fault(cycle);
  }
  if (hasWildcard(from) && to !== from) {
    const problem = transformFault(from, numbered(to), true);
    if (problem !== null) {
      const what = `from ${quote(from)} to ${quote(to)}: ${problem}`;
      return fault(`failed to create mapping transform for stream import subject ${what}`);
    }
    to = patternOf(to);
  }
  const accepted = acceptedBy(world.streams, importer.name);
  if (accepted.some((other) => other.account === exporter.name && other.remote === from)) {
    return fault("stream import already exists");
  }
  accepted.push({ account: exporter.name, remote: from, local: to });
  return null;
}

function serviceImportFault(
  importer: AccountOptions,
  item: ServiceImportSpec,
  world: World,
): string | null {
  const exporter = world.accounts.get(item.account);
  if (exporter === undefined) {
    return `${quote(item.account)} account not defined for service import`;
  }
  const { subject, to: local } = item;
  const fault = (text: string): string => `Error adding service import ${quote(subject)}: ${text}`;
  if (!isValidSubject(local) || !isValidSubject(subject)) return fault("invalid subject");
  if (!mayImport(exporter, importer.name, "service", subject)) {
    return fault("service import not authorized");
  }
  const pattern = hasWildcard(subject) ? patternOf(local) : local;
  const importsOf = (name: string): readonly Accepted[] => acceptedBy(world.services, name);
  const cycle = serviceCycle(importsOf, exporter.name, pattern, new Set([importer.name]));
  if (cycle !== null) return fault(cycle);
  if (hasWildcard(subject) && subject !== local) {
    const problem = transformFault(patternOf(subject), numbered(local), true);
    if (problem !== null) {
      const what = `from ${quote(local)} to ${quote(patternOf(subject))}: ${problem}`;
      return fault(`failed to create mapping transform for service import subject ${what}`);
    }
  }
  // Check for duplicates again, because account hashes have been expanded since parsing.
  const same = importer.imports.find(
    (other) => other.kind === "service" && other.to === local && other.account === item.account,
  );
  if (same !== undefined && same !== item) {
    const previous = `account ${quote(same.account)}, subject ${quote(same.subject)}`;
    return fault(
      `duplicate service import subject ${quote(local)}, previously used in import for ${previous}`,
    );
  }
  acceptedBy(world.services, importer.name).push({
    account: exporter.name,
    remote: subject,
    local: pattern,
  });
  return null;
}

function acceptedBy(map: Map<string, Accepted[]>, account: string): Accepted[] {
  const list = map.get(account) ?? [];
  map.set(account, list);
  return list;
}

/**
 * Whether the importer is authorized. An export of exactly this subject decides, or else the first
 * that covers it. If a subject is exported several times, the restricted exports override a public
 * one, and their account lists add up.
 */
function mayImport(
  exporter: AccountOptions,
  importer: string,
  kind: "stream" | "service",
  subject: string,
): boolean {
  if (!isValidSubject(subject)) return false;
  const offers = exporter.exports.filter((item) => item.kind === kind);
  const exact = offers.find((item) => item.subject === subject);
  const offer = exact ?? offers.find((item) => isTextSubset(subject, item.subject));
  if (offer === undefined) return false;
  const same = offers.filter((item) => item.subject === offer.subject);
  const position = same.findLast(isRestricted)?.accountTokenPosition ?? 0;
  if (position > 0) {
    const tokens = exact === undefined ? subject.split(".") : [];
    return tokens[position - 1] === importer;
  }
  const lists = same.flatMap(({ accounts }) => (accounts === null ? [] : [accounts]));
  if (lists.some((accounts) => accounts.length === 0)) return false;
  return lists.length === 0 || lists.some((accounts) => accounts.includes(importer));
}

const isRestricted = ({ accounts, accountTokenPosition }: ExportDefinition): boolean =>
  accounts !== null || accountTokenPosition > 0;

const CYCLE = "import forms a cycle";
const TOO_DEEP = "search cycle depth exhausted";

function streamCycle(
  world: World,
  account: string,
  subject: string,
  visited: Set<string>,
): string | null {
  if (visited.size >= MAX_DEPTH) return TOO_DEEP;
  const exported = world.accounts
    .get(account)
    ?.exports.some((item) => item.kind === "stream" && isTextSubset(subject, item.subject));
  if (exported !== true) return null;
  for (const item of world.streams.get(account) ?? []) {
    if (!textsCollide(subject, item.local)) continue;
    if (visited.has(item.account)) return CYCLE;
    visited.add(account);
    const narrowed = isTextSubset(item.local, subject) ? item.local : subject;
    const found = streamCycle(world, item.account, narrowed, visited);
    if (found !== null) return found;
  }
  return null;
}

/** Looks for a cycle of service imports back to a `visited` account. Returns an error or null. */
export function serviceCycle(
  importsOf: (account: string) => readonly Accepted[],
  account: string,
  subject: string,
  visited: Set<string>,
): string | null {
  if (visited.size >= MAX_DEPTH) return TOO_DEEP;
  for (const item of importsOf(account)) {
    if (!textsCollide(subject, item.remote)) continue;
    if (visited.has(item.account)) return CYCLE;
    visited.add(account);
    const narrowed = isTextSubset(item.local, subject) ? item.local : subject;
    const found = serviceCycle(importsOf, item.account, narrowed, visited);
    if (found !== null) return found;
  }
  return null;
}
