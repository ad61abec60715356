/** Lets the runner measure other rows while a load only waits. The load's row must have `idles` set. */
import { once } from "node:events";

/** @template T @param {() => Promise<T>} wait */
export async function whileIdle(wait) {
  process.send?.("idle");
  const result = await wait();
  process.send?.("busy");
  await once(process, "message");
  return result;
}
