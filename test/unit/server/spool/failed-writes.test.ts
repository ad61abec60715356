/** A spool that has neither a working disk nor a link. */
import { deepEqual, match } from "node:assert/strict";
import { test } from "node:test";
import { StorageError } from "../../../../src/storage/index.ts";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start } from "../peers.ts";

test("a stop counts and logs the messages that a full disk has not taken", async (t) => {
  const line = await FaultProxy.start({ port: 1 });
  t.after(() => line.close());
  line.refuse(true);
  const spool = { dir: directory(), subjects: ["s.>"] };
  const options = { leafnodes: { remotes: [{ url: `nats://127.0.0.1:${line.port}`, spool }] } };
  const { server, log } = await start(t, options);
  const events = server.events({ discards: true });
  const publish = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) server.publish("s.a", "reading");
    await server.flush();
  };
  await publish(5);
  const full = new StorageError("full", "no space left on device");
  const { mock } = t.mock.method(NodeDisk.prototype, "write", (...args: unknown[]) =>
    (args[3] as (error: Error) => void)(full),
  );
  await publish(3);
  await publish(4);
  await server.stop();
  mock.restore();
  match(log.join("\n"), /Closed the spool .*: 7 messages \(\d+ B\) in memory are lost/);
  const discards = [];
  for await (const event of events)
    if (event.type === "spool.discarded") discards.push([event.reason, event.count]);
  deepEqual(discards, [["unwritten", 7]]);
  const next = await start(t, options);
  match(next.log.join("\n"), /\b5 messages/);
});
