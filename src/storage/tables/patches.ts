/** HOT PATH. Changes to the cells of a paged table, in the order in which they were made. */

/** The fields of an entry. `EARLIER` is the position of the page's previous entry, or 0. */
const [ROW, CELL, VALUE, EARLIER, FIELDS] = [0, 1, 2, 3, 4];

export class Patches {
  count = 0;
  /** The first entry is unused. */
  #entries = new Int32Array(4 * FIELDS);
  /** The position of each page's last entry. */
  readonly #lasts: Int32Array;
  readonly #shift: number;

  constructor({ pages, shift }: { readonly pages: number; readonly shift: number }) {
    this.#lasts = new Int32Array(pages);
    this.#shift = shift;
  }

  /** The pages that have changes. */
  get pages(): number[] {
    return [...this.#lasts.keys()].filter((page) => this.#lasts[page] !== 0);
  }

  /** `cell` is a position in the row's page. */
  add(row: number, cell: number, value: number): void {
    const at = ++this.count * FIELDS;
    if (at === this.#entries.length) {
      const grown = new Int32Array(2 * at);
      grown.set(this.#entries);
      this.#entries = grown;
    }
    const entries = this.#entries;
    entries[at + ROW] = row;
    entries[at + CELL] = cell;
    entries[at + VALUE] = value;
    entries[at + EARLIER] = this.#lasts[row >> this.#shift] as number;
    this.#lasts[row >> this.#shift] = at;
  }

  each(visit: (row: number, cell: number, value: number) => void): void {
    const entries = this.#entries;
    for (let at = FIELDS; at <= this.count * FIELDS; at += FIELDS)
      visit(
        entries[at + ROW] as number,
        entries[at + CELL] as number,
        entries[at + VALUE] as number,
      );
  }

  applyTo(page: number, cells: Int32Array): void {
    const entries = this.#entries;
    const newestFirst: number[] = [];
    for (let at = this.#lasts[page] as number; at !== 0; at = entries[at + EARLIER] as number)
      newestFirst.push(at);
    for (const at of newestFirst.toReversed())
      cells[entries[at + CELL] as number] = entries[at + VALUE] as number;
  }
}
