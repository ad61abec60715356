/** Streams in memory keep their default limit in a small container, but cannot exhaust it. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { type StartOptions, startServer } from "../../../../src/server/index.ts";
import { memoryGuard } from "../../../../src/server/jetstream/memory-guard.ts";

const MIB = 2 ** 20;
const MESSAGE = new Uint8Array(MIB - 100);

/** Simulates a container. The test sets how much memory the process uses. */
function container(t: TestContext, mebibytes: number) {
  const usage = { mebibytes: 70 };
  t.mock.method(process, "constrainedMemory", () => mebibytes * MIB);
  t.mock.method(process.memoryUsage, "rss", () => usage.mebibytes * MIB);
  return usage;
}

async function start(t: TestContext, options: StartOptions) {
  const log: string[] = [];
  const server = await startServer({
    streamsInMemory: true,
    ...options,
    log: (_, text) => log.push(text),
  });
  t.after(() => server.stop());
  const manager = await jetstreamManager(await server.connect());
  const publish = async (count: number) => {
    for (let i = 0; i < count; i++) await manager.jetstream().publish("s", MESSAGE);
  };
  return { manager, publish, log };
}

// With `streamsInMemory`, file streams are in memory too.
for (const storage of ["memory", "file"] as const) {
  test(`a ${storage} stream reserves 75 % of 128 MiB, and grows while memory is free`, async (t) => {
    const usage = container(t, 128);
    const { manager, publish, log } = await start(t, { jetstream: true });
    const config = { name: "S", subjects: ["s"], storage };
    await rejects(manager.streams.add({ ...config, max_bytes: 96 * MIB + 1 }), /insufficient/);
    await manager.streams.add({ ...config, max_bytes: 96 * MIB });
    await publish(30);
    usage.mebibytes = 115;
    await rejects(publish(2), /insufficient resources/);
    match(log.join("\n"), /the process is almost out of memory/);
    await manager.streams.purge("S");
    await publish(30);
    equal((await manager.streams.info("S")).state.messages, 30);
  });
}

test("an explicit max_memory_store is the only limit", async (t) => {
  container(t, 128).mebibytes = 127;
  const { manager, publish } = await start(t, { jetstream: { maxMemoryStore: 40 * MIB } });
  await manager.streams.add({ name: "S", subjects: ["s"], storage: "memory" });
  await publish(30);
  equal((await manager.streams.info("S")).state.messages, 30);
});

test("the size that a restore announces must fit beside the process", (t) => {
  container(t, 128);
  const fits = memoryGuard(128 * MIB);
  deepEqual([fits(60 * MIB), fits(40 * MIB)], [false, true]);
});

test("from 416 MiB, streams get their whole share however large the process is", (t) => {
  container(t, 416).mebibytes = 416;
  equal(memoryGuard(416 * MIB)(312 * MIB), true);
});
