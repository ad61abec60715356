/** Whose the open requests of one cache are, so that caches of different kinds give way as fairly as one. */

interface Holder {
  readonly asker: { readonly account?: string; readonly user: string };
  readonly weight: number;
}

/** Bytes of an account, and of its heaviest user. */
interface Held {
  readonly all: number;
  readonly user: number;
}

const NOTHING: Held = { all: 0, user: 0 };

export class Holdings {
  /** The account that holds most. */
  readonly heaviest: string = "";
  readonly #accounts = new Map<string, Held>();

  constructor(holders: Iterable<Holder>) {
    const users = new Map<string, Map<string, number>>();
    for (const { asker, weight } of holders) {
      const { account = "", user } = asker;
      const own = users.get(account) ?? new Map<string, number>();
      const sum = (own.get(user) ?? 0) + weight;
      users.set(account, own.set(user, sum));
      const before = this.of(account);
      const held = { all: before.all + weight, user: Math.max(before.user, sum) };
      if (held.all > this.of(this.heaviest).all) this.heaviest = account;
      this.#accounts.set(account, held);
    }
  }

  of(account: string): Held {
    return this.#accounts.get(account) ?? NOTHING;
  }
}

/** Of the accounts that hold most in one of them, the one that holds most in all. */
export function heaviestOf(all: readonly Holdings[]): string {
  const sum = (account: string): number => all.reduce((n, one) => n + one.of(account).all, 0);
  return all.map(({ heaviest }) => heaviest).reduce((a, b) => (sum(b) > sum(a) ? b : a));
}
