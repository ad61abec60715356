/** The messages that a release has hidden after a start with a wrong date come back. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { jetstream } from "@nats-io/jetstream";
import { startServer } from "../../../src/server/index.ts";
import { PATIENT } from "../../support/until.ts";
import { copyOf, releasesWith } from "./releases.ts";

for (const release of ["format-1", ...releasesWith("late-start")])
  test(`${release}: a consumer gets the hidden message that was not purged`, async () => {
    await using server = await startServer({
      jetstream: { storeDir: copyOf(release, "late-start") },
    });
    const client = await server.connect();
    const worker = await jetstream(client, PATIENT).consumers.get("AGED", "worker");
    const { num_pending } = await worker.info();
    const first = await worker.next();
    await client.close();
    deepEqual([num_pending, first?.string()], [2, "kept"]);
  });
