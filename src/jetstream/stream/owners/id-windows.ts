/** A duplicate window for each owner, so that no owner's IDs can match or evict those of another. */
import { effort, type HashKey, type Latin1 } from "../../../core/index.ts";
import type { AccountMemory } from "../../base/memory.ts";
import type { MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import { IdWindow, newHashKey, SMALL_WINDOW } from "../publish/id-window.ts";
import type { OwnerNames } from "./names.ts";

/** An estimate for a window's tables and its entry in the map. */
const WINDOW_OVERHEAD = 1024;
/** The memory is charged and freed in units of this size. */
const UNIT_BYTES = 16 * 1024;
/** A shortage visits every window, so it frees at least this much for each. */
const FREED_PER_WINDOW = 128;
/** The part of their memory that the owners' IDs leave free for other IDs, and that of the subjects. */
const [ID_RESERVE, SUBJECT_RESERVE] = [1 / 4, 1 / 16];
/** IDs that take less than this part of the subjects' memory do not give way to them. */
const ASSURED_PART = 1 / 32;

/** The streams of an account share one budget, so a shortage in one may be another's fault. */
const byAccount = new WeakMap<AccountMemory, Set<OwnerWindows>>();

function isShort({ messageIds, subjects }: AccountMemory): boolean {
  if (!messageIds.admits(UNIT_BYTES + messageIds.used * ID_RESERVE)) return true;
  if (messageIds.used <= Math.max(4 * UNIT_BYTES, subjects.used * ASSURED_PART)) return false;
  return !subjects.admits(subjects.used * SUBJECT_RESERVE);
}

export class OwnerWindows {
  readonly #memory: AccountMemory;
  readonly #names: OwnerNames;
  readonly #hashKey: HashKey;
  readonly #peers: Set<OwnerWindows>;
  readonly #windows = new Map<Latin1, IdWindow>();
  /** The result of the last lookup. */
  #name: Latin1 | null = null;
  #window: IdWindow | undefined;
  #uncharged = 0;
  /** The names that the current sweep has yet to visit. */
  #unswept: Latin1[] = [];

  constructor({ memory, host }: StreamContext, names: OwnerNames) {
    this.#memory = memory;
    this.#names = names;
    this.#hashKey = newHashKey(() => host.random());
    this.#peers = (byAccount.get(memory) ?? new Set<OwnerWindows>()).add(this);
    byAccount.set(memory, this.#peers);
  }

  get isEmpty(): boolean {
    return this.#windows.size === 0;
  }

  /** HOT PATH. Messages without an owner share one window. */
  windowOf(view: MessageView): IdWindow | undefined {
    const name = this.#names.of(view);
    if (name !== this.#name) this.#window = this.#windows.get((this.#name = name));
    return this.#window;
  }

  /** HOT PATH. */
  add(id: Latin1, view: MessageView): void {
    const window = this.windowOf(view) ?? this.#open(this.#names.of(view));
    const before = window.bytes;
    window.add(id, view);
    if ((this.#uncharged += window.bytes - before) < UNIT_BYTES) return;
    this.#charge();
    if (isShort(this.#memory)) this.#makeRoom();
  }

  /** Evicts expired IDs. Returns false if the effort has reached `until` before the last window. */
  sweep(isExpired: (window: IdWindow) => boolean, until: number): boolean {
    if (this.#unswept.length === 0) this.#unswept = [...this.#windows.keys()];
    const goes = (window: IdWindow): boolean => ++effort.steps < until && isExpired(window);
    for (let name = this.#unswept.at(-1); name !== undefined; name = this.#unswept.at(-1)) {
      this.#evictWhile(name, goes);
      if (effort.steps >= until) break;
      this.#unswept.pop();
    }
    this.#charge();
    return this.#unswept.length === 0;
  }

  close(): void {
    for (const { bytes } of this.#windows.values()) this.#uncharged -= WINDOW_OVERHEAD + bytes;
    this.#charge();
    this.#peers.delete(this);
  }

  #open(name: Latin1): IdWindow {
    this.#window = new IdWindow(this.#hashKey, SMALL_WINDOW);
    this.#windows.set(name, this.#window);
    this.#uncharged += WINDOW_OVERHEAD;
    return this.#window;
  }

  /** A window with over half of the IDs loses its oldest. Otherwise all from the average size up do. */
  #makeRoom(): void {
    const all = [...this.#peers].flatMap((peer) =>
      Array.from(peer.#windows, ([name, { bytes }]) => ({ peer, name, bytes })),
    );
    const total = sumOf(all);
    const largest = all.find(({ bytes }) => 2 * bytes > total);
    const payers = largest ? [largest] : all.filter(({ bytes }) => bytes * all.length >= total);
    // Other streams may hold the memory, and evicting the last few IDs here would not help.
    const wanted = Math.min(2 * UNIT_BYTES + all.length * FREED_PER_WINDOW, total - UNIT_BYTES);
    const kept = 1 - wanted / sumOf(payers);
    for (const { peer, name, bytes } of payers)
      peer.#evictWhile(name, (window) => window.bytes > bytes * kept);
    for (const peer of this.#peers) peer.#charge();
    effort.steps += all.length;
  }

  #evictWhile(name: Latin1, goes: (window: IdWindow) => boolean): void {
    const window = this.#windows.get(name);
    if (window === undefined) return;
    const before = window.bytes;
    while (window.findOldest() && goes(window)) window.evictOldest();
    this.#uncharged += window.bytes - before;
    if (window.size > 0) return;
    this.#windows.delete(name);
    this.#uncharged -= WINDOW_OVERHEAD;
    this.#name = null;
  }

  #charge(): void {
    this.#memory.messageIds.charge(this.#uncharged);
    this.#uncharged = 0;
  }
}

const sumOf = (windows: readonly { readonly bytes: number }[]): number =>
  windows.reduce((sum, { bytes }) => sum + bytes, 0);
