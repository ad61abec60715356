/** The default size of memory streams follows the memory limit of the container. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "../../../src/server/index.ts";

const MIB = 2 ** 20;

for (const [limit, expected] of [
  [64, 8],
  [128, 24],
  [256, 152],
  [512, 384],
] as const) {
  test(`memory streams may hold ${expected} MiB in a container of ${limit} MiB`, async (t) => {
    t.mock.method(process, "constrainedMemory", () => limit * MIB);
    const server = await startServer({ jetstream: true, httpPort: -1 });
    t.after(() => server.stop());
    const response = await fetch(`${server.monitoringUrl}/jsz`);
    const { config } = (await response.json()) as { config: { max_memory: number } };
    equal(config.max_memory, expected * MIB);
  });
}
