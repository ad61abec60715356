/**
 * HOT PATH. Finds the sequences that two runs have used, among the runs that are too old for a status.
 * Names repeat, so the ranges of two names may overlap on a healthy device.
 */

const PAGE_SIZE = 4096;
/** The two letters of a run's name. */
const RUN_MASK = 0xffff;

export class OlderRuns {
  /** By run, when the hub stored its last reading. */
  readonly #lastTimes = new Map<number, number>();
  /** By run, the lowest sequence that another run has too, and that run. */
  readonly #shared = new Map<number, { readonly seq: number; readonly rival: number }>();
  /** A page with one run needs only that run's name, and a bit for each sequence. */
  readonly #pages = new Map<
    number,
    { readonly run: number; readonly bits: Uint8Array } | Uint16Array
  >();

  add(code: number, seq: number, time: number): void {
    const run = code & RUN_MASK;
    if (time > (this.#lastTimes.get(run) ?? 0)) this.#lastTimes.set(run, time);
    const [number, at] = [Math.floor(seq / PAGE_SIZE), seq % PAGE_SIZE];
    let page = this.#pages.get(number);
    if (page === undefined)
      this.#pages.set(number, (page = { run, bits: new Uint8Array(PAGE_SIZE / 8) }));
    if (!(page instanceof Uint16Array)) {
      if (page.run === run) {
        page.bits[at >> 3] = (page.bits[at >> 3] as number) | (1 << (at & 7));
        return;
      }
      this.#pages.set(number, (page = expanded(page.run, page.bits)));
    }
    const rival = page[at] as number;
    page[at] = run;
    if (rival !== 0 && rival !== run && seq < (this.#shared.get(run)?.seq ?? Infinity))
      this.#shared.set(run, { seq, rival });
  }

  /** For each such pair of runs: the first shared sequence, and when the hub stored the last reading of both. */
  get conflicts(): { seq: number; lastTime: number }[] {
    const lastOf = (run: number): number => this.#lastTimes.get(run) ?? 0;
    return Array.from(this.#shared, ([run, { seq, rival }]) => {
      return { seq, lastTime: Math.max(lastOf(run), lastOf(rival)) };
    });
  }
}

const expanded = (run: number, bits: Uint8Array): Uint16Array =>
  new Uint16Array(PAGE_SIZE).map((_, at) => (((bits[at >> 3] as number) >> (at & 7)) & 1) * run);
