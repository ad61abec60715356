/** `update` changes only what it is given, and `reload` never drops a protection by omission. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createUser } from "@nats-io/nkeys";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { makeCertificate, start } from "../peers.ts";

const authorization = { user: "u", password: "p" };
const users = [authorization];

async function admits(server: Server, user = "", pass = ""): Promise<boolean> {
  try {
    await (await server.connect({ ...(user && { user, pass }), reconnect: false })).close();
    return true;
  } catch {
    return false;
  }
}

function configFile(text: string, path = join(directory(), "a.conf")): string {
  writeFileSync(path, `listen: 127.0.0.1:-1\n${text}`);
  return path;
}

test("update keeps authentication, remotes and the state of each remote", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const leafnodes = { remotes: [{ url: hub.leafUrl }] };
  const { server } = await start(t, { authorization, leafnodes, debug: false });
  await server.ready({ links: true, timeout: 120_000 });
  const [remote] = server.inner.remotes.all;
  const { id, link } = remote ?? assert.fail();
  await server.update({ debug: true });
  assert.equal(server.inner.options.debug, true);
  assert.equal(remote?.link, link);
  assert.deepEqual([await admits(server), await admits(server, "u", "p")], [false, true]);
  server.remotes.disable(id);
  await server.update({ authorization: { password: "q" } });
  assert.equal(remote?.state, "disabled");
  assert.deepEqual([await admits(server, "u", "p"), await admits(server, "u", "q")], [false, true]);
  await server.update({ leafnodes: { remotes: [] }, authorization: null });
  assert.deepEqual([server.inner.remotes.all.length, await admits(server)], [0, true]);
});

test("update merges into a file's blocks and does not read the file again", async (t) => {
  const file = configFile(`ping_interval: 30, max_payload: 1000
    leaf { listen: "127.0.0.1:-1", authorization { user: l, pass: p } }
    accounts { A { users: [{ user: a, pass: p }] }, B { users: [{ user: b, pass: p }] } }`);
  const { server } = await start(t, { configFile: file, maxPayload: 2000 });
  configFile("", file);
  await server.update({ accounts: { B: null, C: { users } }, leafnodes: { remotes: [] } });
  const { accounts, leafnodes, maxPayload, pingInterval } = server.inner.options;
  assert.deepEqual(
    [accounts?.map(({ name }) => name), leafnodes.authorization?.user, maxPayload, pingInterval],
    [["A", "C"], "l", 2000, 30_000],
  );
});

test("concurrent updates all apply, and a refused one leaves no trace", async (t) => {
  const { server } = await start(t);
  const results = await Promise.allSettled([
    server.update({ maxPayload: 3000 }),
    server.update({ serverName: "other", trace: true }),
    server.update({ maxConnections: "many" as never }),
    server.update({ maxControlLine: 2000 }),
  ]);
  const statuses = results.map(({ status }) => status);
  assert.deepEqual(statuses, ["fulfilled", "rejected", "rejected", "fulfilled"]);
  const { maxPayload, maxControlLine, trace } = server.inner.options;
  assert.deepEqual([maxPayload, maxControlLine, trace], [3000, 2000, false]);
});

const cluster = { name: "C", port: -1 };
const certificate = makeCertificate();
const mutualTls = {
  tls: { ...certificate, verify: true, caFile: certificate.certFile },
  leafnodes: { port: -1 },
};
const onlySystem = {
  systemAccount: "SYS",
  accounts: { SYS: { users: [{ user: "sys", password: "p" }] } },
};
/** What a server starts with, a reload that omits it, and one that turns it off. */
const CASES: Record<string, [StartOptions, StartOptions, StartOptions]> = {
  "a user": [{ authorization }, { debug: true }, { authorization: null }],
  "a token": [
    { authorization: { token: "t" } },
    { authorization: undefined },
    { authorization: {} },
  ],
  users: [{ authorization: { users } }, { authorization: { timeout: 5 } }, { authorization: null }],
  accounts: [{ accounts: { A: { users } } }, { accounts: { A: {} } }, { accounts: null }],
  "the user name": [{ authorization }, { authorization: { password: "q" } }, { authorization: {} }],
  "an nkey": [
    { authorization: { users: [{ nkey: createUser().getPublicKey() }] } },
    {},
    { authorization: null },
  ],
  "every account but the system account": [
    { ...onlySystem, accounts: { ...onlySystem.accounts, A: { users } } },
    onlySystem,
    { ...onlySystem, authorization: null },
  ],
  "the users that leaf nodes fall back on": [
    { authorization, ...mutualTls },
    mutualTls,
    { ...mutualTls, authorization: null },
  ],
  "TLS for leaf nodes": [
    { leafnodes: { port: -1, tls: certificate } },
    { leafnodes: { port: -1 } },
    { leafnodes: { port: -1, tls: null } },
  ],
  "TLS for routes": [
    { cluster: { ...cluster, tls: certificate } },
    { cluster },
    { cluster: { ...cluster, tls: null } },
  ],
  "TLS for gateways": [
    { gateway: { ...cluster, tls: certificate } },
    { gateway: cluster },
    { gateway: { ...cluster, tls: null } },
  ],
  "the route user": [
    { cluster: { ...cluster, authorization } },
    { cluster },
    { cluster: { ...cluster, authorization: null } },
  ],
};

for (const [what, [options, omitted, deliberate]] of Object.entries(CASES)) {
  test(`reload removes ${what} only on purpose`, async (t) => {
    const { server } = await start(t, options);
    const before = server.inner.options;
    await assert.rejects(server.reload(omitted), { message: /server\.update.*: null/ });
    assert.equal(server.inner.options, before);
    await server.reload(deliberate);
  });
}

test("reload removes TLS and client verification only on purpose", async (t) => {
  const tls = makeCertificate();
  const { server } = await start(t, { tls: { ...tls, verify: true, caFile: tls.certFile } });
  await assert.rejects(server.reload({ tls }), { message: /tls: \{ verify: false \}/ });
  await server.reload({ tls: { ...tls, verify: false } });
  await assert.rejects(server.reload({}), { code: "BAD_OPTIONS", message: /tls: null/ });
  await server.reload({ tls: null });
});

test("reload follows an edited file, but not a forgotten file or override", async (t) => {
  const file = configFile("authorization { user: u, pass: p }");
  const { server } = await start(t, { configFile: file });
  await assert.rejects(server.reload({}), { message: /update/ });
  await server.reload({ configFile: configFile("", file) });
  await server.update({ authorization });
  await assert.rejects(server.reload({ configFile: file }), { message: /update/ });
});

test("reload may drop users while another check remains", async (t) => {
  const { server } = await start(t, { authorization, authenticate: () => null });
  await server.reload({});
  assert.equal(await admits(server), false);
});
