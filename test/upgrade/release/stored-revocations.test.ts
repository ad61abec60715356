/** The saved revocations of each release, and of the fixture for version 1, stay in force. Their keys protect nothing. */
import { rejects } from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { copyOf, releasesWith } from "./releases.ts";
import { logIn, savingHubIn } from "./sample-resolver.ts";

for (const release of ["format-1", ...releasesWith("saved-revocations")])
  test(`${release}: saved-revocations.json refuses a user whom the preload admits`, async () => {
    const dir = copyOf(release, "saved-revocations");
    const tryLogin = async (): Promise<void> => {
      const server = await savingHubIn(dir);
      await logIn(server, dir, "gone")
        .then((client) => client.close())
        .finally(() => server.stop());
    };
    await rejects(tryLogin(), /Authorization Violation/i);
    rmSync(join(dir, "saved-revocations.json"));
    await tryLogin();
  });
