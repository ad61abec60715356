/**
 * Defines option tables (schemas), and reads configuration blocks with them.
 *
 * A `Schema<B>` has one row for each member of the interface `B`, under its snake_case name. The
 * compiler rejects a missing row or a wrong type. Errors are collected, not thrown: a reader that
 * returns `undefined` leaves the default in place.
 */
import { nearestName } from "../nearest-name.ts";
import { camelCase } from "../../core/contract/limits.ts";
import type { ConfigHost } from "../config-host.ts";
import { type ConfigProblem, problemAt } from "../config-error.ts";
import { SHAPES, shapeFault } from "./value-shapes.ts";
import { type ConfigNode, plainTypeName, quote, typeName } from "../language/value.ts";

/** Whether a changed option takes effect in a running server. */
export type ReloadClass = "hot" | "restart";

/** An `input` is a file that must exist. The server creates an `output`, which may be a folder. */
export type PathUse = "input" | "output";

/** How a value is read, checked and typed. */
export interface Kind<T> extends Labelled {
  /**
   * Keeps a 0 from a file, which would otherwise count as unset for an option without a default.
   */
  readonly keepsZero?: true;
  /** Accepts an unquoted `1.5GB` or `0.5s`, which is a syntax error in nats-server. */
  readonly takesFractions?: true;
  /** A file of nats-server may give a variable the option's name, so a key that is used as one is no option. */
  readonly yieldsToVariable?: true;
  /** Marks the value as a path, or these members of a block that has no table. */
  readonly paths?: PathUse | Readonly<Record<string, PathUse>>;
  read(node: ConfigNode, reading: Reading, key: string): T | undefined;
}

interface Described {
  readonly aliases: readonly string[];
  readonly reload: ReloadClass;
  /** For `docs/reference/config.md`. With "Only Frond" in it, type errors use plain words instead of Go's. */
  readonly doc: string;
  /** Marks a nats-server option that Frond recognizes but does not implement. */
  readonly unsupported?: true;
}

interface Labelled {
  /** The type name in the documentation, such as `duration` or `list of text`. */
  readonly label: string;
  /** The table behind a block, for the documentation. */
  readonly schema?: AnySchema;
}

export interface Row<T, B> extends Described {
  readonly kind: Kind<T>;
  readonly fallback: T;
  /** Sets the other members that this option affects. */
  readonly also?: (draft: Draft<B>, value: T) => void;
}

/** An option without a member of its own. For example, `listen` sets `host` and `port`. */
export interface Directive<B> extends Described, Labelled {
  apply(draft: Draft<B>, node: ConfigNode, reading: Reading, key: string): void;
}

export type Draft<B> = { -readonly [K in keyof B]: B[K] };

/** `maxPayload` -> `max_payload`. */
type SnakeCase<S extends string> = S extends `${infer Head}${infer Tail}`
  ? Head extends Lowercase<Head>
    ? `${Head}${SnakeCase<Tail>}`
    : `_${Lowercase<Head>}${SnakeCase<Tail>}`
  : "";

/** A row for each member of B but those of C. */
export type Rows<B, C extends keyof B = never> = {
  readonly [K in Exclude<keyof B & string, C> as SnakeCase<K>]: Row<B[K], B>;
};

/** Rows whose defaults are in a separate object. */
export type BareRows<B, C extends keyof B = never> = {
  readonly [K in Exclude<keyof B & string, C> as SnakeCase<K>]: Omit<Row<B[K], B>, "fallback">;
};

/** Gives each row its member of `defaults`. */
export function withDefaults<B, C extends keyof B = never>(
  defaults: Omit<B, C>,
  rows: BareRows<B, C>,
): Rows<B, C> {
  const entries = Object.entries<object>(rows).map(([name, row]) => [
    name,
    { ...row, fallback: Reflect.get(defaults, camelCase(name)) as unknown },
  ]);
  return Object.fromEntries(entries) as Rows<B, C>;
}

interface Common<B> {
  /** The block's name in the documentation. */
  readonly name: string;
  readonly directives?: Readonly<Record<string, Directive<B>>>;
  /** Checks that need several members. */
  readonly finish?: (draft: Draft<B>, node: ConfigNode, reading: Reading) => void;
  /** Overrides the default error text for an unknown key, as `notMap` does for a wrong type. */
  readonly unknownField?: (key: string) => string;
  readonly notMap?: (node: ConfigNode) => string;
}

export interface SchemaDefinition<B, C extends keyof B = never> extends Common<B> {
  readonly rows: Rows<B, C>;
  /** Defaults of the members that have no row, but are set by directives. */
  readonly computed: Pick<B, C>;
}

type Entry<B> =
  | { readonly member: keyof B & string; readonly row: Row<unknown, B> }
  | { readonly directive: Directive<B> };

export interface Schema<B> extends Common<B> {
  readonly computed: Readonly<Record<string, unknown>>;
  /** The rows and directives by lower-case name, including aliases. */
  readonly byName: ReadonlyMap<string, Entry<B>>;
  /** The rows by member name, in table order. */
  readonly members: ReadonlyMap<keyof B & string, Row<unknown, B>>;
}

/** A schema without its block type, for code that walks all tables. */
export interface AnySchema {
  readonly name: string;
  readonly members: ReadonlyMap<
    string,
    Described & { readonly kind: Kind<unknown>; readonly fallback: unknown }
  >;
  readonly directives?: Readonly<Record<string, Described & Labelled>>;
}

export function defineSchema<B, C extends keyof B = never>(
  definition: SchemaDefinition<B, C>,
): Schema<B> {
  const byName = new Map<string, Entry<B>>();
  const members = new Map<keyof B & string, Row<unknown, B>>();
  for (const [name, row] of Object.entries(definition.rows) as [string, Row<unknown, B>][]) {
    const member = camelCase(name) as keyof B & string;
    members.set(member, row);
    for (const alias of [name, ...row.aliases]) byName.set(alias, { member, row });
  }
  for (const [name, directive] of Object.entries(definition.directives ?? {})) {
    for (const alias of [name, ...directive.aliases]) byName.set(alias, { directive });
  }
  const { name, directives, finish, unknownField, notMap, computed } = definition;
  return {
    name,
    computed: { ...computed },
    byName,
    members,
    ...(directives && { directives }),
    ...(finish && { finish }),
    ...(unknownField && { unknownField }),
    ...(notMap && { notMap }),
  };
}

export const snakeCase = (name: string): string =>
  name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

const MAP = "map[string]interface {}";

/** The words with which a description marks an option that nats-server does not have. */
const FROND_ONLY = /Only Frond|Frond only/;

/** The state of one pass over a configuration: its errors, warnings and explicit options. */
export class Reading {
  readonly host: ConfigHost | null;
  readonly errors: ConfigProblem[] = [];
  readonly warnings: ConfigProblem[] = [];
  /** Dotted option names that were given. */
  readonly explicit = new Set<string>();
  /** The account whose members are being read. */
  account = "$G";
  /** True inside a Frond-only option, where type errors use plain words instead of Go's. */
  isOurs = false;
  /** The options are for nats-server, which has those that Frond lacks, and none of Frond's own. */
  readonly isForNatsServer: boolean;
  readonly #path: string[] = [];

  constructor(host: ConfigHost | null, isForNatsServer = false) {
    this.host = host;
    this.isForNatsServer = isForNatsServer;
  }

  error(node: ConfigNode | null, message: string): undefined {
    this.errors.push(problemAt(node, message));
  }

  /** Reports a key that is none of `names`, unless it defines a variable that is used. */
  unknown(node: ConfigNode, key: string, names: readonly string[], text?: string): undefined {
    if (node.usedVariable) return;
    const problem = problemAt(node, text ?? `unknown field ${quote(key)}`);
    const meant = nearestName(key, node.path === null ? names : names.map(camelCase));
    this.errors.push(meant === null ? problem : { ...problem, suggestion: meant });
  }

  warn(node: ConfigNode, key: string, reason: string): void {
    this.warnings.push(problemAt(node, `invalid use of field ${quote(key)}: ${reason}`));
  }

  plainWarning(node: ConfigNode, message: string): void {
    this.warnings.push(problemAt(node, message));
  }

  /** The type of a value, for an error message. */
  typeOf(node: ConfigNode): string {
    return this.isOurs ? plainTypeName(typeName(node)) : typeName(node);
  }

  wrongType(node: ConfigNode, wanted: string): undefined {
    const is = this.typeOf(node);
    const text = this.isOurs
      ? `expected ${plainTypeName(wanted)}, got ${is}`
      : `interface conversion: interface {} is ${is}, not ${wanted}`;
    this.error(node, text);
  }

  given(member: string): void {
    this.explicit.add([...this.#path, member].join("."));
  }

  enter(member: string): void {
    this.#path.push(member);
  }

  leave(): void {
    this.#path.pop();
  }
}

export function defaultsOf<B>(schema: Schema<B>): Draft<B> {
  const draft: Record<string, unknown> = { ...schema.computed };
  for (const [member, row] of schema.members) draft[member] = row.fallback;
  return draft as Draft<B>;
}

/** Reads a map into a draft. Members that the map does not set keep their values. */
export function readInto<B>(
  schema: Schema<B>,
  draft: Draft<B>,
  node: ConfigNode,
  reading: Reading,
): void {
  if (node.value.kind !== "map") {
    const text = schema.notMap?.(node);
    if (text === undefined) reading.wrongType(node, MAP);
    else reading.error(node, text);
    return;
  }
  for (const [key, child] of node.value.entries) {
    const entry = find(schema, key, node.path !== null);
    if (
      child.usedVariable &&
      entry !== undefined &&
      "row" in entry &&
      entry.row.kind.yieldsToVariable
    )
      continue;
    if (entry !== undefined && child.path !== null && !hasValidShape(entry, child, reading))
      continue;
    if (entry === undefined) {
      reading.unknown(child, key, [...schema.byName.keys()], schema.unknownField?.(key));
    } else if (reading.isForNatsServer && isFrondOnly(entry)) {
      reading.unknown(child, key, [], `nats-server does not have Frond's option ${quote(key)}`);
    } else if ("directive" in entry) {
      entry.directive.apply(draft, child, reading, key);
    } else {
      readMember(entry.member, entry.row, draft, { key, child, reading });
    }
  }
  schema.finish?.(draft, node, reading);
}

function isFrondOnly<B>(entry: Entry<B>): boolean {
  return FROND_ONLY.test("directive" in entry ? entry.directive.doc : entry.row.doc);
}

/** Checks the shape of a program's value. Returns false for a bad one, or a null meaning unset. */
function hasValidShape<B>(entry: Entry<B>, node: ConfigNode, reading: Reading): boolean {
  const { label } = "directive" in entry ? entry.directive : entry.row.kind;
  const isNull = node.value.kind === "foreign" && node.value.value === null;
  if (isNull && "row" in entry && entry.row.fallback === null) return false;
  const shape = Object.hasOwn(SHAPES, label) ? SHAPES[label] : undefined;
  const fault = shape === undefined ? null : shapeFault(node, shape);
  if (fault !== null) reading.error(fault.node, fault.message);
  return fault === null;
}

function find<B>(schema: Schema<B>, key: string, fromProgram: boolean): Entry<B> | undefined {
  const entry = schema.byName.get(key.toLowerCase());
  return entry ?? (fromProgram ? schema.byName.get(snakeCase(key)) : undefined);
}

/** Whether a value counts as unset: "" anywhere, or 0 in a file, as templates often produce. */
function isUnsetValue(value: unknown, node: ConfigNode): boolean {
  return value === "" || (value === 0 && node.path === null);
}

interface Given {
  readonly key: string;
  readonly child: ConfigNode;
  readonly reading: Reading;
}

function readMember<B>(
  member: keyof B & string,
  row: Row<unknown, B>,
  draft: Draft<B>,
  { key, child, reading }: Given,
): void {
  const wasOurs = reading.isOurs;
  reading.isOurs ||= FROND_ONLY.test(row.doc);
  reading.enter(member);
  const read = row.kind.read(child, reading, key);
  reading.isOurs = wasOurs;
  reading.leave();
  if (read === undefined) return;
  const hasDefault = row.fallback === null || typeof row.fallback === "string";
  const isUnset = hasDefault && row.kind.keepsZero !== true && isUnsetValue(read, child);
  const value = isUnset ? row.fallback : read;
  reading.given(member);
  draft[member] = value as B[keyof B & string];
  row.also?.(draft, value);
}

/** Reads a block whose absent members get their defaults. */
export function readBlock<B>(schema: Schema<B>, node: ConfigNode, reading: Reading): B | undefined {
  const draft = defaultsOf(schema);
  const before = reading.errors.length;
  readInto(schema, draft, node, reading);
  return reading.errors.length > before && node.value.kind !== "map" ? undefined : draft;
}

/** A block as the value of an option. */
export function block<B>(schema: Schema<B>): Kind<B> {
  return {
    label: "block",
    schema,
    read: (node, reading) => readBlock(schema, node, reading),
  };
}
