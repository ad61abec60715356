/**
 * Preloaded into a server, it counts the syncs and the bytes written to files, and prints them as JSON at
 * the exit. A message from the parent fetches and resets them. All of Node's file functions end in the calls below.
 */
import { writeSync } from "node:fs";

const binding = (process as unknown as { binding(name: string): object }).binding("fs");
const counts = { syncs: 0, "bytes written": 0 };

function watch(
  name: string,
  count: keyof typeof counts,
  amount: (...args: never[]) => number,
): void {
  const original: unknown = Reflect.get(binding, name);
  if (typeof original !== "function") return;
  Reflect.set(binding, name, (target: unknown, ...args: never[]): unknown => {
    if (target !== 1 && target !== 2) counts[count] += amount(...args);
    return Reflect.apply(original, binding, [target, ...args]);
  });
}

for (const name of ["fsync", "fdatasync"]) watch(name, "syncs", () => 1);
for (const name of ["writeString", "writeFileUtf8"])
  watch(name, "bytes written", (text: string) => Buffer.byteLength(text));
watch("writeBuffer", "bytes written", (_bytes: Uint8Array, _at: number, length: number) => length);
watch("writeBuffers", "bytes written", (parts: Uint8Array[]) =>
  parts.reduce((sum, { length }) => sum + length, 0),
);

process.on("message", () => {
  process.send?.(counts);
  counts.syncs = counts["bytes written"] = 0;
});
process.channel?.unref();
process.on("exit", () => writeSync(1, JSON.stringify(counts)));
