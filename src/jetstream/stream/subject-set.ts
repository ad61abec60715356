/** Finds colliding subjects in a list without comparing every pair. */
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
export class SubjectSet {
  readonly #root = new Node();
  #visits = 0;

  constructor(subjects: readonly string[]) {
    let nodes = 0;
    for (const [position, subject] of subjects.entries()) {
      let node = this.#root;
      for (const token of subject.split(".")) {
        let child = node.children.get(token);
        if (child === undefined) {
          refuseIf(++nodes > MAX_NODES, TOO_COMPLEX);
          node.children.set(token, (child = new Node()));
        }
        node = child;
      }
      node.ends.push(position);
    }
  }

  /** The positions, in ascending order, of the subjects that share a literal subject with this. */
  collisions(subject: string): number[] {
    const tokens = subject.split(".");
    const found = new Set<Node | undefined>();
    let nodes = [this.#root];
    for (const token of tokens) {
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
    refuseIf(this.#visits > MAX_VISITS, TOO_COMPLEX);
  }
}
