/** Folders that a release wrote open with all their content. Their keys protect nothing. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { credsAuthenticator } from "@nats-io/nats-core";
import { startServer } from "../../../src/server/index.ts";
import { Desk } from "../../unit/cli/frond-helpers.ts";
import { mailOf } from "../../unit/service/rig.ts";
import { Rig } from "../../unit/service/service-rig.ts";
import { PATIENT } from "../../support/until.ts";
import { copyOf, filesIn, releasesWith } from "./releases.ts";
import { logIn, resolverIn } from "./sample-resolver.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";

function edit(file: string, change: (text: string) => string): void {
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

test("a service folder keeps accounts, plans, states, usage and an open confirmation", async (t) => {
  const rig = new Rig();
  t.after(() => rig.stop());
  rig.dir = copyOf("0.1.0", "service");
  // The service was killed a few minutes earlier, with journal records newer than its index.
  rig.crypto.time = Date.UTC(2026, 11, 27, 5);
  const [port] = await reservePorts(1);
  edit(join(rig.dir, "service.conf"), (text) => text.replaceAll(":11043", `:${port}`));
  await rig.startService();
  const accounts = async () => {
    const { body } = await rig.admin("GET", "");
    type Row = Record<"account" | "name" | "plan" | "state", string> & { usage: { bytes: number } };
    return body["accounts"] as Row[];
  };
  const rows = await accounts();
  deepEqual(
    rows.map(({ name, plan, state, usage }) => [name, plan, state, usage.bytes]),
    [
      ["shop", "Team", "active", 1000],
      ["waiting", "Free", "active", 0],
      ["gone", "Free", "deleted", 0],
      ["late", "Free", "suspended", 0],
    ],
  );
  const { text } = await rig.ask("GET", `/jwt/v1/accounts/${rows[0]?.account}`);
  const { limits } = JSON.parse(Buffer.from(text.split(".")[1] ?? "", "base64url").toString()).nats;
  deepEqual([limits.conn, limits.leaf, limits.disk_storage], [200, 10, 10e9]);
  equal((await rig.verify(await mailOf(rig.dir))).status, 200);
  equal((await accounts())[1]?.plan, "Developer");
  deepEqual(
    rig.lines.filter((line) => /damaged|could not/.test(line) && !/no hub here/.test(line)),
    [],
  );
});

slowTest("a resolver folder admits its user and refuses the revoked one", async (t) => {
  const dir = copyOf("0.1.0", "resolver");
  const before = readdirSync(join(dir, "jwt"));
  const at = (name: string) => JSON.stringify(join(dir, name));
  const configFile = join(dir, "server.conf");
  writeFileSync(
    configFile,
    `listen: "127.0.0.1:-1", operator: ${at("operator.jwt")}
     resolver { type: full, dir: ${at("jwt")} }`,
  );
  const server = await startServer({ configFile });
  t.after(() => server.stop());
  const login = (user: string) =>
    server.connect({ authenticator: credsAuthenticator(readFileSync(join(dir, `${user}.creds`))) });
  await (await login("ann")).close();
  await rejects(login("bob"), /Authorization Violation/);
  deepEqual(readdirSync(join(dir, "jwt")), before);
});

test("an auth store and contexts keep their settings and keys", async (t) => {
  const home = copyOf("0.1.0", "home");
  const escaped = JSON.stringify(home).slice(1, -1);
  edit(join(home, ".config/nats/nsc/nsc.json"), (text) => text.replace("{home}", escaped));
  const desk = new Desk(t);
  const frond = async (line: string) => {
    const env = { HOME: home, XDG_CONFIG_HOME: join(home, ".config") };
    const { code, out, err } = await desk.run(line.split(" "), env);
    equal(code, 0, err);
    return out;
  };
  const [account, user, selected, embedded] = await Promise.all([
    frond("auth account info shop"),
    frond("auth user info ann shop"),
    frond("context info --json"),
    frond("context info embedded --json"),
  ]);
  match(account, /Users: 2\s+Revocations: 1[\s\S]*Connections: 7/);
  match(user, /Allow: orders\.>/);
  const { url, user: name, inbox_prefix, jetstream_domain } = JSON.parse(selected);
  deepEqual(
    [url, name, inbox_prefix, jetstream_domain],
    ["nats://edge.example.com:4111", "ann", "_EDGE", "hub"],
  );
  match(JSON.parse(embedded).creds, /^data:/);
  // Signing needs the stored seeds of the operator and the account.
  await frond("auth account edit shop --connections 8");
  await frond("auth user add carl shop");
});

for (const release of releasesWith("deleted-account")) {
  test(`${release}: a .jwt.deleted file keeps an old JWT from restoring its account`, async (t) => {
    const dir = copyOf(release, "deleted-account");
    const server = await resolverIn(dir);
    t.after(() => server.stop());
    const admin = await logIn(server, dir, "system");
    t.after(() => admin.close());
    const isRestored = async () => {
      await admin.request("$SYS.REQ.CLAIMS.UPDATE", readFileSync(join(dir, "gone.jwt")), PATIENT);
      return filesIn(join(dir, "jwt")).filter((name) => name.endsWith(".jwt")).length === 2;
    };
    equal(await isRestored(), false);
    rmSync(join(dir, filesIn(dir).find((name) => name.endsWith(".jwt.deleted")) ?? ""));
    equal(await isRestored(), true);
  });
}

for (const release of releasesWith("deletions")) {
  test(`${release}: deletions.json keeps the preload from restoring an account`, async () => {
    const dir = copyOf(release, "deletions");
    const jwt = readFileSync(join(dir, "gone.jwt"), "utf8");
    const { sub } = JSON.parse(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString());
    const isRestored = async () => {
      await (await resolverIn(dir, true, `resolver_preload { ${sub}: "${jwt}" }`)).stop();
      return filesIn(dir).includes(`jwt/${sub}.jwt`);
    };
    equal(await isRestored(), false);
    rmSync(join(dir, "jwt/deletions.json"));
    equal(await isRestored(), true);
  });
}
