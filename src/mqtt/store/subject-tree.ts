/** Values by literal subject, which can be searched with wildcards. */

interface Node<V> {
  value: V | undefined;
  children: Map<string, Node<V>> | undefined;
}

export class SubjectTree<V> {
  readonly #root: Node<V> = { value: undefined, children: undefined };

  get(subject: string): V | undefined {
    let node: Node<V> | undefined = this.#root;
    for (const token of subject.split(".")) node = node?.children?.get(token);
    return node?.value;
  }

  set(subject: string, value: V): void {
    let node = this.#root;
    for (const token of subject.split(".")) {
      const children = (node.children ??= new Map<string, Node<V>>());
      node = children.get(token) ?? { value: undefined, children: undefined };
      children.set(token, node);
    }
    node.value = value;
  }

  delete(subject: string): void {
    const path: [Node<V>, string][] = [];
    let node: Node<V> | undefined = this.#root;
    for (const token of subject.split(".")) {
      path.push([node, token]);
      node = node.children?.get(token);
      if (node === undefined) return;
    }
    node.value = undefined;
    for (const [parent, token] of path.toReversed()) {
      if (node.value !== undefined || (node.children?.size ?? 0) > 0) return;
      parent.children?.delete(token);
      node = parent;
    }
  }

  match(pattern: string): V[] {
    let nodes = [this.#root];
    const childrenOf = (node: Node<V>): Node<V>[] => [...(node.children?.values() ?? [])];
    for (const token of pattern.split(".")) {
      const isWild = token === "*" || token === ">";
      nodes = nodes.flatMap((node) =>
        isWild ? childrenOf(node) : (node.children?.get(token) ?? []),
      );
      if (token !== ">") continue;
      // The loop also visits the nodes that it appends.
      for (const node of nodes) for (const child of childrenOf(node)) nodes.push(child);
    }
    return nodes.map(({ value }) => value).filter((value) => value !== undefined);
  }
}
