/**
 * Values by literal subject, which can be searched with wildcards.
 *
 * The tree has a branch only where subjects differ, so it has fewer branches than values, however
 * many tokens the subjects have. Every node knows its whole subject, so a search stays valid while
 * branches are added and removed around it.
 */
import { latin1, latin1Bytes } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import { TextMap } from "./text-map.ts";

interface Named {
  readonly subject: string;
}

/** The key of the value whose subject ends at a branch. No token contains a dot. */
const END = ".";
const DOT = 46;
const CHARACTERS_PER_STEP = 64;

class Branch<V> {
  /** The tokens that all subjects below share. */
  readonly subject: string;
  /** The position of the token that selects a child. */
  readonly next: number;
  readonly children = new TextMap<Branch<V> | V>();

  constructor(subject: string, next = subject.length + 1) {
    this.subject = subject;
    this.next = next;
  }

  keyOf(subject: string): string {
    const { next } = this;
    return next > subject.length ? END : subject.slice(next, tokenEnd(subject, next));
  }
}

export class SubjectTree<V extends Named> {
  readonly #root = new Branch<V>("", 0);

  get(subject: string): V | undefined {
    let node: Branch<V> | V | undefined = this.#root;
    for (; node instanceof Branch; effort.steps++) node = node.children.get(node.keyOf(subject));
    return node?.subject === subject ? node : undefined;
  }

  /** Adds a value, or replaces the one with the same subject. */
  set(value: V): void {
    const { subject } = value;
    for (let parent = this.#root; ; effort.steps++) {
      const key = parent.keyOf(subject);
      const node = parent.children.get(key);
      if (node === undefined) return parent.children.add(copied(key), value);
      if (!(node instanceof Branch) && node.subject === subject)
        return void parent.children.set(key, value);
      const shared = sharedEnd(node.subject, subject, parent.next + key.length);
      if (node instanceof Branch && shared === node.subject.length) {
        parent = node;
        continue;
      }
      const fork = new Branch<V>(copied(subject.slice(0, shared)));
      fork.children.add(copied(fork.keyOf(node.subject)), node);
      parent.children.set(key, fork);
      parent = fork;
    }
  }

  delete(subject: string): void {
    let above: Branch<V> | null = null;
    let parent = this.#root;
    let node = parent.children.get(parent.keyOf(subject));
    for (; node instanceof Branch; node = parent.children.get(parent.keyOf(subject))) {
      above = parent;
      parent = node;
    }
    if (node?.subject !== subject) return;
    parent.children.delete(parent.keyOf(subject));
    if (above === null || parent.children.size > 1) return;
    for (const last of parent.children.values()) above.children.set(above.keyOf(subject), last);
  }

  /**
   * Yields the values that a pattern matches, and null for every other node that it visits, so that
   * the caller can pause. A subject comes before those below it. Values that are added meanwhile may
   * be skipped.
   */
  *match(pattern: string): Generator<V | null, void, void> {
    const tokens = pattern.split(".");
    const open = [levelOf(this.#root, tokens, 0)];
    for (let level = open.at(-1); level !== undefined; level = open.at(-1)) {
      const next = level.nodes.next();
      if (next.done === true) {
        open.pop();
        continue;
      }
      const node = next.value;
      const depth = depthAfter(node.subject, level.at, tokens, level.depth);
      const isBranch = node instanceof Branch;
      if (isBranch && depth >= 0) open.push(levelOf(node, tokens, depth));
      // A branch that was removed during the search may still hold a replaced value.
      yield !isBranch && depth >= tokens.length ? (this.get(node.subject) ?? null) : null;
    }
  }
}

interface Level<V> {
  readonly nodes: Iterator<Branch<V> | V>;
  /** The position in their subjects, and the number of the pattern's tokens before it. */
  readonly at: number;
  readonly depth: number;
}

function levelOf<V>(branch: Branch<V>, tokens: readonly string[], depth: number): Level<V> {
  const { children, next: at } = branch;
  const token = depth === Infinity ? ">" : (tokens[depth] ?? END);
  if (token === ">" && children.has(END)) return { nodes: parentFirst(branch), at, depth };
  if (token === "*" || token === ">") return { nodes: children.values(), at, depth };
  const child = children.get(token);
  return { nodes: (child === undefined ? [] : [child]).values(), at, depth };
}

function* parentFirst<V>({ children }: Branch<V>): Generator<Branch<V> | V> {
  const parent = children.get(END);
  if (parent !== undefined) yield parent;
  for (const [key, child] of children) if (key !== END) yield child;
}

/**
 * Compares the rest of a subject with the pattern's tokens from `depth` on. Returns the new depth,
 * Infinity once `>` has matched, or -1 if they differ.
 */
function depthAfter(subject: string, at: number, tokens: readonly string[], depth: number): number {
  for (; at <= subject.length && depth !== Infinity; depth++) {
    const token = tokens[depth];
    if (token === ">") return Infinity;
    const end = tokenEnd(subject, at);
    effort.steps += 1 + Math.floor((end - at) / CHARACTERS_PER_STEP);
    if (token !== "*" && (token?.length !== end - at || !subject.startsWith(token, at))) return -1;
    at = end + 1;
  }
  return depth;
}

function tokenEnd(subject: string, start: number): number {
  const dot = subject.indexOf(".", start);
  return dot < 0 ? subject.length : dot;
}

/** The end of the last token that two subjects share. A shared token ends at `from`. */
function sharedEnd(a: string, b: string, from: number): number {
  for (let at = from, shared = from; ; at++) {
    const c = at < a.length ? a.charCodeAt(at) : DOT;
    if (c !== (at < b.length ? b.charCodeAt(at) : DOT)) return shared;
    if (c === DOT) shared = at;
    if (at === a.length || at === b.length) return shared;
  }
}

/** A slice would keep the whole subject in memory after its value is deleted. */
function copied(text: string): string {
  return latin1(latin1Bytes(text), 0, text.length);
}
