/**
 * Stores the weight announced to each leaf link for one interest key. Nearly all links get the same
 * weight, so this is a short list of weights, each with a bitset of link slots. Null is the empty
 * list.
 */

/** The bits per word, chosen so that a word fits a V8 small integer. */
const BITS = 30;

export interface AnnouncedWeights {
  readonly weight: number;
  /** How many bits are set. */
  links: number;
  /** The words before this one are empty and not stored. Many keys are announced to one link only. */
  firstWord: number;
  bits: number[];
  next: AnnouncedWeights | null;
}

/** The weight announced to the link in `slot`; 0 if none. */
export function weightOf(list: AnnouncedWeights | null, slot: number): number {
  for (let node = list; node !== null; node = node.next) if (has(node, slot)) return node.weight;
  return 0;
}

/** The slots that were told any weight. */
export function slotsOf(list: AnnouncedWeights | null): number[] {
  const slots: number[] = [];
  for (let node = list; node !== null; node = node.next)
    for (let word = 0; word < node.bits.length; word++)
      for (let rest = node.bits[word] as number; rest !== 0; rest &= rest - 1)
        slots.push((node.firstWord + word) * BITS + 31 - Math.clz32(rest & -rest));
  return slots;
}

/** Records the weight announced to `slot`. Returns the new head of the list. */
export function withWeight(
  list: AnnouncedWeights | null,
  slot: number,
  weight: number,
): AnnouncedWeights | null {
  let first = list;
  let before: AnnouncedWeights | null = null;
  let same: AnnouncedWeights | null = null;
  for (let node = list; node !== null; node = node.next) {
    if (has(node, slot)) flip(node, slot, -1);
    if (node.weight === weight) same = node;
    if (node.links > 0 || node === same) before = node;
    else if (before === null) first = node.next;
    else before.next = node.next;
  }
  if (weight === 0) return first;
  if (same === null)
    first = same = { weight, links: 0, firstWord: Math.floor(slot / BITS), bits: [0], next: first };
  flip(same, slot, 1);
  return first;
}

/** Builds the bitset of these slots for `withoutAll`. */
export function maskOf(slots: readonly number[]): readonly number[] {
  const all: AnnouncedWeights = { weight: 0, links: 0, firstWord: 0, bits: [], next: null };
  for (const slot of slots) flip(all, slot, 1);
  return all.bits;
}

/** Removes all slots in `mask`. Returns the new head of the list. */
export function withoutAll(
  list: AnnouncedWeights | null,
  mask: readonly number[],
): AnnouncedWeights | null {
  let first = list;
  let before: AnnouncedWeights | null = null;
  for (let node = list; node !== null; node = node.next) {
    const { bits, firstWord } = node;
    for (let word = Math.min(bits.length, mask.length - firstWord) - 1; word >= 0; word--) {
      let gone = (bits[word] as number) & (mask[firstWord + word] as number);
      bits[word] = (bits[word] as number) ^ gone;
      for (; gone !== 0; gone &= gone - 1) node.links--;
    }
    if (node.links > 0) before = node;
    else if (before === null) first = node.next;
    else before.next = node.next;
  }
  return first;
}

function has({ bits, firstWord }: AnnouncedWeights, slot: number): boolean {
  const word = Math.floor(slot / BITS) - firstWord;
  return word >= 0 && (((bits[word] ?? 0) >> (slot % BITS)) & 1) === 1;
}

function flip(node: AnnouncedWeights, slot: number, links: 1 | -1): void {
  if (slot < node.firstWord * BITS) {
    node.bits = Array.from({ length: node.firstWord }, () => 0).concat(node.bits);
    node.firstWord = 0;
  }
  const { bits } = node;
  const word = Math.floor(slot / BITS) - node.firstWord;
  while (bits.length <= word) bits.push(0);
  bits[word] = (bits[word] as number) ^ (1 << (slot % BITS));
  node.links += links;
}
