/** One account's unreadable or damaged token file costs the other accounts nothing. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROLE, Signer } from "../../simulated/fuzz/signed/keys.ts";
import { slowTest } from "../../support/slow.ts";
import { declarerFor, HubRig, seconds } from "./hub-rig.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { accountJwt, crypto, openRegistry } from "./registry.ts";
import { frondCli } from "../../interop/servers.ts";
import { Person } from "./rig.ts";
import { newKey } from "../../../src/auth/index.ts";

const FAULTS: Record<string, (file: string, jwt: string, other: string) => void> = {
  // Root can read any file, but not a folder.
  unreadable: (file) => mkdirSync(file),
  missing: () => undefined,
  empty: (file) => writeFileSync(file, ""),
  truncated: (file, jwt) => writeFileSync(file, jwt.slice(0, -30)),
  "of another account": (file, _, other) => writeFileSync(file, other),
};
const NEIGHBOUR = new Signer("account", "neighbour");
const TENANTS = Object.keys(FAULTS).map((name) => new Signer("account", name));

/** Gives each tenant its fault. Returns the repair. */
function damage(rig: HubRig): () => void {
  const other = readFileSync(rig.tokenFile(NEIGHBOUR), "utf8");
  const saved = Object.values(FAULTS).map((fault, i) => {
    const file = rig.tokenFile(TENANTS[i] ?? NEIGHBOUR);
    const jwt = readFileSync(file, "utf8");
    rmSync(file);
    fault(file, jwt, other);
    return { file, jwt };
  });
  return () => {
    for (const { file, jwt } of saved) {
      rmSync(file, { recursive: true, force: true });
      writeFileSync(file, jwt);
    }
  };
}

slowTest(
  "a new hub gets the other accounts, and each repaired one without a restart",
  async (t) => {
    const rig = await HubRig.start(t, "Frond");
    for (const account of [...TENANTS, NEIGHBOUR]) await rig.open(account);
    await rig.stopService();
    await rig.stopHub();
    const repair = damage(rig);
    await rig.startHub({ isEmpty: true });
    await rig.startService();
    await rig.published(2);
    ok(await rig.admits(NEIGHBOUR));
    for (const { id } of TENANTS) {
      equal((await rig.api.ask("GET", `/jwt/v1/accounts/${id}`)).status, 503);
      equal(rig.lines.filter((line) => line.includes(`${id} cannot be read`)).length, 1);
    }
    repair();
    for (const tenant of TENANTS) await rig.eventually("no login", () => rig.admits(tenant));
  },
);

for (const kind of ["Frond", "built-in"] as const) {
  const declare = declarerFor(kind);
  declare(
    `${kind}: an account is suspended without its token, and loses no claim`,
    {},
    async (t) => {
      const rig = await HubRig.start(t, kind);
      const clients = [];
      for (const account of [...TENANTS, NEIGHBOUR]) {
        clients.push(await rig.open(account));
        await rig.push(account, {}, { description: "kept" });
      }
      const repair = damage(rig);
      for (const tenant of TENANTS) equal((await rig.admin(tenant, "suspend")).status, 200);
      ok(await clients.pop()?.sync());
      for (const client of clients) await rig.closes(client);
      repair();
      for (const tenant of TENANTS) {
        const { text } = await rig.api.ask("GET", `/jwt/v1/accounts/${tenant.id}`);
        match(Buffer.from(text.split(".")[1] ?? "", "base64url").toString(), /"kept".*"conn":0/);
        equal(await rig.admits(tenant), false);
        equal((await rig.admin(tenant, "resume")).status, 200);
        ok(await rig.admits(tenant));
      }
    },
  );
}

test("only the account's own key replaces an unreadable token, and no key an unknown one", async (t) => {
  const rig = await HubRig.start(t, "Frond");
  const [tenant, copied] = [new Signer("account", "tenant"), new Signer("account", "copied")];
  await rig.push(tenant, {}, { signing_keys: [ROLE.id] });
  writeFileSync(rig.tokenFile(tenant), "damaged");
  const nats = { type: "account", version: 2 };
  const signed = ROLE.jwt({ iat: seconds(), iss: ROLE.id, sub: tenant.id, nats });
  equal((await rig.post(tenant, signed)).status, 503);
  equal((await rig.push(tenant, { iat: seconds() - 100 })).status, 409);
  await rig.open(tenant);
  mkdirSync(rig.tokenFile(copied));
  equal((await rig.push(copied)).status, 503);
});

test("a file that cannot be written delays neither the others nor the index", async () => {
  const keys = Array.from({ length: 20 }, () => newKey(crypto, "account"));
  const stuck = new Set(keys.slice(0, 10).map(({ key }) => key));
  const disk = new MemoryDisk();
  const write = disk.writeAccount.bind(disk);
  disk.writeAccount = (account, jwt) =>
    stuck.has(account) ? Promise.reject(new Error("EISDIR")) : write(account, jwt);
  const { registry, store, lines } = await openRegistry(disk);
  for (const account of keys) await registry.push(account.key, accountJwt(account), "");
  await store.close();
  equal(lines.length, stuck.size);
  const again = await openRegistry(disk.afterCrash(true));
  for (const { key } of keys) ok((await again.registry.served(key)) !== null);
  // The manual lets an operator move the journal away after a stop.
  disk.journal = new Uint8Array();
  const shortened = await openRegistry(disk.afterCrash(true));
  for (const { key } of keys) {
    if (stuck.has(key)) await rejects(shortened.registry.served(key), /cannot read/);
    else ok((await shortened.registry.served(key)) !== null);
  }
});

slowTest("a restore brings the readable accounts of a backup, and names the others", async (t) => {
  const rig = await HubRig.start(t, "Frond");
  for (const account of [...TENANTS, NEIGHBOUR]) await rig.open(account);
  await rig.stopService();
  damage(rig);
  await rig.startService();
  const person = new Person();
  const backup = join(person.home, "backup");
  await person.frond(`service backup ${rig.dir} ${backup}`);
  const { code, out, err } = await person.attempt(frondCli, "service", "restore", rig.dir, backup);
  deepEqual([code, out.trim()], [1, "restored 1 account"]);
  for (const { id } of TENANTS) ok(err.includes(id), err);
});

slowTest("the built-in hub starts beside such files, and gets each repaired one", async (t) => {
  const rig = await HubRig.start(t, "built-in");
  for (const account of [...TENANTS, NEIGHBOUR]) await rig.open(account);
  await rig.stopService();
  const repair = damage(rig);
  await rig.startService();
  ok(await rig.admits(NEIGHBOUR));
  repair();
  for (const tenant of TENANTS) await rig.eventually("no login", () => rig.admits(tenant));
});
