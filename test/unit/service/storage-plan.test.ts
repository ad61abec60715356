/** A plan that grants storage gives its accounts JetStream on the service's hub. */
import { deepEqual, match } from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createAccount, createUser, encodeAccount, encodeUser, fmtCreds } from "@nats-io/jwt";
import { credsAuthenticator } from "@nats-io/transport-node";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { startService } from "../../../src/service/index.ts";
import { initService } from "../../../src/service/setup/init.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { slowTest } from "../../support/slow.ts";

slowTest(
  "an account on a plan with disk_storage creates file streams up to that size",
  async (t) => {
    const [dir, file] = [join(directory(), "service"), join(directory(), "plans.conf")];
    writeFileSync(
      file,
      "plans [ { name: Free, price: none, default: true, limits { disk_storage: 1M } } ]",
    );
    const place = { name: "O", host: "127.0.0.1", nats: -1, leafnodes: -1, http: -1 };
    await initService(dir, { ...place, publicUrl: null, tls: null, plans: file }, new NodeCrypto());
    const service = await startService(dir);
    t.after(() => service.stop());

    const [account, user] = [createAccount(), createUser()];
    const url = service.operatorUrl.replace(/operator$/, `accounts/${account.getPublicKey()}`);
    const answer = await fetch(url, {
      method: "POST",
      body: await encodeAccount("shop", account, {}),
    });
    match(await answer.text(), /1 MB of disk for streams/);
    const token = await encodeUser("ann", user, account, { subs: -1, data: -1, payload: -1 });
    const authenticator = credsAuthenticator(fmtCreds(token, user));
    const connection = await service.hub.connect({ authenticator, reconnect: false });
    t.after(() => connection.close());
    const codes = [];
    for (const config of [{ max_bytes: 2e6 }, { storage: "memory" }, { max_bytes: 1e6 }]) {
      const body = JSON.stringify({ name: "S", ...config });
      const reply = await connection.request("$JS.hub.API.STREAM.CREATE.S", body, {
        timeout: 120_000,
      });
      codes.push(JSON.parse(reply.string()).error?.err_code);
    }
    deepEqual(codes, [10_047, 10_028, undefined]);
    deepEqual(existsSync(join(dir, "streams/jetstream")), true);
  },
);
