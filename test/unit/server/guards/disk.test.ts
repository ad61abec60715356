/** An exception around a disk operation fails the work that waits for it, and nothing else. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  type Completion,
  Log,
  runSteps,
  type Steps,
  StorageError,
} from "../../../../src/storage/index.ts";
import { NodeDisk, nodeHost, openNodeDisk } from "../../../../src/storage/node/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Client } from "../jetstream/client.ts";
import { logged, start, until } from "../peers.ts";

function boom(): never {
  throw new Error("boom");
}

/** A result that throws in the code that handles it. */
const TRAP = new Proxy(new StorageError("io", ""), { get: boom });
const outcome = (begin: (done: Completion) => void) => new Promise<StorageError | null>(begin);

async function realDisk(t: TestContext) {
  const log: string[] = [];
  const disk = await openNodeDisk(directory(), (text) => log.push(text));
  t.after(() => disk.close());
  return { disk, log, host: nodeHost((_, text) => log.push(text)) };
}

test("the disk logs an exception in each kind of completion, and completes the other operations", async (t) => {
  const { disk, log } = await realDisk(t);
  const operations: ((done: Completion) => void)[] = [
    (done) => disk.write("a/file", 0, new Uint8Array(3_000_000), done),
    (done) => disk.readInBackground("a/file", 0, new Uint8Array(1), done),
    (done) => disk.sync("a/file", done),
    (done) => disk.syncFolder("a", done),
    (done) => disk.remove("a/file", done),
  ];
  for (const operation of operations) {
    // The later syncs of a folder wait for the first, and share one fsync.
    for (let i = 0; i < 3; i++) operation(boom);
    equal(await outcome(operation), null);
    await until("three errors", () => log.length === 3);
    for (const line of log.splice(0))
      match(line, /^Internal error in a disk operation: Error: boom/);
  }
});

test("steps end with an error if one throws, or if an operation cannot start", async (t) => {
  const { disk, host, log } = await realDisk(t);
  function* steps(isInStep: boolean): Steps {
    yield (done) => disk.syncFolder("", done);
    yield isInStep ? boom() : boom;
  }
  for (const isInStep of [true, false]) {
    const error = await outcome((done) => runSteps(host, steps(isInStep), done));
    equal(error?.message, "internal error: boom");
    match(log.pop() ?? "", /^Internal error in storage: Error: boom/);
  }
});

test("an exception in one waiter of a sync does not affect the others", async (t) => {
  const { disk, host, log: lines } = await realDisk(t);
  const log = new Log({ disk, host, folder: "a", label: "", syncInterval: "always" });
  log.append(new Uint8Array(1));
  log.sync(boom);
  equal(await outcome((done) => log.sync(done)), null);
  equal(await outcome((done) => log.close(done)), null);
  equal(lines.length, 1);
});

for (const method of ["write", "sync"] as const)
  for (const place of ["start", "result"])
    test(`a message is not acknowledged after an exception in the ${place} of its ${method}`, async (t) => {
      const options = { storeDir: directory(), jetstream: { syncInterval: "always" } } as const;
      const { server, log } = await start(t, options);
      const [client, other] = [await Client.of(t, server), await Client.of(t, server)];
      await Promise.all([client.stream("S"), other.stream("T")]);
      await client.put("S", "before");
      const real = Reflect.get(NodeDisk.prototype, method) as (...args: unknown[]) => void;
      function faulty(this: NodeDisk, path: string, ...rest: unknown[]): void {
        if (!path.endsWith(".log")) return real.call(this, path, ...rest);
        if (place === "start") boom();
        this.syncFolder("", () => (rest.at(-1) as Completion)(TRAP));
      }
      const { mock } = t.mock.method(NodeDisk.prototype, method, faulty);
      ok((await client.put("S", "failed")).error);
      await logged(log, /Internal error in .*boom/);
      mock.restore();
      ok((await client.put("S", "refused")).error);
      equal((await other.put("T", "other"))["seq"], 1);
      await server.stop();

      const again = await Client.of(t, (await start(t, options)).server);
      equal((await again.put("S", "after")).error, undefined);
      const texts = await again.texts("S");
      deepEqual([texts[0], texts.at(-1)], ["before", "after"]);
    });
