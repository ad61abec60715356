/** Limits how many asynchronous operations run at the same time. */

/**
 * Runs `work` for each item, `width` at a time. It rejects with the first failure, but only when no
 * work is running. After a failure it begins no more, unless `onFailure` is "continue".
 */
export async function inParallel<T>(
  items: readonly T[],
  width: number,
  work: (item: T) => Promise<unknown>,
  onFailure: "stop" | "continue" = "stop",
): Promise<void> {
  const failures: unknown[] = [];
  let next = 0;
  const mayBegin = (): boolean => failures.length === 0 || onFailure === "continue";
  const worker = async (): Promise<void> => {
    while (next < items.length && mayBegin())
      await work(items[next++] as T).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: Math.min(width, items.length) }, worker));
  if (failures.length > 0) throw failures[0];
}
