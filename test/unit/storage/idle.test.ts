/** An idle log holds no timer and no open file. */
import { equal, ok, throws } from "node:assert/strict";
import { fstatSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { OpenFiles } from "../../../src/storage/node/open-files.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { setUp } from "./log-fixture.ts";

test("a synced log has no timer, and a later write is synced on time", () => {
  const { host, log } = setUp();
  log.append(Buffer.from("a"));
  host.wait((done) => log.sync(done));
  host.run(5000);
  equal(host.timers, 0);
  log.append(Buffer.from("b"));
  host.run(61_000);
  equal(log.syncedSeq, 2);
});

test("an unused file is closed, and a file in use stays open", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const root = directory();
  const files = new OpenFiles((path) => join(root, path));
  t.after(() => files.evictAll(() => true));
  const idle = files.open("idle", true);
  const busy = files.open("busy", true);
  files.open("in the pool", true).users++;
  for (let i = 0; i < 3; i++) {
    t.mock.timers.tick(2000);
    equal(files.open("busy", true), busy);
  }
  throws(() => fstatSync(idle.fd), { code: "EBADF" });
  const pooled = files.open("in the pool", true);
  ok(pooled.users === 1 && !pooled.isEvicted);
  files.release(pooled);
});
