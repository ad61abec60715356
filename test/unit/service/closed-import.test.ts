/** The token with which servers hold a closed account never becomes its owner's claims. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { peekClaims, newKey } from "../../../src/auth/index.ts";
import { bareClaims, CLOSED_TAG } from "../../../src/service/closed-token.ts";
import { closedLimits, completeLimits } from "../../../src/service/plans/plan.ts";
import { signAccount } from "../../../src/service/posted-token.ts";
import { PARTNER, Signer, TENANT } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { type HubKind, HubRig, seconds } from "./hub-rig.ts";
import { accountJwt, crypto, openRegistry, signing } from "./registry.ts";

const owner = newKey(crypto, "account");
const OPEN = completeLimits({});
const CLOSED_AT = crypto.seconds + 5;
const closed = signAccount(crypto, signing, bareClaims(owner.key), closedLimits(OPEN), CLOSED_AT);

test("a copied closed token is left alone, and only its owner's signature opens it", async () => {
  const { registry, disk, lines, published } = await openRegistry();
  await disk.writeAccount(owner.key, closed);
  equal(await registry.adopt(), 0);
  match(lines.join("\n"), new RegExp(`${owner.key}.jwt is .* closed account.*left alone`));
  deepEqual([published, await registry.served(owner.key)], [[], null]);
  for (const replayed of [closed, accountJwt(owner, {}, signing)])
    await rejects(registry.push(owner.key, replayed, ""), /sign your own claims/);
  await registry.push(owner.key, accountJwt(owner), "");
  ok(peekClaims((await registry.served(owner.key)) ?? "").issuedAt > CLOSED_AT);
});

test("a closed token is neither pushed nor restored", async () => {
  const { registry } = await openRegistry();
  await rejects(registry.push(owner.key, closed, ""), /sign your own claims/);
  const { row } = await registry.push(owner.key, accountJwt(owner), "");
  await rejects(registry.restore(owner.key, row, closed), /no token for this account/);
});

test("a closed token that replaces a known account's file counts as unreadable", async () => {
  const { registry, store, disk } = await openRegistry();
  await registry.push(owner.key, accountJwt(owner), "");
  await registry.change(owner.key, "operator", "suspend", () => ({ state: "suspended" }));
  await store.filed();
  await disk.writeAccount(owner.key, closed);
  await registry.change(owner.key, "operator", "resume", () => ({ state: "active" }));
  await rejects(registry.served(owner.key), /cannot read/);
  await registry.push(owner.key, accountJwt(owner), "");
  ok(await registry.served(owner.key));
});

test("an owner who uses the closed tag is imported, suspended and resumed like any other", async () => {
  const { registry, disk } = await openRegistry();
  await disk.writeAccount(owner.key, accountJwt(owner, { nats: { tags: [CLOSED_TAG] } }, signing));
  equal(await registry.adopt(), 1);
  for (const state of ["suspended", "active"] as const) {
    await registry.change(owner.key, "operator", "suspend", () => ({ state }));
    ok(await registry.served(owner.key));
  }
});

const DISMISSED = new Signer("user", "dismissed");
const revocations = { [DISMISSED.id]: seconds() };

for (const kind of ["Frond", "nats-server"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };
  slowTest(`${kind}: an import from the resolver opens no closed account`, options, async (t) => {
    const rig = await HubRig.start(t, kind);
    await rig.open(PARTNER);
    equal((await rig.push(TENANT, {}, { revocations })).status, 200);
    equal((await rig.admin(TENANT, "suspend")).status, 200);
    await rig.stopService();
    for (const name of ["index", "journal"]) rmSync(join(rig.dir, "store", name));
    for (const account of [PARTNER, TENANT])
      copyFileSync(rig.hubFile(account), rig.tokenFile(account));
    await rig.startService();
    await rig.eventually("no import", async () => rig.lines.join().includes("Took in 1 account "));
    deepEqual([await rig.admits(PARTNER), await rig.admits(TENANT)], [true, false]);
    equal((await rig.push(TENANT, {}, { revocations })).status, 200);
    ok(await rig.admits(TENANT));
    equal(await rig.login(TENANT, DISMISSED), null);
  });
}

slowTest(
  "a closed token that 0.11.0 has imported stays closed after suspend and resume",
  async (t) => {
    const rig = await HubRig.start(t, "Frond");
    await rig.stopService();
    const token = rig.operatorToken(TENANT, seconds(), { tags: [CLOSED_TAG] }, "");
    writeFileSync(rig.tokenFile(TENANT), token);
    await rig.startService();
    await rig.eventually("no import", () => rig.admits(TENANT));
    equal((await rig.admin(TENANT, "suspend")).status, 200);
    equal((await rig.admin(TENANT, "resume")).status, 502);
    equal(await rig.admits(TENANT), false);
    equal((await rig.push(TENANT, {}, { revocations })).status, 200);
    ok(await rig.admits(TENANT));
  },
);
