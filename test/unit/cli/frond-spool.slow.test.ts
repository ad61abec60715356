/** `frond spool`, on the folder of a server that runs and of one that has stopped. */
import { deepEqual, equal, match } from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { repoPath } from "../../support/root.ts";

const FROND = repoPath("dist/bin/frond.js");

const frond = (...args: string[]): Promise<string> =>
  new Promise((resolve) => {
    execFile(process.execPath, [FROND, "spool", ...args], (_, out, err) => resolve(out + err));
  });

test("frond spool lists, peeks and purges", async (t) => {
  const dir = directory();
  const remote = (port: number, subjects: string) =>
    ({ url: `nats://127.0.0.1:${port}`, disabled: true, spool: { subjects, dir } }) as const;
  const server = await startServer({ leafnodes: { remotes: [remote(1, "t.>"), remote(2, "u")] } });
  t.after(() => server.stop());
  for (const subject of ["t.a", "t.b", "t.a", "u"]) server.publish(subject, `on ${subject}\x1b`);
  await server.flush();
  const counts = async (): Promise<number[]> =>
    JSON.parse(await frond("ls", dir, "--json")).map((one: { msgs: number }) => one.msgs);

  match(await frond("ls", dir), /127\.0\.0\.1:1 .* 3 /);
  const peeked = await frond("peek", dir, "--subject", "t.b");
  match(peeked, /^\[#2\] "t.b" for 127.0.0.1:1, .* old\nNats-Msg-Id: ~\w+\n\non t.b/);
  equal(peeked.includes("\x1b"), false);
  match(await frond("purge", dir), /choose one with --peer/);
  match(await frond("purge", dir, "--peer", "127.0.0.1:1", "--subject", "t.a"), /Purged 2 /);
  equal(server.spools[0]?.msgs, 1);

  await server.stop();
  deepEqual(await counts(), [1, 1]);
  await frond("purge", dir, "--force");
  deepEqual(await counts(), [0, 0]);
  match(await frond("ls", `${dir}/missing`), /there is no spool directory/);
});
