/** No claim of a tenant keeps the service from closing or limiting its account. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import type { JsonObject } from "../../../src/core/bytes/json.ts";
import { Signer, USER } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { declarerFor, type HubKind, HubRig, seconds } from "./hub-rig.ts";

const LARGEST = 2n ** 63n - 1n;
const DAY = 86_400;
const MAX_PAYLOAD = 16_384;
const BAD_MAPPING = { mappings: { a: [{ subject: "b.{{wildcard(3)}}" }] } };

const CLAIMS: Record<string, () => readonly [outer: JsonObject, nats?: JsonObject]> = {
  "a start date": () => [{ nbf: seconds() + 30 * DAY }],
  "the largest start date": () => [{ nbf: LARGEST }],
  "the largest expiry": () => [{ exp: LARGEST }],
  "the largest revocation": () => [{}, { revocations: { [new Signer("user", "x").id]: LARGEST } }],
  "a bad mapping": () => [{}, BAD_MAPPING],
  "a bad mapping and a start date": () => [{ nbf: seconds() + DAY }, BAD_MAPPING],
  "a token above max_payload": () => [{}, { tags: ["x".repeat(MAX_PAYLOAD)] }],
};

/** Members that 0.9.0 has signed and stored. */
const STORED = {
  "a start date": `"nbf":${seconds() + 30 * DAY},"nats":{`,
  "a past expiry": `"exp":${seconds() - DAY},"nats":{`,
  "a rounded expiry": '"exp":9223372036854776000,"nats":{',
  "a rounded revocation": `"nats":{"revocations":{"${new Signer("user", "x").id}":9223372036854776000},`,
  "a bad mapping": `"nats":{${JSON.stringify(BAD_MAPPING).slice(1, -1)},`,
};

const claimsIn = (jwt: string): { nbf?: number; exp?: number } =>
  JSON.parse(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString());

for (const kind of ["Frond", "nats-server", "built-in"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };
  const declare = declarerFor(kind);

  declare(
    `${kind}: an account is limited, suspended and deleted with any claims`,
    options,
    async (t) => {
      const rig = await HubRig.start(t, kind, { maxPayload: MAX_PAYLOAD });
      const bystander = await rig.open(new Signer("account", "neighbour"));
      for (const [what, claims] of Object.entries(CLAIMS)) {
        const tenant = new Signer("account", what);
        const client = await rig.open(tenant);
        await rig.push(tenant, ...claims());
        ok(await client.sync(), `${what}: the push has closed the client`);
        equal((await rig.choose(tenant, "Single")).status, 200, what);
        equal(await rig.admits(tenant), false, `${what}: the smaller plan does not apply`);
        ok(await client.sync(), `${what}: the plan has closed the client`);
        equal((await rig.admin(tenant, "suspend")).status, 200, what);
        await rig.closes(client);
        equal(await rig.admits(tenant), false, what);
        equal((await rig.admin(tenant, "delete")).status, 200, what);
        equal(await rig.admits(tenant), false, what);
      }
      ok(await bystander.sync());
    },
  );

  slowTest(
    `${kind}: an account that 0.9.0 has stored with such claims is closed`,
    options,
    async (t) => {
      const rig = await HubRig.start(t, kind);
      for (const [what, members] of Object.entries(STORED)) {
        for (const state of ["active", "suspended", "deleted"]) {
          const tenant = new Signer("account", what + state);
          const client = await rig.open(tenant);
          const conn = state === "active" ? '"conn":100' : '"conn":0';
          const edit = (claims: string) =>
            claims.replace('"nats":{', members).replace('"conn":100', conn);
          await rig.plant(tenant, edit, { state });
          if (state === "active") equal((await rig.admin(tenant, "suspend")).status, 200, what);
          await rig.closes(client);
          await rig.eventually(`${what}, ${state}`, async () => !(await rig.admits(tenant)));
        }
      }
    },
  );

  slowTest(
    `${kind}: dates that took effect still do, also after a suspension`,
    options,
    async (t) => {
      const rig = await HubRig.start(t, kind);
      const [early, dated] = [new Signer("account", "early"), new Signer("account", "dated")];
      const dates = { nbf: seconds() - 5, exp: seconds() + DAY };
      equal((await rig.push(dated, dates)).status, 200);
      ok(await rig.admits(dated));
      equal((await rig.push(early, { nbf: seconds() + DAY })).status, 200);
      equal(await rig.admits(early), false);
      for (const verb of ["suspend", "resume"]) equal((await rig.admin(dated, verb)).status, 200);
      ok(await rig.admits(dated));
      const { nbf, exp } = claimsIn(
        (await rig.api.ask("GET", `/jwt/v1/accounts/${dated.id}`)).text,
      );
      deepEqual({ nbf, exp }, dates);
      const soon = new Signer("account", "soon");
      equal((await rig.push(soon, { nbf: seconds() + 2 })).status, 200);
      await rig.eventually("the start date passes", () => rig.admits(soon));
    },
  );

  if (kind === "built-in") continue;

  slowTest(`${kind}: a suspension and a deletion reach a hub that was down`, options, async (t) => {
    const rig = await HubRig.start(t, kind);
    const tenants = ["suspend", "delete"].map(
      (verb) => [new Signer("account", verb), verb] as const,
    );
    for (const [tenant] of tenants) await rig.open(tenant);
    await rig.stopHub();
    for (const [tenant, verb] of tenants) {
      equal((await rig.push(tenant, {}, BAD_MAPPING)).status, 200);
      equal((await rig.admin(tenant, verb)).status, 200);
    }
    await rig.startHub();
    await rig.published(2);
    for (const [tenant, verb] of tenants) equal(await rig.admits(tenant), false, verb);
  });

  slowTest(`${kind}: a deleted account does not return to an emptied hub`, options, async (t) => {
    const rig = await HubRig.start(t, kind);
    const [kept, gone] = [new Signer("account", "kept"), new Signer("account", "gone")];
    for (const tenant of [kept, gone]) await rig.open(tenant);
    equal((await rig.admin(gone, "delete")).status, 200);
    await rig.stopHub();
    await rig.startHub({ isEmpty: true });
    await rig.published(2);
    deepEqual([rig.hubHolds(kept), rig.hubHolds(gone)], [true, false]);
  });

  declare(
    `${kind}: a refused push is reported, and the hub keeps its revocations`,
    options,
    async (t) => {
      const rig = await HubRig.start(t, kind);
      const tenant = new Signer("account", "tenant");
      equal((await rig.push(tenant, {}, { revocations: { [USER.id]: seconds() } })).status, 200);
      const { status, text } = await rig.push(tenant, {}, BAD_MAPPING);
      equal(status, 502);
      match(text, /the servers refuse it: .*mapping/);
      equal(await rig.admits(tenant), false);
      equal((await rig.admin(tenant, "suspend")).status, 200);
      // The suspension has replaced the last claims that the hub took, so it needs a correction.
      match(
        (await rig.admin(tenant, "resume")).text,
        /stored, but the servers refuse it: .*mapping/,
      );
      equal(await rig.admits(tenant), false);
      await rig.open(tenant);
    },
  );
}

slowTest("the built-in hub still takes an account with a bad mapping", async (t) => {
  const rig = await HubRig.start(t, "built-in");
  const tenant = new Signer("account", "tenant");
  equal((await rig.push(tenant, {}, BAD_MAPPING)).status, 200);
  ok(await rig.admits(tenant));
  for (const verb of ["suspend", "resume"]) equal((await rig.admin(tenant, verb)).status, 200);
  ok(await rig.admits(tenant));
});

test("a suspension or deletion that the hub refuses fails, each time", async (t) => {
  const rig = await HubRig.start(t, "Frond");
  const tenant = new Signer("account", "tenant");
  equal((await rig.push(tenant, { iat: seconds() + 3600 })).status, 200);
  // As after a restore from an old backup, the hub's token is newer than the service's.
  const old = seconds() - DAY;
  const edit = (claims: string) => claims.replace(/"iat":\d+/, `"iat":${old}`);
  await rig.plant(tenant, edit, { postedAt: old, takenAt: old, signedAt: old });
  for (const verb of ["suspend", "suspend", "delete"]) {
    const { status, text } = await rig.admin(tenant, verb);
    equal(status, 502, verb);
    match(text, /the change is stored, but the servers refuse it: .*older/);
  }
  equal((await rig.api.admin("GET", `/${tenant.id}`)).body["state"], "suspended");
});

test("a closed account goes without any claim of its owner", async (t) => {
  const rig = await HubRig.start(t, "Frond");
  const [tenant, exporter] = [new Signer("account", "tenant"), new Signer("account", "exporter")];
  const imports = [{ type: "stream", account: exporter.id, subject: "owned" }];
  const exports = [{ type: "stream", subject: "owned.too" }];
  equal((await rig.push(tenant, {}, { imports, exports, description: "owned" })).status, 200);
  const system = await rig.system();
  const held = async (): Promise<number> => {
    const answer = await system.request(`$SYS.REQ.ACCOUNT.${tenant.id}.CLAIMS.LOOKUP`, "", {
      timeout: 60_000,
    });
    return JSON.stringify(claimsIn(answer.string())).split("owned").length - 1;
  };
  equal((await rig.admin(tenant, "suspend")).status, 200);
  equal(await held(), 0);
  equal((await rig.admin(tenant, "resume")).status, 200);
  equal(await held(), 3);
});
