/** Finds colliding subjects in a list without comparing every pair. */

class Node {
  readonly children = new Map<string, Node>();
  /** The positions of the subjects that end here. */
  readonly ends: number[] = [];
}

export class SubjectSet {
  readonly #subjects: readonly string[];
  readonly #root = new Node();

  constructor(subjects: readonly string[]) {
    this.#subjects = subjects;
    for (const [position, subject] of subjects.entries()) {
      let node = this.#root;
      for (const token of subject.split(".")) {
        const child = node.children.get(token) ?? new Node();
        node.children.set(token, child);
        node = child;
      }
      node.ends.push(position);
    }
  }

  /** The first subject behind position `after` that shares a literal subject with this one. */
  findCollision(subject: string, after = -1): string | undefined {
    const tokens = subject.split(".");
    let first = Infinity;
    const take = (node: Node | undefined): void => {
      first = Math.min(first, node?.ends.find((position) => position > after) ?? Infinity);
    };
    let nodes = [this.#root];
    for (const token of tokens) {
      for (const node of nodes) take(node.children.get(">"));
      nodes = nodes.flatMap((node) => childrenMatching(node, token));
    }
    // A final `>` also matches everything further down.
    while (nodes.length > 0) {
      nodes.forEach(take);
      nodes = tokens.at(-1) === ">" ? nodes.flatMap((node) => childrenMatching(node, ">")) : [];
    }
    return first === Infinity ? undefined : this.#subjects[first];
  }
}

function childrenMatching({ children }: Node, token: string): Node[] {
  if (token === "*" || token === ">") return [...children.values()];
  return [children.get(token), children.get("*")].filter((child) => child !== undefined);
}
