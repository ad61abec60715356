/**
 * The subscriptions of one account by subject, consulted only on a match cache miss. Literal
 * subjects are in a hash table and patterns in a trie:
 *
 *            root
 *           /    \
 *        "foo"    *            `next` by token, `*` in `partial`, `>` in `full`
 *        /   \     \
 *       *     >    "bar"       values are at the node of their last token
 *
 * Empty nodes are removed, and no node retains the string of a removed pattern. Values keep their
 * insertion order. Nothing recurses, because peers choose the number of tokens. The caller
 * validates the subjects.
 */
import { latin1, type Latin1, latin1Bytes } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import { each, type Task } from "../contract/task.ts";
import { ACK_NUMBERS, ACK_PREFIX } from "./jetstream-subjects.ts";
import { hasEmptyToken, hasWildcard } from "./subject.ts";
import { TextMap } from "./text-map.ts";

/** Above this many values, a node uses a `Set` so that removal takes constant time. */
const MANY = 16;

/** The memory of one trie node, measured on V8 with 64-bit pointers. */
const NODE_BYTES = 128;

/** V8 makes a substring of this length or more a view that keeps the whole parent in memory. */
const MIN_VIEW_LENGTH = 13;

/** The trie memory for a subscription. A literal subject needs none. */
export function nodeBytes(subject: Latin1): number {
  return hasWildcard(subject) ? trieBytes(subject) : 0;
}

/** An upper estimate of the memory for a subject in the trie: one node per token, plus the text. */
export function trieBytes(subject: Latin1): number {
  let bytes = subject.length;
  for (let at = 0; at >= 0; at = subject.indexOf(".", at + 1)) bytes += NODE_BYTES;
  return bytes;
}

/** Copies a token, because its node may outlive the pattern string that it was sliced from. */
function detached(token: string): string {
  return token.length < MIN_VIEW_LENGTH ? token : latin1(latin1Bytes(token), 0, token.length);
}

/** The values of one pattern. */
export interface Bucket<T> {
  readonly values: Iterable<T>;
  readonly size: number;
  /** A version number that changes with every modification and is unique across buckets. */
  readonly stamp: number;
  /** Data that a reader derived from the values. Every modification resets it to null. */
  summary: object | null;
}

const NO_VALUES: never[] = [];

/** A bucket that allocates no list for a single value, which is the common case. */
class Values<T> implements Bucket<T> {
  single: T | null = null;
  several: T[] | Set<T> | null = null;
  stamp = 0;
  summary: object | null = null;

  get values(): Iterable<T> {
    return this.several ?? (this.single === null ? NO_VALUES : [this.single]);
  }

  /** The values, in a form that is safe to iterate while some are removed. */
  get stable(): Iterable<T> {
    const { several } = this;
    return Array.isArray(several) ? [...several] : this.values;
  }

  get size(): number {
    const { several } = this;
    if (several === null) return this.single === null ? 0 : 1;
    return Array.isArray(several) ? several.length : several.size;
  }

  changed(stamp: number): void {
    this.stamp = stamp;
    this.summary = null;
    if (this.size === 0) this.several = null;
  }

  add(value: T): void {
    const { single, several } = this;
    if (several === null) {
      if (single === null) this.single = value;
      else [this.single, this.several] = [null, [single, value]];
    } else if (!Array.isArray(several)) several.add(value);
    else if (several.push(value) > MANY) this.several = new Set(several);
  }

  delete(value: T): boolean {
    const { several } = this;
    if (several === null) {
      if (this.single !== value) return false;
      this.single = null;
      return true;
    }
    if (!Array.isArray(several)) return several.delete(value);
    const index = several.indexOf(value);
    if (index >= 0) several.splice(index, 1);
    return index >= 0;
  }
}

/** A trie node. The common single literal child is stored in `only`, without a map. */
class TrieNode<T> extends Values<T> {
  token = "";
  only: TrieNode<T> | null = null;
  next: TextMap<TrieNode<T>> | null = null;
  partial: TrieNode<T> | null = null;
  full: TrieNode<T> | null = null;

  get isEmpty(): boolean {
    return (
      this.size === 0 &&
      this.partial === null &&
      this.full === null &&
      this.only === null &&
      this.next === null
    );
  }

  /** The only child with its token, or null if the node has values or other children. */
  get soleChild(): [string, TrieNode<T>] | null {
    const { only, partial } = this;
    if (this.size > 0 || this.next !== null || this.full !== null) return null;
    if (only === null) return partial === null ? null : ["*", partial];
    return partial === null ? [this.token, only] : null;
  }

  get hasLiterals(): boolean {
    return this.only !== null || this.next !== null;
  }

  /** The child for a literal token. */
  literal(token: string): TrieNode<T> | null {
    if (this.only !== null) return this.token === token ? this.only : null;
    return this.next?.get(token) ?? null;
  }

  get literals(): Iterable<[string, TrieNode<T>]> {
    return this.only === null ? (this.next ?? []) : [[this.token, this.only]];
  }

  child(token: string): TrieNode<T> | null {
    if (token === "*") return this.partial;
    if (token === ">") return this.full;
    return this.literal(token);
  }

  grow(token: string): TrieNode<T> {
    if (token === "*") return (this.partial ??= new TrieNode());
    if (token === ">") return (this.full ??= new TrieNode());
    const known = this.literal(token);
    if (known !== null) return known;
    const child = new TrieNode<T>();
    if (this.only !== null) {
      this.next = new TextMap<TrieNode<T>>().set(this.token, this.only);
      [this.token, this.only] = ["", null];
    }
    if (this.next !== null) this.next.set(detached(token), child);
    else [this.token, this.only] = [detached(token), child];
    return child;
  }

  prune(token: string): void {
    if (token === "*") this.partial = null;
    else if (token === ">") this.full = null;
    else if (this.next === null) [this.token, this.only] = ["", null];
    else if (this.next.delete(token) && this.next.size === 1) {
      for (const last of this.next) [this.token, this.only] = last;
      this.next = null;
    }
  }
}

export class Sublist<T> {
  /** The values by literal subject. A single value is stored directly, without a bucket. */
  readonly #literals = new TextMap<T | Values<T>>();
  readonly #numberOf: (value: T) => number;
  readonly #isInTrie: (subject: Latin1) => boolean;
  #root = new TrieNode<T>();
  #count = 0;
  #lastStamp = 0;
  /** The number of values whose literal subject is that of a JetStream acknowledgement. */
  #ackLiterals = 0;
  inserts = 0;
  removes = 0;
  /** Walks of the trie, i.e. misses of the cache above. */
  matches = 0;

  /**
   * `numberOf` must return a unique number for each value. `isInTrie` must accept all patterns. It
   * may accept literal subjects too, which `collides` and `overlapping` then find.
   */
  constructor(numberOf: (value: T) => number = Number, isInTrie = hasWildcard) {
    this.#numberOf = numberOf;
    this.#isInTrie = isInTrie;
  }

  get count(): number {
    return this.#count;
  }

  /** Whether any value is stored under exactly this literal subject. */
  hasLiteral(subject: Latin1): boolean {
    return this.#literals.has(subject);
  }

  insert(subject: Latin1, value: T): void {
    this.#put(subject, value);
    this.#count++;
    this.inserts++;
  }

  #put(subject: Latin1, value: T): void {
    if (this.#isInTrie(subject)) {
      let node = this.#root;
      for (const token of subject.split(".")) node = node.grow(token);
      node.add(value);
      node.changed(++this.#lastStamp);
      return;
    }
    if (subject.startsWith(ACK_PREFIX)) this.#ackLiterals++;
    const known = this.#literals.get(subject);
    if (known === undefined) this.#literals.add(subject, value);
    else {
      const values = this.#several(subject, known);
      values.add(value);
      values.changed(++this.#lastStamp);
    }
  }

  /** Returns the bucket of a literal subject, first converting a directly stored value to one. */
  #several(subject: Latin1, known: T | Values<T>): Values<T> {
    if (known instanceof Values) return known;
    const values = this.#alone(known);
    this.#literals.set(subject, values);
    return values;
  }

  /** Wraps a directly stored value in a bucket. */
  #alone(value: T): Values<T> {
    const values = new Values<T>();
    values.add(value);
    // A negative stamp cannot collide with the stamp of any modification.
    values.stamp = -1 - this.#numberOf(value);
    return values;
  }

  /** Returns false if the value was not there. */
  remove(subject: Latin1, value: T): boolean {
    const literal = this.#literals.get(subject);
    if (literal === value) this.#literals.delete(subject);
    else {
      const tokens = literal === undefined ? subject.split(".") : [];
      const path = literal === undefined ? this.#path(tokens) : [];
      effort.steps += tokens.length;
      const values = literal ?? path.at(-1);
      if (!(values instanceof Values) || !values.delete(value)) return false;
      values.changed(++this.#lastStamp);
      if (values === literal && values.size === 0) this.#literals.delete(subject);
      for (let depth = tokens.length; depth > 0 && path[depth]?.isEmpty === true; depth--)
        path[depth - 1]?.prune(tokens[depth - 1] ?? "");
    }
    if (literal !== undefined && subject.startsWith(ACK_PREFIX)) this.#ackLiterals--;
    this.#count--;
    this.removes++;
    return true;
  }

  /** The values stored under exactly this pattern or subject. */
  bucket(subject: Latin1): Bucket<T> | null {
    const literal = this.#literals.get(subject);
    if (literal !== undefined) return literal instanceof Values ? literal : this.#alone(literal);
    return this.#isInTrie(subject) ? (this.#path(subject.split(".")).at(-1) ?? null) : null;
  }

  /** The nodes from the root to this pattern's node, or an empty list if it has none. */
  #path(tokens: readonly string[]): TrieNode<T>[] {
    let node: TrieNode<T> | null = this.#root;
    const path = [node];
    for (const token of tokens) {
      node = node.child(token);
      if (node === null) return [];
      path.push(node);
    }
    return path;
  }

  /** Marks the bucket of `subject` as modified, after one of its values changed. */
  touch(subject: Latin1): void {
    const literal = this.#literals.get(subject);
    const values =
      literal === undefined
        ? this.#path(subject.split(".")).at(-1)
        : this.#several(subject, literal);
    values?.changed(++this.#lastStamp);
  }

  /** Rebuilds the list without the values that satisfy `isGone`, for when `remove` has failed. */
  purge(isGone: (value: T) => boolean): void {
    const old = [...this.#entries()];
    this.#literals.clear();
    this.#root = new TrieNode();
    this.#count = this.#ackLiterals = 0;
    for (const [subject, value] of old) if (!isGone(value)) this.insert(subject as Latin1, value);
  }

  /** Appends to `found` every value whose subject matches. Wildcards in `subject` are literal. */
  match(subject: Latin1, found: T[]): T[] {
    for (const { values, size } of this.buckets(subject)) {
      for (const value of values) found.push(value);
      effort.steps += size;
    }
    return found;
  }

  /** An interruptible `match` for monitoring, since very many patterns may match one subject. */
  *eachMatching(subject: Latin1, visit: (value: T) => void): Task {
    if (hasEmptyToken(subject)) return;
    yield* each(this.#matching(subject), (value) => {
      if (value !== null) visit(value);
    });
  }

  /** Yields the matching values, and null for each visited node so that the task can pause. */
  *#matching(subject: Latin1): Generator<T | null> {
    const tokens = subject.split(".");
    const open: [TrieNode<T> | null, number][] = [[this.#root, 0]];
    for (let next = open.pop(); next !== undefined; next = open.pop()) {
      const [node, depth] = next;
      if (node === null) continue;
      yield null;
      const token = tokens[depth];
      yield* (token === undefined ? node : node.full)?.stable ?? [];
      if (token !== undefined)
        open.push([node.literal(token), depth + 1], [node.partial, depth + 1]);
    }
    const literal = this.#literals.get(subject);
    if (literal !== undefined) yield* literal instanceof Values ? literal.stable : [literal];
  }

  /** The non-empty buckets that match. Unlike `match`, its cost is independent of their sizes. */
  buckets(subject: Latin1): Bucket<T>[] {
    this.matches++;
    // As in nats-server, a subject with an empty token matches nothing.
    if (hasEmptyToken(subject)) return [];
    const found: Values<T>[] = this.#patterns(subject);
    const literal = this.#literals.size === 0 ? undefined : this.#literals.get(subject);
    if (literal !== undefined)
      found.push(literal instanceof Values ? literal : this.#alone(literal));
    return found;
  }

  /** Finds the matching trie nodes. Tokens are split lazily, as most subjects match no pattern. */
  #patterns(subject: string): TrieNode<T>[] {
    const found: TrieNode<T>[] = [];
    /** The branches still to visit, each with the offset of the remaining subject. */
    let branches: [TrieNode<T>, number][] | null = null;
    let node: TrieNode<T> | null = this.#root;
    let at = 0;
    for (let steps = 0; ; steps++) {
      if (node === null) {
        const branch = branches?.pop();
        if (branch === undefined) {
          effort.steps += steps;
          return found;
        }
        [node, at] = branch;
      }
      if (node.full !== null) push(found, node.full);
      const { partial }: TrieNode<T> = node;
      const dot = subject.indexOf(".", at);
      const end = dot < 0 ? subject.length : dot;
      const child: TrieNode<T> | null = node.hasLiterals
        ? node.literal(subject.slice(at, end))
        : null;
      if (dot < 0) {
        if (partial !== null) push(found, partial);
        if (child !== null) push(found, child);
        node = null;
        continue;
      }
      at = dot + 1;
      if (partial !== null && child !== null) (branches ??= []).push([child, at]);
      node = partial ?? child;
    }
  }

  /** Whether this acknowledgement subject would match the same values with any other numbers. */
  ignoresAckNumbers(subject: Latin1): boolean {
    return this.#ackLiterals === 0 && this.#patternsIgnoreLast(ACK_NUMBERS, subject);
  }

  /** Whether all subjects with one more token after `prefix`, which ends in a dot, match alike. */
  ignoresTokenAfter(prefix: Latin1): boolean {
    effort.steps += this.#literals.size;
    for (const [subject] of this.#literals) {
      if (subject.startsWith(prefix) && !subject.includes(".", prefix.length)) return false;
    }
    return this.#patternsIgnoreLast(1, prefix);
  }

  /** Whether no pattern that could match has a literal among the subject's last `count` tokens. */
  #patternsIgnoreLast(count: number, subject: Latin1): boolean {
    const tokens = subject.split(".");
    let nodes = [this.#root];
    for (const [depth, token] of tokens.entries()) {
      const isIgnored = depth >= tokens.length - count;
      if (isIgnored && nodes.some((node) => node.hasLiterals)) return false;
      nodes = nodes.flatMap((node) => [node.partial ?? [], node.literal(token) ?? []].flat());
      effort.steps += nodes.length;
    }
    return true;
  }

  /** Whether any stored wildcard pattern overlaps `pattern`. Literal subjects are ignored. */
  collides(pattern: Latin1): boolean {
    let nodes = [this.#root];
    for (const token of pattern.split(".")) {
      const next: TrieNode<T>[] = [];
      for (const node of nodes) {
        if (node.full !== null) return true;
        if (node.partial !== null) next.push(node.partial);
        const same = node.literal(token);
        if (same !== null) next.push(same);
        else if (token === "*" || token === ">")
          for (const [, child] of node.literals) next.push(child);
      }
      effort.steps += next.length;
      if (token === ">" || next.length === 0) return next.length > 0;
      nodes = next;
    }
    return nodes.some(({ size }) => size > 0);
  }

  /**
   * Yields the values that `collides` would find, and null for each visited node. The trie may be
   * modified between steps.
   */
  *overlapping(pattern: Latin1): Generator<T | null> {
    const tokens = pattern.split(".");
    const open: [TrieNode<T>, number][] = [[this.#root, 0]];
    for (let next = open.pop(); next !== undefined; next = open.pop()) {
      const [node, depth] = next;
      const token = tokens[depth];
      yield null;
      if (token === undefined) yield* node.stable;
      else if (token === ">") for (const [, value] of walk(node)) yield value;
      else {
        yield* node.full?.stable ?? [];
        for (const child of [node.partial, node.literal(token)])
          if (child !== null) open.push([child, depth + 1]);
        for (const [, child] of token === "*" ? node.literals : []) {
          open.push([child, depth + 1]);
          yield null;
        }
      }
    }
  }

  *[Symbol.iterator](): IterableIterator<T> {
    for (const [, value] of this.#entries()) yield value;
  }

  /** Every value with its subject. */
  *#entries(): IterableIterator<[string, T]> {
    yield* walk(this.#root);
    for (const [subject, literal] of this.#literals) {
      if (!(literal instanceof Values)) yield [subject, literal];
      else for (const value of literal.stable) yield [subject, value];
    }
  }
}

function push<T>(found: TrieNode<T>[], node: TrieNode<T>): void {
  if (node.size > 0) found.push(node);
}

/** Yields every value with its subject. The trie may be modified between steps. */
function* walk<T>(root: TrieNode<T>): IterableIterator<[string, T]> {
  const open = [{ prefix: "", nodes: childrenOf(root) }];
  for (let last = open.at(-1); last !== undefined; last = open.at(-1)) {
    const next = last.nodes.next();
    if (next.done === true) {
      open.pop();
      continue;
    }
    let [token, node] = next.value;
    let subject = last.prefix + token;
    // Skip along unbranched chains, which can be thousands of tokens long, without stack entries.
    for (let sole = node.soleChild; sole !== null; sole = node.soleChild) {
      [token, node] = sole;
      subject += `.${token}`;
      effort.steps++;
    }
    effort.steps++;
    for (const value of node.stable) yield [subject, value];
    open.push({ prefix: `${subject}.`, nodes: childrenOf(node) });
  }
}

function* childrenOf<T>(node: TrieNode<T>): IterableIterator<[string, TrieNode<T>]> {
  if (node.partial !== null) yield ["*", node.partial];
  if (node.full !== null) yield [">", node.full];
  yield* node.literals;
}
