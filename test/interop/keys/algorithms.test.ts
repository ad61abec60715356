/** ML-DSA logins, `allowed_algorithms` and `max_connect_line`, on Frond and on nats-server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { Key } from "../../unit/auth/fixtures.ts";
import { MlDsaKey } from "../../unit/auth/ml-dsa-keys.ts";
import { UNLIMITED, userToken } from "../../unit/auth/tokens.ts";
import { frondServer, natsServer, ServerUnderTest, skipWithout } from "../servers.ts";
import { dialPlain, logged, start } from "../../unit/server/peers.ts";

const CLIENT = "NATS client auth nonce v1";
const USER = { type: "user", subs: -1, data: -1, payload: -1 };
const ACCOUNT = { type: "account", limits: UNLIMITED };
const LISTEN = 'listen: "127.0.0.1:-1"\nleafnodes { listen: "127.0.0.1:-1" }\n';

/** Logs in with the fields that `login` makes from the nonce. Returns the peer, or null. */
async function logIn(t: TestContext, port: number, login: (nonce: string) => object) {
  const peer = dialPlain(t, port);
  await peer.until(/INFO .*\r\n/);
  const fields = { verbose: false, ...login(String(peer.info["nonce"])) };
  peer.received = "";
  peer.send(`CONNECT ${JSON.stringify(fields)}\r\nPING\r\n`);
  return (await peer.until(/^(PONG|-ERR)/m)).includes("-ERR") ? null : peer;
}

const withJwt =
  (jwt: string, key: MlDsaKey | Key, context = CLIENT) =>
  (nonce: string) => ({
    jwt,
    sig: key instanceof Key ? key.sign(nonce) : key.sign(nonce, context),
  });

function operatorConfig(operator: MlDsaKey, nats: object, preload: Record<string, string>) {
  const jwt = operator.issue(operator, { type: "operator", ...nats });
  return `${LISTEN}operator: "${jwt}"\nresolver: MEMORY\nresolver_preload: ${JSON.stringify(preload)}\n`;
}

function credsOf(jwt: string, seed: string): string {
  const path = join(directory(), "user.creds");
  const section = (name: string, body: string) =>
    `-----BEGIN ${name}-----\n${body}\n------END ${name}------\n\n`;
  writeFileSync(path, section("NATS USER JWT", jwt) + section("USER NKEY SEED", seed), {
    mode: 0o600,
  });
  return path;
}

for (const kind of [frondServer, natsServer]) {
  const needs = { skip: skipWithout(kind) };
  test(`${kind.name} follows an ML-DSA chain of trust, and refuses forgeries`, needs, async (t) => {
    const [operator, delegate] = [new MlDsaKey("operator", 87), new MlDsaKey("operator", 65)];
    const [account, signer] = [new MlDsaKey("account"), new MlDsaKey("account")];
    const [stranger, forged] = [new MlDsaKey("account"), new MlDsaKey("account")];
    const [ann, revoked, classical] = [
      new MlDsaKey("user", 65),
      new MlDsaKey("user"),
      new Key("user"),
    ];
    const [moved, oldSigner] = [new Key("account"), new Key("account")];
    const config = operatorConfig(
      operator,
      { signing_keys: [delegate.public] },
      {
        [account.id]: delegate.issue(account, {
          ...ACCOUNT,
          signing_keys: [signer.public, oldSigner.public],
          revocations: { [revoked.id]: 2 },
        }),
        [moved.public]: operator.issue(moved.public, { ...ACCOUNT, public_key: stranger.public }),
        [forged.id]: new MlDsaKey("operator").issue(forged, ACCOUNT),
      },
    );
    const port = await (await ServerUnderTest.start(t, kind, config)).clientPort();
    const of = (name: string) => ({ ...USER, issuer_account: name });
    const cases = {
      "the account's key": [true, withJwt(account.issue(ann, USER), ann)],
      "a signing key": [true, withJwt(signer.issue(ann, of(account.id)), ann)],
      "an Ed25519 user": [true, withJwt(account.issue(classical.public, USER), classical)],
      "a moved account's new key": [true, withJwt(stranger.issue(ann, of(moved.public)), ann)],
      "a moved account's old key": [false, withJwt(userToken(moved, classical.public), classical)],
      "a forged user": [false, withJwt(stranger.issue(ann, USER, account.id), ann)],
      "a forged bearer": [
        false,
        withJwt(stranger.issue(ann, { ...USER, bearer_token: true }, account.id), ann),
      ],
      "an untrusted account": [false, withJwt(forged.issue(ann, USER), ann)],
      "a revoked user": [false, withJwt(account.issue(revoked, USER), revoked)],
      "another user's signature": [false, withJwt(account.issue(ann, USER), revoked)],
      "a leaf's signature": [
        false,
        withJwt(account.issue(ann, USER), ann, "NATS leaf auth nonce v1"),
      ],
      "a key that is not the subject's": [
        false,
        withJwt(account.issue(ann.id, { ...USER, public_key: revoked.public }), revoked),
      ],
      "an Ed25519 issuer of an ML-DSA user": [
        false,
        withJwt(userToken(oldSigner, ann.id, { ...of(account.id), public_key: ann.public }), ann),
      ],
    } as const;
    for (const [name, [isAdmitted, login]] of Object.entries(cases))
      assert.equal((await logIn(t, port, login)) !== null, isAdmitted, name);
  });

  test(
    `${kind.name} shows the algorithms of its keys and the limit of CONNECT in /varz`,
    needs,
    async (t) => {
      const config = operatorConfig(
        new MlDsaKey("operator", 87),
        { signing_keys: [new MlDsaKey("operator", 65).public] },
        {},
      );
      const varzOf = async (text: string) => {
        const server = await ServerUnderTest.start(t, kind, `${text}http: "127.0.0.1:-1"`);
        const [, address] = await server.said(/http monitor on (\S+)/);
        const varz = (await (await fetch(`http://${address}/varz`)).json()) as Record<
          string,
          unknown
        >;
        return [varz["key_algorithms"], varz["max_connect_line"]];
      };
      assert.deepEqual(await varzOf(LISTEN), [["ed25519"], 4096]);
      // Under an ML-DSA operator, only Frond keeps an Ed25519 key of its own.
      const own = kind === frondServer ? ["ed25519"] : [];
      assert.deepEqual(await varzOf(config), [["ML-DSA-65", "ML-DSA-87", ...own], 65_536]);
    },
  );

  test(`${kind.name} verifies ML-DSA activations with the exporter's key`, needs, async (t) => {
    const [operator, ann] = [new MlDsaKey("operator"), new MlDsaKey("user")];
    const [exporter, importer] = [new MlDsaKey("account"), new MlDsaKey("account")];
    const imports = Object.entries({ forged: importer, real: exporter }).map(([name, key]) => {
      const nats = { type: "activation", kind: "stream", subject: `by.${name}` };
      const jwt = key.issue(importer.id, nats, exporter.id);
      return { subject: nats.subject, account: exporter.id, type: "stream", token: jwt };
    });
    const exports = [{ subject: "by.*", type: "stream", token_req: true }];
    const config = operatorConfig(
      operator,
      {},
      {
        [exporter.id]: operator.issue(exporter, { ...ACCOUNT, exports }),
        [importer.id]: operator.issue(importer, { ...ACCOUNT, imports }),
      },
    );
    const port = await (await ServerUnderTest.start(t, kind, config)).clientPort();
    const reader = await logIn(t, port, withJwt(importer.issue(ann, USER), ann));
    const writer = await logIn(t, port, withJwt(exporter.issue(ann, USER), ann));
    assert.ok(reader !== null && writer !== null);
    reader.send("SUB by.* 1\r\nPING\r\n");
    await reader.until(/PONG[^]*PONG/);
    writer.send("PUB by.forged 0\r\n\r\nPUB by.real 0\r\n\r\n");
    assert.deepEqual((await reader.until(/by\.real/)).match(/by\.\w+/g), ["by.real"]);
  });

  test(`a leaf logs in at ${kind.name} with ML-DSA credentials or a seed`, needs, async (t) => {
    const [operator, account] = [new MlDsaKey("operator"), new MlDsaKey("account")];
    const device = new MlDsaKey("user", 87);
    const hubs = [
      [
        operatorConfig(operator, {}, { [account.id]: operator.issue(account, ACCOUNT) }),
        { credentials: credsOf(account.issue(device, USER), device.seed) },
      ],
      [
        LISTEN.replace(" }", `, authorization { nkey: "${device.public}" } }`),
        { nkey: device.seed },
      ],
    ] as const;
    for (const [config, login] of hubs) {
      const hub = await ServerUnderTest.start(t, kind, config);
      const url = `nats-leaf://127.0.0.1:${await hub.leafPort()}`;
      const { server } = await start(t, { leafnodes: { remotes: [{ url, ...login }] } });
      await server.ready({ links: true, timeout: 120_000 });
    }
  });

  test(
    `${kind.name} takes an auth callout's ML-DSA answer only from its issuer`,
    needs,
    async (t) => {
      const [issuer, forger] = [new MlDsaKey("account"), new MlDsaKey("account")];
      const callout = `auth_callout { issuer: "${issuer.public}", auth_users: [auth] }`;
      const config = `${LISTEN}authorization { timeout: 60, users: [{ user: auth, password: a }], ${callout} }`;
      const port = await (await ServerUnderTest.start(t, kind, config)).clientPort();
      const service = await logIn(t, port, () => ({ user: "auth", pass: "a" }));
      assert.ok(service !== null);
      service.send("SUB $SYS.REQ.USER.AUTH 1\r\nPING\r\n");
      await service.until(/PONG[^]*PONG/);
      for (const [outer, inner] of [
        [issuer, issuer],
        [forger, issuer],
        [issuer, forger],
      ] as const) {
        service.received = "";
        const login = logIn(t, port, () => ({ user: "ann", pass: "b" }));
        const asked = /AUTH 1 (\S+) \d+\r\n[\w-]+\.([\w-]+)\./;
        const [, reply, claims = ""] = asked.exec(await service.until(asked)) ?? [];
        const { nats } = JSON.parse(Buffer.from(claims, "base64url").toString()) as {
          nats: { user_nkey: string; server_id: { id: string } };
        };
        const jwt = inner.issue(nats.user_nkey, USER, issuer.id, { aud: "$G" });
        const response = { type: "authorization_response", jwt };
        const answer = outer.issue(nats.user_nkey, response, issuer.id, { aud: nats.server_id.id });
        service.send(`PUB ${reply} ${answer.length}\r\n${answer}\r\n`);
        assert.equal((await login) !== null, outer === inner);
      }
    },
  );

  test(
    `${kind.name} limits CONNECT by max_connect_line, and other lines as before`,
    needs,
    async (t) => {
      const config = `${LISTEN}max_connect_line: 8000`;
      const port = await (await ServerUnderTest.start(t, kind, config)).clientPort();
      assert.equal(await logIn(t, port, () => ({ name: "n".repeat(8000) })), null);
      const peer = await logIn(t, port, () => ({ name: "n".repeat(7000) }));
      assert.ok(peer !== null);
      peer.send(`SUB ${"s".repeat(5000)} 1\r\n`);
      await peer.until(/maximum control line exceeded/i);
    },
  );
}

test("a reload of allowed_algorithms ends and refuses the logins that it excludes", async (t) => {
  const key = new Key("user");
  const options = {
    port: -1,
    leafnodes: { port: -1 },
    authorization: { users: [{ nkey: key.public }] },
  };
  const { server } = await start(t, { ...options, allowedAlgorithms: ["ED25519"] });
  const login = (nonce: string) => ({ nkey: key.public, sig: key.sign(nonce) });
  const peer = await logIn(t, server.inner.clientPort, login);
  assert.ok(peer !== null);
  const leaf = await start(t, {
    leafnodes: { remotes: [{ url: server.leafUrl, nkey: key.seed }] },
  });
  await leaf.server.ready({ links: true, timeout: 120_000 });

  await server.reload({ ...options, allowedAlgorithms: ["ML-DSA-44"] });
  await peer.end();
  await logged(leaf.log, /Authorization Violation/);
  assert.equal(await logIn(t, server.inner.clientPort, login), null);
  await assert.rejects(
    start(t, { allowedAlgorithms: ["ml-dsa-44"] }),
    /unsupported algorithm "ml-dsa-44"/,
  );
});
