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
  itemsNear,
  PatternIndex,
  type ExportDefinition,
  type ServiceImportSpec,
  type StreamImportDefinition,
} from "../../core/index.ts";
import type { AccountOptions, Options } from "../options.ts";
import { earlierServices } from "../tables/accounts/account-sharing.ts";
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

/** An account, indexed so that an import is compared only with the subjects near its own. */
class Party {
  readonly name: string;
  readonly #exports: readonly ExportDefinition[];
  readonly #lists = new Map<readonly string[], ReadonlySet<string>>();
  /** The accepted stream imports by their local subject. */
  readonly streams = new PatternIndex<Accepted>();
  /** The exporter and the subject of each of `streams`. */
  readonly streamKeys = new Set<string>();
  /** The accepted service imports by the exporter's subject. */
  readonly services = new PatternIndex<Accepted>();
  /** Duplicates are found again here, because account hashes have been expanded since parsing. */
  readonly earlierServices: ReadonlyMap<unknown, ServiceImportSpec>;

  constructor({ name, exports, imports }: AccountOptions) {
    this.name = name;
    this.#exports = exports;
    this.earlierServices = earlierServices(imports);
  }

  /** Whether an export lists the account. The list may name a whole fleet. */
  isListed(accounts: readonly string[], name: string): boolean {
    const listed = this.#lists.get(accounts) ?? new Set(accounts);
    this.#lists.set(accounts, listed);
    return listed.has(name);
  }

  /** The exports that cover a subject, in the order of the file. */
  offers(kind: "stream" | "service", subject: string): ExportDefinition[] {
    return itemsNear(this.#exports, subject).filter(
      (item) => item.kind === kind && isTextSubset(subject, item.subject),
    );
  }
}

type World = ReadonlyMap<string, Party>;

/** Returns all errors in the accounts' exports and imports. */
export function accountFaults(
  options: Pick<Options, "accounts" | "noSystemAccount" | "mappings">,
): readonly string[] {
  const list = options.accounts ?? [];
  const parties = list.map((account) => [account, new Party(account)] as const);
  const world: World = new Map(parties.map(([, party]) => [party.name, party]));
  const faults: string[] = [];
  const each = (
    check: (account: AccountOptions, party: Party) => readonly (string | null)[],
  ): void => {
    for (const [account, party] of parties) {
      for (const fault of check(account, party)) if (fault !== null) faults.push(fault);
    }
  };
  // As in nats-server, exports can name `$G` only if top-level mappings have created it.
  const known = (name: string): boolean =>
    world.has(name) || (name === GLOBAL_ACCOUNT && options.mappings.length > 0);
  each((account) => account.exports.flatMap((item) => exportFaults(item, known)));
  each((account, party) =>
    account.exports.map((item) => latencyFault(party, item, options.noSystemAccount)),
  );
  each((account, party) =>
    account.imports.map((item) =>
      item.kind === "stream" ? streamImportFault(party, item, world) : null,
    ),
  );
  each((account, party) =>
    account.imports.map((item) =>
      item.kind === "service" ? serviceImportFault(party, item, world) : null,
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
  account: Party,
  item: ExportDefinition,
  noSystemAccount: boolean,
): string | null {
  if (item.kind === "stream" || item.latency === null) return null;
  const { subject } = item.latency;
  const prefix = `Error adding service latency sampling for ${quote(item.subject)}`;
  if (noSystemAccount) return `${prefix}: system account not setup`;
  const exported = account.offers("service", subject).length > 0;
  let fault: string | null = null;
  if (!isValidLiteral(subject) || exported) fault = "invalid publish subject";
  else if (item.responseType !== "singleton") fault = "bad service response type";
  return fault && `${prefix} on subject ${quote(subject)}: ${fault}`;
}

function streamImportFault(
  importer: Party,
  item: StreamImportDefinition,
  world: World,
): string | null {
  const exporter = world.get(item.account);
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
  const key = JSON.stringify([exporter.name, from]);
  if (importer.streamKeys.has(key)) return fault("stream import already exists");
  importer.streamKeys.add(key);
  importer.streams.set({ account: exporter.name, remote: from, local: to }, [to]);
  return null;
}

function serviceImportFault(importer: Party, item: ServiceImportSpec, world: World): string | null {
  const exporter = world.get(item.account);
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
  const importsOf = (name: string, near: string): readonly Accepted[] =>
    world.get(name)?.services.overlapping([near]) ?? [];
  const cycle = serviceCycle(importsOf, exporter.name, pattern, new Set([importer.name]));
  if (cycle !== null) return fault(cycle);
  if (hasWildcard(subject) && subject !== local) {
    const problem = transformFault(patternOf(subject), numbered(local), true);
    if (problem !== null) {
      const what = `from ${quote(local)} to ${quote(patternOf(subject))}: ${problem}`;
      return fault(`failed to create mapping transform for service import subject ${what}`);
    }
  }
  const same = importer.earlierServices.get(item);
  if (same !== undefined) {
    const previous = `account ${quote(same.account)}, subject ${quote(same.subject)}`;
    return fault(
      `duplicate service import subject ${quote(local)}, previously used in import for ${previous}`,
    );
  }
  importer.services.set({ account: exporter.name, remote: subject, local: pattern }, [subject]);
  return null;
}

/**
 * Whether the importer is authorized. An export of exactly this subject decides, or else the first
 * that covers it. If a subject is exported several times, the restricted exports override a public
 * one, and their account lists add up.
 */
function mayImport(
  exporter: Party,
  importer: string,
  kind: "stream" | "service",
  subject: string,
): boolean {
  if (!isValidSubject(subject)) return false;
  const offers = exporter.offers(kind, subject);
  const exact = offers.find((item) => item.subject === subject);
  const offer = exact ?? offers[0];
  if (offer === undefined) return false;
  const same = offers.filter((item) => item.subject === offer.subject);
  const position = same.findLast(isRestricted)?.accountTokenPosition ?? 0;
  if (position > 0) {
    const tokens = exact === undefined ? subject.split(".") : [];
    return tokens[position - 1] === importer;
  }
  const lists = same.flatMap(({ accounts }) => (accounts === null ? [] : [accounts]));
  if (lists.some((accounts) => accounts.length === 0)) return false;
  return lists.length === 0 || lists.some((accounts) => exporter.isListed(accounts, importer));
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
  const party = world.get(account);
  if (party === undefined || party.offers("stream", subject).length === 0) return null;
  for (const item of party.streams.overlapping([subject])) {
    if (!textsCollide(subject, item.local)) continue;
    if (visited.has(item.account)) return CYCLE;
    visited.add(account);
    const narrowed = isTextSubset(item.local, subject) ? item.local : subject;
    const found = streamCycle(world, item.account, narrowed, visited);
    if (found !== null) return found;
  }
  return null;
}

/**
 * Looks for a cycle of service imports back to a `visited` account. Returns an error or null.
 * `importsOf` may leave out the imports that do not overlap the subject.
 */
export function serviceCycle(
  importsOf: (account: string, subject: string) => readonly Accepted[],
  account: string,
  subject: string,
  visited: Set<string>,
): string | null {
  if (visited.size >= MAX_DEPTH) return TOO_DEEP;
  for (const item of importsOf(account, subject)) {
    if (!textsCollide(subject, item.remote)) continue;
    if (visited.has(item.account)) return CYCLE;
    visited.add(account);
    const narrowed = isTextSubset(item.local, subject) ? item.local : subject;
    const found = serviceCycle(importsOf, item.account, narrowed, visited);
    if (found !== null) return found;
  }
  return null;
}
