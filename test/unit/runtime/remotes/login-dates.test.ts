/** A remote whose JWT is outside its dates says so, although the hub gives no reason. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { shortCause } from "../../../../src/monitoring/link-status.ts";
import { datedRefusal } from "../../../../src/runtime/remotes/login-dates.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator } from "../../server/operators.ts";
import { start, until } from "../../server/peers.ts";

const CAUSES = {
  "the credentials expired at 2020-09-13T12:26:40Z": { exp: 1_600_000_000 },
  "the credentials are not valid before 2096-10-02T07:06:40Z": { nbf: 4_000_000_000 },
};

for (const [cause, dates] of Object.entries(CAUSES)) {
  test(`the log and the link's state say that ${cause}`, async (t) => {
    const operator = new Operator();
    const device = new Key("user");
    const jwt = userToken(operator.account(), device.public, {}, dates);
    const credentials = join(directory(), "device.creds");
    const parts = [jwt, device.seed].map((body) => `---BEGIN---\n${body}\n---END---\n`);
    writeFileSync(credentials, parts.join(""), { mode: 0o600 });
    const hub = await operator.start(t, { leafnodes: { port: -1 } });
    const remotes = [{ url: hub.server.leafUrl, credentials }];
    const { server, log } = await start(t, { leafnodes: { remotes } });

    await until(
      "the refusal",
      () => server.remotes.list()[0]?.lastError.startsWith("Authorization") === true,
    );
    const error = server.remotes.list()[0]?.lastError ?? "";
    assert.equal(error, `Authorization Violation: ${cause}`);
    assert.equal(shortCause(error), cause);
    assert.ok(log.some((line) => line.includes(error)));
  });
}

test("valid dates, other errors and unreadable tokens add no cause", () => {
  const jwt = userToken(new Key("account"), new Key("user").public, {}, { nbf: 10, exp: 20 });
  assert.equal(datedRefusal("Authorization Violation", jwt, 15_000), null);
  assert.equal(datedRefusal("Stale Connection", jwt, 25_000), null);
  for (const token of ["", "s3cret", "a.b.c"])
    assert.equal(datedRefusal("Authorization Violation", token, 25_000), null);
});
