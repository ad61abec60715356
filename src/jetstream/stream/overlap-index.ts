/** Finds colliding subjects in a list without comparing every pair. */
import { each, effort, type Task, textsCollide } from "../../core/index.ts";
import { refuseIf } from "./config.ts";

/** These bound the memory and the time that one request can take. */
const MAX_NODES = 100_000;
const MAX_VISITS = 500_000;
const TOO_COMPLEX = "too many subjects or wildcards to check for overlaps";

class Node {
  readonly children = new Map<string, Node>();
  /** The positions of the subjects that end here. */
  readonly ends: number[] = [];
}

/** Throws the error for an invalid config if the list is too large to check. */
export class OverlapIndex {
  readonly #root = new Node();
  #nodes = 0;
  #visits = 0;

  static *of(subjects: readonly string[]): Task<OverlapIndex> {
    const index = new OverlapIndex();
    yield* each(subjects.entries(), ([position, subject]) => index.#add(subject, position));
    return index;
  }

  /** The positions, in ascending order, of the subjects that share a literal subject with this. */
  collisions(subject: string): number[] {
    const tokens = subject.split(".", MAX_NODES);
    effort.steps += 16 + tokens.length;
    const found = new Set<Node | undefined>();
    let nodes = [this.#root];
    for (const token of tokens) {
      if (nodes.length === 0) break;
      for (const node of nodes) found.add(node.children.get(">"));
      nodes = this.#descend(nodes, token);
    }
    while (nodes.length > 0) {
      for (const node of nodes) found.add(node);
      // A final `>` also matches everything further down.
      nodes = tokens.at(-1) === ">" ? this.#descend(nodes, ">") : [];
    }
    const positions = [...found].flatMap((node) => node?.ends ?? []);
    this.#count(positions.length);
    return positions.sort((a, b) => a - b);
  }

  #add(subject: string, position: number): void {
    let node = this.#root;
    const tokens = subject.split(".", MAX_NODES + 1);
    refuseIf(tokens.length > MAX_NODES, TOO_COMPLEX);
    for (const token of tokens) {
      let child = node.children.get(token);
      if (child === undefined) {
        refuseIf(++this.#nodes > MAX_NODES, TOO_COMPLEX);
        node.children.set(token, (child = new Node()));
      }
      node = child;
    }
    node.ends.push(position);
    effort.steps += 8 * tokens.length;
  }

  #descend(nodes: readonly Node[], token: string): Node[] {
    const next = nodes.flatMap(({ children }) =>
      token === "*" || token === ">"
        ? [...children.values()]
        : [children.get(token), children.get("*")].filter((child) => child !== undefined),
    );
    this.#count(next.length);
    return next;
  }

  #count(visits: number): void {
    this.#visits += visits;
    effort.steps += 8 + 2 * visits;
    refuseIf(this.#visits > MAX_VISITS, TOO_COMPLEX);
  }
}

/** Up to this many subjects are compared directly, which is cheaper than an index. */
const MAX_COMPARED = 8;

/** Makes a test for whether a subject collides with one of these. */
export function* overlapTest(subjects: readonly string[]): Task<(other: string) => boolean> {
  if (subjects.length <= MAX_COMPARED)
    return (other) => subjects.some((own) => textsCollide(own, other));
  const index = yield* OverlapIndex.of(subjects);
  return (other) => index.collisions(other).length > 0;
}
