/** Finds the name that someone probably meant with a mistyped verb, flag or option. */

/** The closest of `names`, or null if none is close. Letter case, `-` and `_` do not count. */
export function nearestName(typed: string, names: Iterable<string>): string | null {
  const word = folded(typed);
  // One mistake for every three letters, so that short words do not match everything.
  let allowed = Math.min(3, Math.floor(word.length / 3));
  let nearest: string | null = null;
  for (const name of names) {
    const other = folded(name);
    if (name === typed || Math.abs(other.length - word.length) > allowed) continue;
    const edits = editDistance(word, other);
    if (edits > allowed) continue;
    nearest = name;
    allowed = edits - 1;
  }
  return nearest;
}

const folded = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, "");

/** Counts insertions, deletions, replacements and swaps of neighbouring letters. */
function editDistance(a: string, b: string): number {
  const rows: number[][] = [];
  const at = (i: number, j: number): number => rows[i]?.[j] ?? Infinity;
  for (let i = 0; i <= a.length; i++) {
    const row = [i];
    rows.push(row);
    for (let j = 1; j <= b.length; j++) {
      const replaced = at(i - 1, j - 1) + (a[i - 1] === b[j - 1] ? 0 : 1);
      const isSwap = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const swapped = isSwap ? at(i - 2, j - 2) + 1 : Infinity;
      row.push(i === 0 ? j : Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, replaced, swapped));
    }
  }
  return at(a.length, b.length);
}
