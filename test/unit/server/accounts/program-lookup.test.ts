/** A lone server asks the programs of its system account for the accounts that it does not know. */
import { equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, present, push, user } from "../operators.ts";
import { until } from "../peers.ts";

async function loneServer(t: TestContext, type: "cache" | "full") {
  const [operator, tenant] = [new Operator(), new Key("account")];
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
  return { server, operator, tenant, isAdmitted, inSystem: { account: operator.system.public } };
}

for (const [type, subject] of [
  ["cache", "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP"],
  ["full", "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP"],
  ["cache", "$SYS.REQ.>"],
] as const)
  test(`a lone server with a ${type} resolver asks a program on ${subject}, and waits for none if there is none`, async (t) => {
    const { server, operator, tenant, isAdmitted, inSystem } = await loneServer(t, type);
    equal(await isAdmitted(tenant), false);
    server.subscribe(
      subject,
      (message) =>
        message.respond(message.subject.includes(tenant.public) ? operator.token(tenant) : ""),
      inSystem,
    );
    equal(await isAdmitted(new Key("account")), false);
    equal(await isAdmitted(tenant), true);
  });

for (const subject of [">", "$SYS.>"])
  test(`a lone server does not wait for a monitor on ${subject}`, async (t) => {
    const { server, tenant, isAdmitted, inSystem } = await loneServer(t, "full");
    server.subscribe(subject, () => {}, inSystem);
    equal(await isAdmitted(tenant), false);
  });

test("a pushed JWT ends a lookup that nobody answers", async (t) => {
  const { server, operator, tenant, isAdmitted, inSystem } = await loneServer(t, "full");
  let isAsked = false;
  server.subscribe("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", () => void (isAsked = true), inSystem);
  const early = isAdmitted(tenant);
  await until("the lookup", () => isAsked);
  await push(await user(t, server, operator.system), operator.token(tenant));
  equal(await isAdmitted(tenant), true);
  equal(await early, true);
});
