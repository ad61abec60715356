/** Groups subjects that differ only in a number, a time or an ID. */

const VARIABLE_TOKEN = /^\d+$|^(?:\D*\d){4}/;
const MAX_NAMED = 3;
const MAX_LENGTH = 120;
const MAX_DEPTH = 16;

/** Replaces each token that is a number, or has four digits, by `*`. The first `kept` tokens stay. */
export function shapeOf(subject: string, kept: number): string {
  const tokens = subject.split(".");
  return tokens
    .map((token, i) => (i >= kept && VARIABLE_TOKEN.test(token) ? "*" : token))
    .join(".");
}

/** The few groups with the largest sums, shortened for display. A group of one shows its subject. */
export function busiestSubjects(
  amounts: Iterable<readonly [subject: string, amount: number]>,
  kept: number,
): string[] {
  const groups = new Map<string, { label: string; sum: number }>();
  for (const [subject, amount] of amounts) {
    const shape = shapeOf(subject, kept);
    const known = groups.get(shape);
    groups.set(shape, { label: known ? shape : subject, sum: (known?.sum ?? 0) + amount });
  }
  const most = [...groups.values()].sort((a, b) => b.sum - a.sum).slice(0, MAX_NAMED);
  const largest = most[0]?.sum ?? 0;
  const total = [...groups.values()].reduce((all, { sum }) => all + sum, 0);
  // IDs that do not look like numbers form many small groups, and only their prefix describes them.
  const prefix = 10 * largest < total ? commonPrefix(groups, total / 2) : [];
  if (prefix.length > kept) return [shortened(`${prefix.join(".")}.>`)];
  return most.filter(({ sum }) => 10 * sum >= largest).map(({ label }) => shortened(label));
}

const shortened = (label: string): string =>
  label.length > MAX_LENGTH ? `${label.slice(0, MAX_LENGTH)}...` : label;

/** The tokens of the longest prefix whose shapes have a sum above `least`. */
function commonPrefix(groups: ReadonlyMap<string, { sum: number }>, least: number): string[] {
  const prefix: string[] = [];
  let rows = Array.from(groups, ([shape, { sum }]) => ({
    tokens: shape.split(".", MAX_DEPTH),
    sum,
  }));
  for (let depth = 0; ; depth++) {
    const sums = new Map<string | undefined, number>();
    for (const { tokens, sum } of rows)
      sums.set(tokens[depth], (sums.get(tokens[depth]) ?? 0) + sum);
    const token = [...sums].find(([, sum]) => sum > least)?.[0];
    if (token === undefined) return prefix;
    prefix.push(token);
    rows = rows.filter(({ tokens }) => tokens[depth] === token);
  }
}
