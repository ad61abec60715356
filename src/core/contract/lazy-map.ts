/**
 * A map that is created with its first entry. An empty `Map` takes about 180 bytes. A hub has two
 * dozen maps for each device's spool, and most stay empty.
 */

/** Only `withEntry` adds to it, so that the shared `NO_ENTRIES` stays empty. */
export type LazyMap<K, V> = ReadonlyMap<K, V> & Pick<Map<K, V>, "delete" | "clear">;

export const NO_ENTRIES: LazyMap<never, never> = new Map<never, never>();

/** Sets an entry. Keep the result in place of `map`: a reference from before the first entry stays empty. */
export function withEntry<K, V>(map: LazyMap<K, V>, key: K, value: V): LazyMap<K, V> {
  return (map === NO_ENTRIES ? new Map<K, V>() : (map as Map<K, V>)).set(key, value);
}
