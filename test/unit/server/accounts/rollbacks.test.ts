/** An older account JWT never undoes a revocation or a deletion, and strict key usage holds. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import {
  accountToken,
  activationToken,
  operatorToken,
  token,
  userToken,
} from "../../auth/tokens.ts";
import { Operator, outcome, present, push, request, seconds, user } from "../operators.ts";
import { logged, type Peer, start, until } from "../peers.ts";
import { healthz } from "../../../../src/monitoring/endpoints/healthz.ts";

/** Whether a new user of `signer` gets in. */
async function admits(
  t: TestContext,
  server: Server,
  signer: Key,
  nats = {},
  key = new Key("user"),
) {
  const peer = await present(t, server.inner.clientPort, userToken(signer, key.public, nats), key);
  return (await peer.until(/PONG|-ERR/)).includes("PONG");
}

const update = async (admin: Peer, account: Key, jwt: string) =>
  outcome(await request(admin, `$SYS.REQ.ACCOUNT.${account.public}.CLAIMS.UPDATE`, jwt));

for (const type of ["memory", "full"] as const) {
  test(`with the ${type} resolver, an older push and a reload keep a revocation`, async (t) => {
    const operator = new Operator();
    const [account, device] = [operator.account(), new Key("user")];
    const older = operator.preload.get(account.public) ?? "";
    const between = operator.token(account);
    const more = type === "full" ? { resolver: { type, dir: directory() } } : {};
    const { server } = await operator.start(t, more);
    const admin = await user(t, server, operator.system);
    assert.ok(await admits(t, server, account, {}, device));

    const revoking = operator.token(account, { revocations: { [device.public]: seconds() } });
    assert.equal(await update(admin, account, revoking), "jwt updated");
    assert.match(await update(admin, account, older), /jwt is older than the stored jwt/);
    for (const preloaded of [older, between]) {
      operator.preload.set(account.public, preloaded);
      await server.reload(operator.options(more));
      assert.ok(!(await admits(t, server, account, {}, device)));
      assert.ok(await admits(t, server, account));
    }
  });
}

test("a reload keeps a push from the preload's own second, and applies a newer preload", async (t) => {
  const operator = new Operator();
  const [account, device, iat] = [new Key("account"), new Key("user"), seconds() - 10];
  operator.preload.set(account.public, operator.token(account, {}, { iat }));
  const { server } = await operator.start(t);
  assert.ok(await admits(t, server, account, {}, device));
  const revoking = operator.token(account, { revocations: { "*": seconds() } }, { iat });
  await update(await user(t, server, operator.system), account, revoking);
  await server.reload(operator.options());
  assert.ok(!(await admits(t, server, account, {}, device)));
  operator.preload.set(account.public, operator.token(account));
  await server.reload(operator.options());
  assert.ok(await admits(t, server, account, {}, device));
});

test("an older preload keeps the revocation of an account that has had no login yet", async (t) => {
  const operator = new Operator();
  const [account, device] = [new Key("account"), new Key("user")];
  const revocations = { [device.public]: seconds() + 600 };
  const older = operator.token(account, {}, { iat: seconds() - 100 });
  operator.preload.set(account.public, operator.token(account, { revocations }));
  const { server } = await operator.start(t);
  operator.preload.set(account.public, older);
  await server.reload(operator.options());
  assert.ok(!(await admits(t, server, account, {}, device)));
  assert.ok(await admits(t, server, account));
});

test("a deleted account returns only with a JWT that is newer than the deletion", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const at = (age: number) => operator.token(account, {}, { iat: seconds() - age });
  const deletion = (age: number) =>
    token(
      operator.key,
      operator.key.public,
      { accounts: [account.public] },
      { iat: seconds() - age },
    );
  const { server } = await operator.startFull(t);
  const admin = await user(t, server, operator.system);
  const remove = async (jwt: string) =>
    outcome(await request(admin, "$SYS.REQ.CLAIMS.DELETE", jwt));
  const [old, proof] = [at(30), deletion(20)];
  await push(admin, old);
  assert.match(await remove(deletion(40)), /re-issued after the delete/);
  assert.equal(await remove(proof), "deleted 1 accounts");
  assert.match(await push(admin, old), /jwt was deleted/);

  admin.send("SUB pack 99\r\nPUB $SYS.REQ.CLAIMS.PACK pack 1\r\nx\r\n");
  assert.ok((await admin.until(/MSG pack 99 0/)).includes(`-${account.public}|${proof}`));
  assert.equal(await push(admin, at(10)), "jwt updated");
  assert.ok(await admits(t, server, account));
});

test("a server that missed a deletion applies it at the next synchronization", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const resolver = { type: "full", dir: directory(), allowDelete: true, interval: 20 } as const;
  const { server } = await operator.startFull(t, "", { resolver });
  const admin = await user(t, server, operator.system);
  const old = operator.token(account, {}, { iat: seconds() - 30 });
  await push(admin, old);
  const member = await user(t, server, account);
  admin.send("SUB $SYS.REQ.CLAIMS.PACK 99\r\n");
  const [, reply] = /PACK 99 (\S+) /.exec(await admin.until(/PACK 99 \S+ /)) ?? [];
  const proof = token(
    operator.key,
    operator.key.public,
    { accounts: [account.public] },
    { iat: seconds() },
  );
  const pack = `bad line\n-${account.public}|${proof}\n${account.public}|${old}`;
  admin.send(`PUB ${reply} ${pack.length}\r\n${pack}\r\n`);
  await member.end();
  assert.ok(!(await admits(t, server, account)));
});

test("an old deletion from another server spares a reissued JWT that is dated in the future", async (t) => {
  const operator = new Operator();
  const [account, marker] = [new Key("account"), new Key("account")];
  const resolver = { type: "full", dir: directory(), allowDelete: true, interval: 20 } as const;
  const { server } = await operator.startFull(t, "", { resolver });
  const admin = await user(t, server, operator.system);
  await push(admin, operator.token(account, {}, { iat: seconds() + 600 }));
  admin.send("SUB $SYS.REQ.CLAIMS.PACK 99\r\n");
  const [, reply] = /PACK 99 (\S+) /.exec(await admin.until(/PACK 99 \S+ /)) ?? [];
  const accounts = [account.public];
  const proof = token(operator.key, operator.key.public, { accounts }, { iat: seconds() - 60 });
  const pack = `-${account.public}|${proof}\n${marker.public}|${operator.token(marker)}`;
  admin.send(`PUB ${reply} ${pack.length}\r\n${pack}\r\n`);
  await until("the pack", () => existsSync(join(resolver.dir, `${marker.public}.jwt`)));
  assert.ok(await admits(t, server, account));
});

test("an account that turns strict ends and refuses the logins of its own key", async (t) => {
  const operator = new Operator();
  const [account, signer] = [operator.account(), new Key("account")];
  const { server } = await operator.start(t);
  const own = await user(t, server, account);
  const strict = { strict_signing_key_usage: true, signing_keys: [signer.public, account.public] };
  await update(await user(t, server, operator.system), account, operator.token(account, strict));
  await own.end();
  assert.ok(!(await admits(t, server, account)));
  assert.ok(!(await admits(t, server, account, { issuer_account: account.public })));
  assert.ok(await admits(t, server, signer, { issuer_account: account.public }));
});

test("under a strict operator, neither it nor an account can list its own key", async (t) => {
  const [root, delegate] = [new Key("operator"), new Key("operator")];
  const [listed, rooted, signer] = [new Key("account"), new Key("account"), new Key("account")];
  const keys = (own: Key) => ({ signing_keys: [own.public, signer.public] });
  const { server } = await start(t, {
    port: -1,
    operator: [
      operatorToken(root, {
        strict_signing_key_usage: true,
        signing_keys: [root.public, delegate.public],
      }),
    ],
    resolver: { type: "memory" },
    resolverPreload: {
      [listed.public]: accountToken(delegate, listed.public, keys(listed)),
      [rooted.public]: accountToken(root, rooted.public, keys(rooted)),
    },
  });
  assert.ok(await admits(t, server, signer, { issuer_account: listed.public }));
  assert.ok(!(await admits(t, server, listed, { issuer_account: listed.public })));
  assert.ok(!(await admits(t, server, signer, { issuer_account: rooted.public })));
});

test("only an unscoped signer of the exporter can issue an activation", async (t) => {
  const operator = new Operator();
  const [plain, scoped, importer] = [new Key("account"), new Key("account"), new Key("account")];
  const exporter = operator.account({
    strict_signing_key_usage: true,
    signing_keys: [plain.public, { kind: "user_scope", key: scoped.public, role: "r" }],
    exports: [{ subject: "by.*", type: "stream", token_req: true }],
  });
  const account = exporter.public;
  const imports = Object.entries({ scoped, own: exporter, plain }).map(([name, key]) => {
    const subject = `by.${name}`;
    const jwt = activationToken(key, importer.public, { subject, issuer_account: account });
    return { subject, account, type: "stream", token: jwt };
  });
  operator.preload.set(importer.public, operator.token(importer, { imports }));
  const { server } = await operator.start(t);
  const reader = await user(t, server, importer);
  reader.send("SUB by.* 1\r\nPING\r\n");
  await reader.until(/PONG/);
  const writer = await user(t, server, plain, { issuer_account: account });
  writer.send(imports.map(({ subject }) => `PUB ${subject} 0\r\n\r\n`).join(""));
  assert.deepEqual((await reader.until(/by\.plain/)).match(/by\.\w+/g), ["by.plain"]);
});

test("an expired operator admits nobody new until a reload renews it", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const validUntil = (exp: number) => ({
    operator: [operatorToken(operator.key, { system_account: operator.system.public }, { exp })],
  });
  await assert.rejects(
    operator.start(t, validUntil(seconds() - 1)),
    /operator O\w+ is not valid.*expired/,
  );
  const expiring = validUntil(seconds() + 3600);
  const { server, log } = await operator.start(t, expiring);
  const connected = await user(t, server, account);
  const later = Date.now() + 7_200_000;
  t.mock.method(server.inner.crypto, "now", () => later);
  assert.ok(!(await admits(t, server, account)));
  await logged(log, /Logins are refused: trusted operator .* expired at/);

  await server.reload(operator.options(expiring));
  connected.send("PING\r\n");
  await connected.until(/PONG/);
  await server.reload(operator.options(validUntil(seconds() + 86_400)));
  assert.ok(await admits(t, server, account));
  const other = operatorToken(new Key("operator"), { system_account: operator.system.public });
  await assert.rejects(server.reload(operator.options({ operator: [other] })), /TrustedOperators/);
});

test("/healthz reports an expired operator only on request", async (t) => {
  const operator = new Operator();
  const exp = seconds() + 3600;
  const jwt = operatorToken(operator.key, { system_account: operator.system.public }, { exp });
  const { server } = await operator.start(t, { operator: [jwt] });
  const state = server.inner.monitorState();
  assert.equal(healthz(state, { operatorsValid: true }).code, 200);
  t.mock.method(server.inner.crypto, "now", () => exp * 1000);
  assert.equal(healthz(state).code, 200);
  const { code, problems } = healthz(state, { operatorsValid: true });
  assert.equal(code, 503);
  assert.match(problems[0]?.error ?? "", /^trusted operator "O\w+" JWT expired at \d{4}-/);
});

test("a reload that withdraws an operator's signing key ends its accounts' logins", async (t) => {
  const operator = new Operator();
  const [delegate, account] = [new Key("operator"), new Key("account")];
  operator.preload.set(account.public, accountToken(delegate, account.public));
  const nats = { system_account: operator.system.public, signing_keys: [delegate.public] };
  const { server } = await operator.start(t, { operator: [operatorToken(operator.key, nats)] });
  const connected = await user(t, server, account);
  await server.reload(operator.options());
  await connected.end();
  assert.ok(!(await admits(t, server, account)));
});
