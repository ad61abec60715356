/** `frond auth` and nsc on the same store: each goes on where the other has stopped. */
import { equal, match, ok, rejects } from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type Account, decode } from "@nats-io/jwt";
import { credsAuthenticator } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { decodeWhole, decoratedJwt, encodeJwt } from "../../../src/auth/index.ts";
import { frondServer, natsServer, ServerUnderTest, skipWithout } from "../../interop/servers.ts";
import { frondCli } from "../../interop/servers.ts";
import { crypto } from "./registry.ts";
import { nsc, Person } from "./rig.ts";
import { slowTest } from "../../support/slow.ts";

slowTest(
  "nsc validates, edits and deploys a store that frond created",
  { skip: skipWithout(nsc) },
  async (t) => {
    const person = new Person();
    match(await person.frond("auth operator add O"), /System Account: SYSTEM \(A/);
    match(await person.frond("auth account add A --connections 3"), /Connections: 3/);
    match(await person.frond("auth user add ann A --pub-allow a.> b"), /Allow: a\.>, b/);
    match(await person.nsc("describe operator"), /Name +\| O /);
    match(await person.nsc("describe account A"), /Max Connections +\| 3 /);
    match(await person.nsc("describe user -a A -n ann"), /a\.>/);
    await person.nsc("validate -A");

    await person.nsc("edit account -n A --conns 4");
    await person.nsc("add account B");
    await person.nsc("add user -a B bob");
    match(await person.frond("auth account info A"), /Connections: 4/);
    match(await person.frond("auth account ls"), /│ B /);
    match(await person.frond("auth user ls B"), /│ bob /);
    await person.frond("auth user edit bob B --sub-deny secret --payload 100");
    match(await person.nsc("describe user -a B -n bob"), /secret/);
    match(await person.frond("auth user info bob B"), /Subscribe:\n\n +Deny: secret\n/);
    await person.frond("auth user creds bob.creds bob B");
    const again = await person.attempt(frondCli, "auth", "user", "creds", "bob.creds", "bob", "B");
    equal(again.code, 1);

    await person.nsc("generate config --mem-resolver --sys-account SYSTEM --config-file r.conf");
    const config = readFileSync(join(person.home, "r.conf"), "utf8");
    const server = await ServerUnderTest.start(t, frondServer, `listen: "127.0.0.1:-1"\n${config}`);
    const creds = readFileSync(join(person.home, "bob.creds"));
    const port = await server.clientPort();
    const client = await connect({ port, authenticator: credsAuthenticator(creds) });
    equal(client.info?.max_payload, 100);
    await client.close();

    await person.frond("auth user revoke bob B");
    match(await person.nsc("revocations list-users -a B"), /U[A-Z2-7]{55}/);
    await person.frond("auth user rm bob B -f");
    ok(!(await person.frond("auth user ls B --json")).includes("bob"));
    await person.frond("auth account rm B -f");
    await person.nsc("validate -A");
    match(await person.frond("auth operator ls"), /│ O /);
  },
);

slowTest(
  "signing key scopes and the requirement of a signing key apply in both tools",
  { skip: skipWithout(nsc) },
  async () => {
    const person = new Person();
    await person.frond("auth operator add O");
    await person.frond("auth account add A");
    await person.nsc("edit signing-key -a A --sk generate --role reader --allow-sub news");
    await person.nsc("add user -a A -K reader ann");
    const before = await person.nsc("describe user -a A -n ann --json");
    const edit = await person.attempt(frondCli, "auth", "user", "edit", "ann", "A", "--bearer");
    equal(edit.code, 1);
    match(edit.err, /the role reader sets the permissions of ann/);
    equal(await person.nsc("describe user -a A -n ann --json"), before);

    await person.nsc("add operator Strict");
    await person.nsc("edit operator --sk generate --require-signing-keys");
    const add = "auth user add bob B --operator Strict";
    await person.frond("auth account add B --operator Strict");
    const refused = await person.attempt(frondCli, ...add.split(" "));
    match(refused.err, /no signing key of B is in nsc's keys/);
    await person.nsc("edit account -n B --sk generate");
    await person.frond(add);
    await person.nsc("validate -A");
    match(await person.nsc("describe user -a B -n bob"), /Issuer Account +\| A/);
  },
);

slowTest(
  "a new operator becomes the current one in both tools",
  { skip: skipWithout(nsc) },
  async () => {
    const person = new Person();
    await person.nsc("add operator Old");
    await person.nsc("add account theirs");
    await person.frond("auth operator add New");
    await person.frond("auth account add shop");
    match(await person.frond("auth account ls"), /│ shop /);
    match(await person.nsc("describe operator"), /Name +\| New /);
    match(await person.nsc("describe account shop"), /Name +\| shop /);
    await person.nsc("generate config --mem-resolver --sys-account SYSTEM --config-file r.conf");
    await person.nsc("env -o Old");
    await person.frond("auth operator edit New --service nats://a:1");
    match(await person.nsc("describe operator"), /Name +\| Old /);
  },
);

for (const kind of [frondServer, natsServer]) {
  slowTest(
    `${kind.name} gives the users of a scoped key their own subjects`,
    { skip: skipWithout(kind, nsc) },
    async (t) => {
      const person = new Person();
      await person.frond("auth operator add O");
      await person.frond("auth account add A");
      await person.frond("auth account keys add A device --sub-allow to.{{name()}}");
      const config = await person.frond("auth operator config");
      await person.frond("auth user add ann A --key device --credential ann.creds --expire 2d");
      await person.nsc("validate -A");
      match(await person.frond("auth account keys ls A"), /device .* to\.\{\{name\(\)\}\}/);
      const wider = "auth user add bob A --key device --sub-allow >".split(" ");
      match((await person.attempt(frondCli, ...wider)).err, /the role device sets all limits/);

      const creds = readFileSync(join(person.home, "ann.creds"));
      const { exp = 0, iat } = decode(/^ey.*/m.exec(creds.toString())?.[0] ?? "");
      equal(Math.round((exp - iat) / 3600), 48);
      const server = await ServerUnderTest.start(t, kind, `listen: "127.0.0.1:-1"\n${config}`);
      const port = await server.clientPort();
      const client = await connect({ port, authenticator: credsAuthenticator(creds) });
      t.after(() => client.close());
      const [own, other] = [client.subscribe("to.ann", { max: 1 }), client.subscribe("to.bob")];
      client.publish("to.ann");
      for await (const message of own) equal(message.subject, "to.ann");
      match(String(await other.closed), /Permissions Violation/);
    },
  );
}

async function withAccount() {
  const person = new Person();
  await person.frond("auth operator add O");
  await person.frond("auth account add A");
  /** Runs `frond auth user`, which must succeed, and returns its standard error. */
  const user = async (words: string) => {
    const { code, err } = await person.attempt(frondCli, "auth", "user", ...words.split(" "));
    equal(code, 0, err);
    return err;
  };
  return { person, user };
}

slowTest(
  "a name that adds tokens or wildcards to a template is refused, unless the user exists",
  { skip: skipWithout(nsc) },
  async () => {
    const { person, user } = await withAccount();
    await person.frond(
      "auth account keys add A device --pub-allow t.{{name()}}.> --sub-allow news",
    );
    await person.frond("auth account keys add A reader --sub-allow news");
    for (const [name, cause] of [
      ["*", /may publish to t\.\*\.>\. .*every other user/],
      ["p.old", /publish to t\.p\.old\.>\. .*user named "p"/],
    ] as const) {
      const words = `auth user add ${name} A --key device`.split(" ");
      const { code, err } = await person.attempt(frondCli, ...words);
      equal(code, 1);
      match(err, cause);
    }
    equal(JSON.parse(await person.frond("auth user ls A --json")).length, 0);
    await person.nsc("add user -a A -K device p.old");
    match(await user("creds old.creds p.old A"), /t\.p\.old\.>/);
    equal(await user("add p A --key device"), "");
    equal(await user("add ann.lee A --key reader"), "");
  },
);

slowTest("a revoked user stays revoked until it is reinstated", async () => {
  const { person, user } = await withAccount();
  const claims = (file: string) =>
    decode(decoratedJwt(readFileSync(join(person.home, file), "utf8")));
  const isRevoked = async (file: string) => {
    const config = await person.frond("auth operator config");
    const accounts = config.match(/eyJ[\w.-]+/g)?.map((jwt) => decode<Account>(jwt)) ?? [];
    const { sub, iat } = claims(file);
    return (accounts.find(({ name }) => name === "A")?.nats.revocations?.[sub] ?? 0) >= iat;
  };
  await user("add p A");
  await user("revoke p A");
  const revoked = Math.floor(Date.now() / 1000);
  while (Date.now() < (revoked + 1) * 1000) await new Promise((done) => setTimeout(done, 50));

  match(await user("edit p A --payload 100"), /p is revoked.*--reinstate/);
  match(await user("creds renewed.creds p A --expire 1d"), /p is revoked.*--reinstate/);
  ok(await isRevoked("renewed.creds"));

  equal(await user("creds back.creds p A --reinstate"), "");
  equal(await user("creds later.creds p A --expire 1d"), "");
  ok(!(await isRevoked("back.creds")) && !(await isRevoked("later.creds")));
  ok(await isRevoked("renewed.creds"));

  await user("revoke p A");
  ok(await isRevoked("later.creds"));
});

slowTest("a removed user cannot log in, and a new user of that name can", async (t) => {
  const { person, user } = await withAccount();
  await user("add p A --credential removed.creds");
  await user("add q A --credential other.creds");
  await user("rm p A -f");
  await user("add p A --credential new.creds");
  const config = await person.frond("auth operator config");
  const server = await ServerUnderTest.start(t, frondServer, `listen: "127.0.0.1:-1"\n${config}`);
  const port = await server.clientPort();
  const logIn = async (file: string) => {
    const authenticator = credsAuthenticator(readFileSync(join(person.home, file)));
    await (await connect({ port, authenticator })).close();
  };
  await rejects(logIn("removed.creds"), /Authorization Violation/i);
  await Promise.all([logIn("other.creds"), logIn("new.creds")]);
});

slowTest(
  "a renewed .creds file is closed to other users, and stays open to its group",
  { skip: process.platform === "win32" },
  async () => {
    const { person, user } = await withAccount();
    await user("add p A --credential p.creds");
    const file = join(person.home, "p.creds");
    chmodSync(file, 0o644);
    await user("creds p.creds p A --force");
    equal(statSync(file).mode & 0o777, 0o640);
  },
);

slowTest("a revocation is always newer than the account JWT that it replaces", async () => {
  const { person, user } = await withAccount();
  await user("add p A");
  const path = fileNamed(person.home, "A.jwt");
  const stored = () => decodeWhole(crypto, readFileSync(path, "utf8"));
  for (const ahead of [1, 600]) {
    const before = stored();
    ok(before.ok);
    const { issuer, subject, name, nats } = before.claims;
    const iat = Math.floor(Date.now() / 1000) + ahead;
    const seed = readFileSync(fileNamed(person.home, `${issuer}.nk`), "utf8").trim();
    writeFileSync(path, encodeJwt(crypto, seed, issuer, { iat, name, sub: subject, nats }));
    await user("revoke p A");
    const after = stored();
    ok(after.ok && after.claims.issuedAt > iat);
  }
});

function fileNamed(folder: string, name: string): string {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return join(folder, files.find((file) => basename(file) === name) ?? name);
}
