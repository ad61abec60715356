/** Groups subjects that differ only in a number, a time or an ID. */

const VARIABLE_TOKEN = /^\d+$|^(?:\D*\d){4}/;
const MAX_NAMED = 3;
const MAX_LENGTH = 120;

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
  return most
    .filter(({ sum }) => 10 * sum >= (most[0]?.sum ?? 0))
    .map(({ label }) => (label.length > MAX_LENGTH ? `${label.slice(0, MAX_LENGTH)}...` : label));
}
