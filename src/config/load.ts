/**
 * Loads and checks options from a file, a string or a program's object.
 *
 * All sources go through the same option tables, followed by the checks across blocks.
 * `checks/validate.ts` has the checks that run at server startup.
 */
import { accountFaults } from "./checks/accounts.ts";
import { ConfigError, type ConfigProblem, problemAt } from "./config-error.ts";
import { messageOf, type Permissions } from "../core/index.ts";
import type { ConfigHost } from "./config-host.ts";
import { accountFault, checkStoreDirs, childOf, crossFaults } from "./checks/cross-check.ts";
import { resolveAccounts } from "./checks/account-hashes.ts";
import { digestOf } from "./language/digest.ts";
import type { Options } from "./options.ts";
import { type FractionRule, parseFile, parseText, SyntaxFault } from "./language/parser.ts";
import {
  type AnySchema,
  type Draft,
  Reading,
  defaultsOf,
  readInto,
  snakeCase,
} from "./tables/rows.ts";
import type { OptionsInput, PermissionsInput } from "./options-input.ts";
import { permissions } from "./tables/permissions.ts";
import { takesFractions } from "./tables/quantities.ts";
import { mergeTrees } from "./merge.ts";
import { findMistakes } from "./mistakes/find.ts";
import { emptyUserList } from "./mistakes/logins.ts";
import { problemOf } from "./mistakes/mistake.ts";
import { syntaxAdvice } from "./mistakes/syntax.ts";
import { ConfigPlaces } from "./source-positions.ts";
import { OPTIONS } from "./tables/schema.ts";
import { type Shape, shapeFault, SHAPES } from "./tables/value-shapes.ts";
import { type ConfigNode, nodeFromPlain } from "./language/value.ts";

/** Metadata about the source of loaded options. */
export interface OptionsOrigin {
  /** Dotted option names that were given (`leafnodes.port`), as opposed to defaulted. */
  readonly explicit: ReadonlySet<string>;
  /** Whether some configured password is not a bcrypt hash. */
  readonly plaintextPasswords: boolean;
  /** `sha256:<hex>` of the parsed file, or "". */
  readonly digest: string;
  /** The file the options were read from, or null. */
  readonly file: string | null;
  /** The source position of each option. */
  readonly places: ConfigPlaces;
}

/** Options together with their origin and warnings. */
export interface LoadedOptions {
  readonly options: Options;
  readonly origin: OptionsOrigin;
  /** Warnings do not stop a server from starting, but they fail a configuration check. */
  readonly warnings: readonly ConfigProblem[];
}

/** A JSON value. `undefined` counts as absent. */
export type InputValue =
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly InputValue[]
  | { readonly [name: string]: InputValue };

/** Options whose names and types have not been checked yet. */
export type PlainOptions = Readonly<Record<string, InputValue>>;

/** An extra top-level block that the caller reads itself. Its errors are reported with the rest. */
export interface GuestBlock {
  readonly name: string;
  /** `node` is null where the file has no such block. */
  read(node: ConfigNode | null, reading: Reading): void;
}

/** Reads a configuration file. Throws a `ConfigError` that lists everything wrong with it. */
export function loadConfig(host: ConfigHost, file: string, guest?: GuestBlock): LoadedOptions {
  return fromEntries(host, file, (fractions) => parseFile(host, file, fractions), guest);
}

/** As `loadConfig`, for a file that nats-server will run. Options that Frond lacks are skipped. */
export function loadNatsServerConfig(host: ConfigHost, file: string): LoadedOptions {
  const parse = () => parseFile(host, file, () => false);
  return fromEntries(host, file, parse, undefined, new Reading(host, true));
}

/** Reads configuration text. `file` names it in errors, and includes are relative to it. */
export function loadConfigText(host: ConfigHost, text: string, file = ""): LoadedOptions {
  return fromEntries(host, file, (fractions) => parseText(host, text, file, fractions));
}

function fromEntries(
  host: ConfigHost,
  file: string,
  parse: (fractions: FractionRule) => Map<string, ConfigNode>,
  guest?: GuestBlock,
  reading = new Reading(host),
): LoadedOptions {
  let entries: Map<string, ConfigNode>;
  try {
    entries = parse((keys) => keys[0] === guest?.name || takesFractions(OPTIONS, keys));
  } catch (e) {
    if (e instanceof SyntaxFault) throw syntaxError(e, guest !== undefined);
    throw new ConfigError([problemAt(null, messageOf(e))]);
  }
  const digest = digestOf(host, entries);
  if (guest !== undefined) {
    guest.read(entries.get(guest.name) ?? null, reading);
    entries.delete(guest.name);
  }
  if (entries.size === 0) {
    reading.warnings.push(problemAt(null, `${file}: config has no values or is empty`));
  }
  const node: ConfigNode = {
    value: { kind: "map", entries },
    file,
    line: 0,
    column: 0,
    path: null,
    usedVariable: false,
  };
  const draft = defaultsOf(OPTIONS);
  readInto(OPTIONS, draft, node, reading);
  const places = new ConfigPlaces(node);
  return finish(draft, node, reading, { digest, file, places });
}

function syntaxError(fault: SyntaxFault, hasGuest: boolean): ConfigError {
  // A file with a Frond-only block need not get nats-server's wording, so add the position.
  const isPlaced = (hasGuest || fault.isOwn) && fault.at !== null;
  const error = isPlaced ? problemAt(fault.at, fault.problem) : problemAt(null, fault.message);
  const { source } = fault;
  const advice = source && syntaxAdvice(source.text);
  return new ConfigError([error], advice ? [problemOf({ ...advice, place: source.place })] : []);
}

/** Returns the default options. */
export function defaultOptions(): LoadedOptions {
  return optionsFromObject({});
}

/**
 * Checks options given by a program against the same tables as files. Throws a `ConfigError` whose
 * problems name the option's path. `host` is needed only for options that name files or environment
 * variables.
 */
export function optionsFromObject(
  input: OptionsInput | PlainOptions,
  host: ConfigHost | null = null,
): LoadedOptions {
  const node = plainNode(input);
  const reading = new Reading(host);
  const draft = defaultsOf(OPTIONS);
  readInto(OPTIONS, draft, node, reading);
  return finish(draft, node, reading, { digest: "", file: null, places: new ConfigPlaces(node) });
}

/** Reads a program's permissions, in the format of a user's. Throws a `ConfigError`. */
export function readPermissions(input: PermissionsInput): Permissions {
  const node = nodeFromPlain(input, "permissions");
  const reading = new Reading(null);
  const fault = shapeFault(node, SHAPES["permissions"] as Shape);
  if (fault !== null) reading.error(fault.node, fault.message);
  const result = fault === null ? permissions.read(node, reading, "permissions") : undefined;
  if (result === undefined || reading.errors.length > 0) throw new ConfigError(reading.errors);
  return result;
}

/** The blocks that overrides are merged into, member by member. */
const MERGED_BLOCKS = ["authorization", "cluster", "jetstream"] as const;

/**
 * Applies overrides, such as command-line flags, to loaded options. The `MERGED_BLOCKS` are merged
 * by member, and any other option is replaced whole. `null` restores an option's default, so `tls:
 * null` turns TLS off.
 */
export function applyOverrides(
  loaded: LoadedOptions,
  overrides: OptionsInput | PlainOptions,
  host: ConfigHost | null = null,
): LoadedOptions {
  const given = Object.entries(overrides).filter(([, value]) => value !== null);
  const node = plainNode(Object.fromEntries(given));
  const reading = new Reading(host);
  const defaults = defaultsOf(OPTIONS);
  const draft: Draft<Options> = { ...loaded.options };
  for (const [name, value] of Object.entries(overrides)) {
    const entry = OPTIONS.byName.get(snakeCase(name));
    if (value === null && entry !== undefined && "member" in entry) {
      Object.assign(draft, { [entry.member]: defaults[entry.member] });
    }
  }
  readInto(OPTIONS, draft, node, reading);
  for (const name of MERGED_BLOCKS) mergeBlock(draft, loaded.options, name, reading);
  const { digest, file, explicit } = loaded.origin;
  const depthOf = (member: string): number => (MERGED_BLOCKS.some((one) => one === member) ? 1 : 0);
  const places = new ConfigPlaces(mergedTree(loaded, plainNode(overrides), depthOf));
  for (const name of explicit) reading.given(name);
  // As in nats-server, skip this check if the file has its own `authorization` block.
  for (const account of loaded.options.authorization === null ? (draft.accounts ?? []) : []) {
    const fault = accountFault(account, draft.authorization);
    if (fault !== null) throw new ConfigError([problemAt(null, fault)]);
  }
  const result = finish(draft, null, reading, { digest, file, places });
  return { ...result, warnings: [...loaded.warnings, ...result.warnings] };
}

/**
 * Changes single options at any depth and keeps all others. `null` restores a default. The
 * configuration file is not read again. Throws a `ConfigError`.
 */
export function applyChanges(
  loaded: LoadedOptions,
  changes: PlainOptions,
  host: ConfigHost | null = null,
): LoadedOptions {
  const node = mergedTree(loaded, plainNode(changes));
  const reading = new Reading(host);
  const draft = defaultsOf(OPTIONS);
  readInto(OPTIONS, draft, node, reading);
  const { digest, file } = loaded.origin;
  return finish(draft, node, reading, { digest, file, places: new ConfigPlaces(node) });
}

function mergedTree(
  { origin }: LoadedOptions,
  change: ConfigNode,
  depthOf?: (member: string) => number,
): ConfigNode {
  const schema: unknown = OPTIONS;
  return mergeTrees(schema as AnySchema, origin.places.node() ?? undefined, change, depthOf);
}

function mergeBlock(
  draft: Draft<Options>,
  before: Options,
  name: (typeof MERGED_BLOCKS)[number],
  reading: Reading,
): void {
  const old = before[name];
  const given = draft[name];
  if (old === null || given === null || old === given) return;
  const members = Object.entries(given).filter(([member]) =>
    reading.explicit.has(`${name}.${member}`),
  );
  Object.assign(draft, { [name]: { ...old, ...Object.fromEntries(members) } });
}

function plainNode(input: unknown): ConfigNode {
  const node = nodeFromPlain(input, "");
  const fault = shapeFault(node, { is: "block" });
  if (fault !== null) throw new ConfigError([problemAt(node, fault.message)]);
  return node;
}

function finish(
  draft: Draft<Options>,
  node: ConfigNode | null,
  reading: Reading,
  origin: Pick<OptionsOrigin, "digest" | "file" | "places">,
): LoadedOptions {
  if (node !== null) {
    reading.errors.push(...crossFaults(draft, node));
    checkStoreDirs(node, reading);
    const place = childOf(node, "accounts");
    const { accounts } = draft;
    if (accounts !== null) {
      draft.accounts = resolveAccounts(accounts, (fault) => reading.error(place, fault));
    }
    if (reading.errors.length === 0) {
      for (const fault of accountFaults(draft)) reading.error(place, fault);
    }
  }
  if (reading.errors.length > 0) {
    // A likely mistake is often the cause of an error.
    const mistakes = findMistakes(origin.places).filter(
      (one) => one.isOmittedBesideErrors !== true,
    );
    throw new ConfigError(reading.errors, [...reading.warnings, ...mistakes.map(problemOf)]);
  }
  // A program's empty list is the default, which it may have read from another server's options.
  const isPinnedByFile = origin.places.node("resolverPinnedAccounts")?.path === null;
  if (isPinnedByFile && draft.resolverPinnedAccounts.length === 0) draft.pinsNoAccount = true;
  else if (draft.pinsNoAccount === true) draft.pinsNoAccount = false;
  if (emptyUserList(origin.places) !== null) draft.listsNoUser = true;
  else delete draft.listsNoUser;
  const options = deepFreeze(draft);
  return {
    options,
    origin: {
      ...origin,
      explicit: reading.explicit,
      plaintextPasswords: hasPlaintextPassword(options),
    },
    warnings: reading.warnings,
  };
}

function deepFreeze<T>(value: T): T {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  Object.freeze(value);
  for (const member of Object.values(value)) deepFreeze(member);
  return value;
}

const BCRYPT = /^\$2[abxy]\$\d{2}\$.*/;

/** Whether a configured password is a bcrypt hash. */
export const isBcryptHash = (password: string): boolean => BCRYPT.test(password);

function hasPlaintextPassword(options: Options): boolean {
  const { authorization, accounts, tls } = options;
  const single = authorization?.password ?? "";
  if (single !== "" && !isBcryptHash(single)) return true;
  const users = [...(authorization?.users ?? []), ...(accounts ?? []).flatMap((a) => a.users)];
  return users.some(({ password, allowedConnectionTypes: types }) => {
    // Users that certificates are mapped to need no password.
    const mapped =
      (tls?.verifyAndMap ?? false) && (types.length === 0 || types.includes("STANDARD"));
    return password === "" ? !mapped : !isBcryptHash(password);
  });
}
