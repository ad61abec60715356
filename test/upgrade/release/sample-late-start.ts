/** Writes a stream that hides messages after a start with a wrong date, and a source of it, for the record of a release. */
import { join } from "node:path";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { startServer } from "../../../src/server/index.ts";
import { PATIENT, until } from "../../support/until.ts";
import { pack } from "./releases.ts";

const YEAR = 365 * 86_400_000;

export async function writeSampleLateStart(folder: string): Promise<void> {
  const options = { jetstream: { storeDir: join(folder, "late-start") } };
  {
    await using server = await startServer(options);
    const client = await server.connect();
    const { streams, consumers } = await jetstreamManager(client, PATIENT);
    await streams.add({ name: "AGED", subjects: ["aged.>"], max_age: 50 * YEAR * 1e6 });
    await streams.add({ name: "COPY", sources: [{ name: "AGED" }] });
    await consumers.add("AGED", { durable_name: "worker", ack_policy: "explicit" });
    for (const key of ["kept", "purged"]) await server.request(`aged.${key}`, key, PATIENT);
    await until("the copies", async () => (await streams.info("COPY")).state.messages === 2);
    await client.close();
  }
  const realNow = Date.now;
  Date.now = () => realNow() + 60 * YEAR;
  try {
    await using server = await startServer(options);
    const client = await server.connect();
    await (
      await jetstreamManager(client, PATIENT)
    ).streams.purge("AGED", { filter: "aged.purged" });
    await server.request("aged.new", "new", PATIENT);
    const worker = await jetstream(client, PATIENT).consumers.get("AGED", "worker");
    await (await worker.next())?.ackAck(PATIENT);
    await client.close();
  } finally {
    Date.now = realNow;
  }
  pack(options.jetstream.storeDir);
}
