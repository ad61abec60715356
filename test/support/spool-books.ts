/** The equation of a spool: recovered plus added equals stored plus all counters. */
type Counts = Readonly<Record<string, number>>;

interface Books {
  readonly msgs: number;
  readonly replaced: number;
  readonly damaged: number;
  readonly discarded: Counts;
  readonly confirmed?: Counts;
  readonly removed?: Counts;
}

export function accounted({
  msgs,
  replaced,
  damaged,
  discarded,
  confirmed,
  removed,
}: Books): number {
  const counters = [discarded, confirmed, removed].flatMap((one) => Object.values(one ?? {}));
  return counters.reduce((sum, count) => sum + count, msgs + replaced + damaged);
}
