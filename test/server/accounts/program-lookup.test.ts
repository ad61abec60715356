/** A lone server asks the programs of its system account for the accounts that it does not know. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, present } from "../operators.ts";

for (const type of ["cache", "full"] as const)
  test(`a lone server with a ${type} resolver asks a program, and waits for none if there is none`, async (t) => {
    const [operator, tenant, stranger] = [new Operator(), new Key("account"), new Key("account")];
    const { server } = await operator.startFull(t, directory(), {
      // A lookup that waited for these timeouts would fail the test.
      resolver: { type, dir: directory(), timeout: 600_000 },
      authorization: { timeout: 600_000 },
    });
    const isAdmitted = async (account: Key): Promise<boolean> => {
      const key = new Key("user");
      const peer = await present(t, server.inner.clientPort, userToken(account, key.public), key);
      return (await peer.until(/PONG|-ERR/)).includes("PONG");
    };
    equal(await isAdmitted(tenant), false);
    server.subscribe(
      "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP",
      (message) =>
        message.respond(message.subject.includes(tenant.public) ? operator.token(tenant) : ""),
      { account: operator.system.public },
    );
    equal(await isAdmitted(stranger), false);
    equal(await isAdmitted(tenant), true);
  });
