/**
 * The other cluster members that keep a roster, remembered by name. While one is missing, its
 * offline devices cannot be listed, and a report must say so.
 */

/** Members whose name changes at each start must not fill the memory. The oldest is dropped. */
const MAX_MEMBERS = 256;
/** A member without a `server_name` has its ID as its name. */
const SERVER_ID = /^N(?:[A-Z2-7]{55}|PQ[235][A-Z2-7]{56,})$/;

export class KnownMembers {
  readonly #names = new Set<string>();
  readonly #changed: () => void;
  #connected: readonly string[] | null = null;

  constructor(changed: () => void) {
    this.#changed = changed;
  }

  get names(): string[] {
    return [...this.#names];
  }

  /** Empty on a server that is not in a cluster. */
  get missing(): string[] {
    const connected = this.#connected;
    return connected === null ? [] : this.names.filter((name) => !connected.includes(name));
  }

  restore(names: readonly string[]): void {
    for (const name of names) this.#names.add(name);
  }

  /** Takes the names of the members that serve their roster now. */
  update(connected: readonly string[]): void {
    this.#connected = connected;
    for (const name of connected) {
      if (this.#names.has(name)) continue;
      // A member without a name returns with a new ID.
      const former = SERVER_ID.test(name) && this.missing.find((one) => SERVER_ID.test(one));
      if (former) this.#names.delete(former);
      else if (this.#names.size >= MAX_MEMBERS) this.#names.delete(this.missing[0] ?? "");
      this.#names.add(name);
      this.#changed();
    }
  }

  forget(name: string): void {
    if (this.#names.delete(name)) this.#changed();
  }
}
