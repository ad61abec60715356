/** A service's folder, or its backup, can be the root of a volume. */
import { deepEqual, ok, rejects } from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { initService } from "../../../src/service/setup/init.ts";
import { copyService } from "../../../src/service/store/backup.ts";

const PORTS = { nats: -1, leafnodes: -1, http: -1 };
const OPTIONS = { name: "O", host: "127.0.0.1", publicUrl: null, tls: null, plans: null, ...PORTS };

test("lost+found keeps no folder from taking a service or its backup, and stays as it is", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "frond-volume-"));
  t.after(() => rmSync(root, { recursive: true }));
  const [dir, backup] = [join(root, "service"), join(root, "backup")];
  const volumes = [dir, backup];
  for (const volume of volumes) {
    mkdirSync(join(volume, "lost+found"), { recursive: true });
    writeFileSync(join(volume, "lost+found", "#12"), "");
  }
  const crypto = new NodeCrypto();
  await initService(dir, OPTIONS, crypto);
  mkdirSync(join(dir, "keys", "lost+found"));
  copyService(dir, backup, crypto);
  ok(existsSync(join(backup, "service.conf")));
  ok(!existsSync(join(backup, "keys", "lost+found")));
  for (const volume of volumes) deepEqual(readdirSync(join(volume, "lost+found")), ["#12"]);
  await rejects(initService(dir, OPTIONS, crypto), /is not empty/);
});
