/** The count of early evictions and the receipts of an import that a release wrote keep their meaning. */
import { deepEqual } from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { PATIENT } from "../../support/until.ts";
import { copyOf, filesIn, releasesWith } from "./releases.ts";

/** The payloads of the stream S, and its count of early evictions. */
async function contentOf(storeDir: string, account: string): Promise<[string[], unknown]> {
  const accounts = account === "$G" ? {} : { accounts: { [account]: { jetstream: true } } };
  const server = await startServer({ jetstream: { storeDir }, ...accounts });
  const ask = async (action: string, body = {}) => {
    const subject = `$JS.API.STREAM.${action}.S`;
    return JSON.parse(
      (await server.request(subject, JSON.stringify(body), { ...PATIENT, account })).string(),
    );
  };
  try {
    const { state, evicted_early } = await ask("INFO");
    const payloads = [];
    for (let seq = state.first_seq; seq <= state.last_seq; seq++)
      payloads.push(atob((await ask("MSG.GET", { seq })).message.data));
    return [payloads, evicted_early];
  } finally {
    await server.stop();
  }
}

for (const release of releasesWith("evicted-early"))
  test(`${release}: a stream with a checkpoint keeps its messages and its count of early evictions`, async () => {
    const payloads = Array.from({ length: 320 }, (_, i) => String(81 + i).padStart(4, "0"));
    deepEqual(await contentOf(copyOf(release, "evicted-early"), "A"), [payloads, 80]);
  });

// After the import, nats-server 2.9 deleted one of the two messages.
for (const release of releasesWith("imported"))
  test(`${release}: an imported stream opens whole, with and without the receipt for the block indexes`, async () => {
    const counts = [];
    for (const hasReceipt of [true, false]) {
      const storeDir = copyOf(release, "imported");
      for (const path of filesIn(storeDir))
        if (!hasReceipt && /imported.*\.idx$/.test(path)) rmSync(join(storeDir, path));
      counts.push((await contentOf(storeDir, "$G"))[0].length);
    }
    deepEqual(counts, [2, 2]);
  });
