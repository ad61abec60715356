/**
 * The weight that each leaf link of an account was told for one key. Nearly all are told the same, so this is a short
 * list of weights, each with a bit for every link's slot. Null: nobody was told anything.
 */

/** So many fit a small integer of V8. */
const BITS = 30;

export interface AnnouncedWeights {
  readonly weight: number;
  /** How many bits are set. */
  links: number;
  readonly bits: number[];
  next: AnnouncedWeights | null;
}

/** 0: nothing. */
export function toldTo(list: AnnouncedWeights | null, slot: number): number {
  for (let told = list; told !== null; told = told.next) if (has(told, slot)) return told.weight;
  return 0;
}

/** Notes what a link knows from now on; returns what stands in place of `list`. */
export function withTold(
  list: AnnouncedWeights | null,
  slot: number,
  weight: number,
): AnnouncedWeights | null {
  let first = list;
  let before: AnnouncedWeights | null = null;
  let same: AnnouncedWeights | null = null;
  for (let told = list; told !== null; told = told.next) {
    if (has(told, slot)) flip(told, slot, -1);
    if (told.weight === weight) same = told;
    if (told.links > 0 || told === same) before = told;
    else if (before === null) first = told.next;
    else before.next = told.next;
  }
  if (weight === 0) return first;
  if (same === null) first = same = { weight, links: 0, bits: [0], next: first };
  flip(same, slot, 1);
  return first;
}

/** These slots, for `withoutAll`. */
export function maskOf(slots: readonly number[]): readonly number[] {
  const all: AnnouncedWeights = { weight: 0, links: 0, bits: [], next: null };
  for (const slot of slots) flip(all, slot, 1);
  return all.bits;
}

/** Forgets what many links were told; returns what stands in place of `list`. */
export function withoutAll(
  list: AnnouncedWeights | null,
  mask: readonly number[],
): AnnouncedWeights | null {
  let first = list;
  let before: AnnouncedWeights | null = null;
  for (let told = list; told !== null; told = told.next) {
    const { bits } = told;
    for (let word = Math.min(bits.length, mask.length) - 1; word >= 0; word--) {
      let gone = (bits[word] as number) & (mask[word] as number);
      bits[word] = (bits[word] as number) ^ gone;
      for (; gone !== 0; gone &= gone - 1) told.links--;
    }
    if (told.links > 0) before = told;
    else if (before === null) first = told.next;
    else before.next = told.next;
  }
  return first;
}

function has({ bits }: AnnouncedWeights, slot: number): boolean {
  return (((bits[Math.floor(slot / BITS)] ?? 0) >> (slot % BITS)) & 1) === 1;
}

function flip(told: AnnouncedWeights, slot: number, links: 1 | -1): void {
  const { bits } = told;
  const word = Math.floor(slot / BITS);
  while (bits.length <= word) bits.push(0);
  bits[word] = (bits[word] as number) ^ (1 << (slot % BITS));
  told.links += links;
}
