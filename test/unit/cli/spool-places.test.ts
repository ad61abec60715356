/** `frond spool` says why it finds no spool directory. */
import { deepEqual, throws } from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { findSpools } from "../../../src/cli/frond/commands/spool/files.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

test("the error tells a relative store_dir from a server that has not run", () => {
  const dir = directory();
  const config = join(dir, "server.conf");
  const find = (storeDir: string) => () => {
    const remote = '{ url: "nats://127.0.0.1:1", spool { subjects: ["a"] } }';
    writeFileSync(
      config,
      `store_dir: ${JSON.stringify(storeDir)}, leafnodes { remotes: [${remote}] }`,
    );
    findSpools(undefined, { config });
  };
  throws(find(join(dir, "own-data")), /has not run on this machine yet$/);
  throws(
    find("own-data"),
    /gives the relative path own-data.spool, so run this command in the server's working directory$/,
  );
  mkdirSync(join(dir, "own-data/spool"), { recursive: true });
  throws(find("own-data"), /you can also name .*own-data.spool$/);
  throws(find(config), /cannot read the spool directory: ENOTDIR/);
});

test("a site's uplink whose spool has never opened does not hide the other spools", () => {
  const dir = directory();
  const [config, own] = [join(dir, "server.conf"), join(dir, "own")];
  writeFileSync(
    config,
    `store_dir: ${JSON.stringify(dir)}, leafnodes { port: 7422, remotes: [
       { url: "nats://127.0.0.1:1", spool { subjects: ["a"], dir: ${JSON.stringify(own)} } }
       { url: "nats://127.0.0.1:2" }
     ] }`,
  );
  throws(() => findSpools(undefined, { config }), /no spool directory .*own;/);
  mkdirSync(own);
  deepEqual(findSpools(undefined, { config }), { spools: [], unreadable: [] });
});
