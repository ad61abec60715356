/** The thread of the account service as the hub's thread sees it end. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startServer } from "../../../src/server/index.ts";
import { initService, startService } from "../../../src/service/index.ts";
import { ServiceThread } from "../../../src/service/service-thread.ts";
import { connect } from "@nats-io/transport-node";
import { frondCli, Running, until } from "../../interop/servers.ts";
import { accountJwt, crypto, userOf } from "./registry.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { slowTest } from "../../support/slow.ts";
import { newKey } from "../../../src/auth/index.ts";

slowTest("a service that cannot start says why, and leaves its address free", async () => {
  const dir = join(directory(), "ngs");
  await initService(dir);
  const first = await startService(dir);
  const second = { dir, hub: "nats://127.0.0.1:1", log: () => {}, crashed: () => {} };
  await rejects(ServiceThread.start(second), /address already in use/);
  await first.stop();
  const again = await startService(dir);
  equal((await fetch(again.operatorUrl)).status, 200);
  await again.stop();
  await rejects(fetch(again.operatorUrl));
});

for (const [when, exit] of [
  ["while it starts", "process.exit(0)"],
  ["later", 'setInterval(() => require("node:fs").existsSync("end") && process.exit(0), 20)'],
] as const) {
  slowTest(`the command fails and says why if the thread exits ${when}`, async (t) => {
    const home = directory();
    await initService(join(home, "ngs"));
    const preload = join(home, "exit.cjs");
    writeFileSync(preload, `if (require("node:worker_threads").workerData?.dir) ${exit};`);
    const command = [...frondCli.command, "service", "start", "ngs"];
    const service = new Running(t, command, home, { NODE_OPTIONS: `--require "${preload}"` });
    if (when === "later") await service.said(/Service is ready/);
    writeFileSync(join(home, "end"), "");
    equal(await service.ended(), 1);
    await service.said(/the account service's thread has exited with code 0/);
  });
}

slowTest(
  "a hub admits the accounts that its service signed, also after a restart, and stores no JWT twice",
  async (t) => {
    const dir = join(directory(), "ngs");
    await initService(dir);
    const account = newKey(crypto, "account");
    const body = accountJwt(account, { iat: Math.floor(Date.now() / 1000) });
    for (const round of [1, 2]) {
      const service = await startService(dir);
      t.after(() => service.stop());
      if (round === 1) {
        const accounts = service.operatorUrl.replace("operator", "accounts");
        equal((await fetch(`${accounts}/${account.key}`, { method: "POST", body })).status, 200);
      }
      const servers = service.hub.clientUrl ?? "";
      const client = await connect({ servers, authenticator: userOf(account), reconnect: false });
      await client.close();
      await service.stop();
      const names = readdirSync(join(dir, "store/hub"));
      deepEqual(
        names.filter((name) => name.startsWith(account.key)),
        [],
      );
    }
  },
);

slowTest("the other servers of the hub's cluster hear of a push as well", async (t) => {
  const dir = join(directory(), "ngs");
  await initService(dir);
  const conf = join(dir, "service.conf");
  const text = readFileSync(conf, "utf8").replace('interval: "2m"', 'interval: "1h"');
  writeFileSync(conf, `cluster { name: C, listen: "127.0.0.1:-1" }\n${text}`);
  const service = await startService(dir);
  t.after(() => service.stop());
  const configFile = join(dir, "member.conf");
  const [system = ""] = /^system_account.*/m.exec(text) ?? [];
  writeFileSync(
    configFile,
    `listen: "127.0.0.1:-1"
    cluster { name: C, listen: "127.0.0.1:-1", routes: ["${service.hub.routeUrl}"] }
    operator: "${join(dir, "operator.jwt")}"
    ${system}
    resolver { type: full, dir: "${join(dir, "member")}", interval: "1h" }`,
  );
  const member = await startServer({ configFile });
  t.after(() => member.stop());
  await member.ready({ members: 2, timeout: 120_000 });
  await service.hub.ready({ members: 2, timeout: 120_000 });
  const account = newKey(crypto, "account");
  const body = accountJwt(account, { iat: Math.floor(Date.now() / 1000) });
  const accounts = service.operatorUrl.replace("operator", "accounts");
  equal((await fetch(`${accounts}/${account.key}`, { method: "POST", body })).status, 200);
  await until(
    () => "the token at the other server",
    () => existsSync(join(dir, "member", `${account.key}.jwt`)),
  );
});
