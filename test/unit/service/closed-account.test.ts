/** Nobody reaches a closed account's streams, and the account loses nothing that may come back. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/transport-node";
import { Signer } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { declarerFor, type HubKind, HubRig, seconds } from "./hub-rig.ts";

const [PAID, FREE] = [new Signer("account", "paid"), new Signer("account", "free")];
const DISMISSED = new Signer("user", "dismissed");
const RESERVED = 1_000_000;
const PATIENT = { timeout: 60_000 };
const EXPORTS = [
  { subject: "orders", type: "service" },
  { subject: "$JS.API.>", type: "service", response_type: "Stream" },
];

/** The paid account has a stream with one message, which the free account imports. */
async function tenants(t: TestContext, kind: HubKind, fetches = false): Promise<HubRig> {
  const rig = await HubRig.start(t, kind, { hasStreams: true, fetches });
  const revocations = { [DISMISSED.id]: seconds() };
  equal((await rig.push(PAID, {}, { exports: EXPORTS, revocations })).status, 200);
  equal((await rig.choose(PAID, "Team")).status, 200);
  const stream = JSON.stringify({ name: "ORDERS", subjects: ["orders"], max_bytes: RESERVED });
  await (await rig.client(PAID)).request("$JS.API.STREAM.CREATE.ORDERS", stream, PATIENT);
  const imports = EXPORTS.map(({ subject }) => {
    return { subject, local_subject: `paid.${subject}`, account: PAID.id, type: "service" };
  });
  equal((await rig.push(FREE, {}, { imports })).status, 200);
  match(
    (await (await rig.client(FREE)).request("paid.orders", "1", PATIENT)).string(),
    /"seq": ?1/,
  );
  return rig;
}

/** The number of stored messages as the importer sees it; null without access. */
async function messages(importer: NatsConnection): Promise<number | null> {
  const answer = await importer.request("paid.$JS.API.STREAM.INFO.ORDERS").catch(() => null);
  return answer?.json<{ state?: { messages: number } }>().state?.messages ?? null;
}

/** Also tries a write, which `isReachable` would count later. */
async function isUnreachable(rig: HubRig): Promise<void> {
  const importer = await rig.client(FREE);
  await rig.eventually("the import still reads", async () => (await messages(importer)) === null);
  importer.publish("paid.orders", "2");
  await importer.flush();
}

async function isReachable(rig: HubRig): Promise<void> {
  const importer = await rig.client(FREE);
  await rig.eventually("the one message is gone", async () => (await messages(importer)) === 1);
  ok(await rig.admits(PAID));
  equal(await rig.login(PAID, DISMISSED), null);
}

async function monitored(rig: HubRig, endpoint: string): Promise<Record<string, unknown>> {
  const answer = await (
    await rig.system()
  ).request(`$SYS.REQ.SERVER.PING.${endpoint}`, "", PATIENT);
  return answer.json<{ data: Record<string, unknown> }>().data;
}

const reserves = (rig: HubRig, bytes: number): Promise<void> =>
  rig.eventually(
    `no reservation of ${bytes}`,
    async () => (await monitored(rig, "JSZ"))["reserved_storage"] === bytes,
  );

const pulled = async (rig: HubRig): Promise<string> =>
  (await rig.api.ask("GET", `/jwt/v1/accounts/${PAID.id}`)).text;

async function restart(rig: HubRig): Promise<void> {
  await rig.stopService();
  await rig.stopHub();
  await rig.startHub();
  await rig.startService();
}

for (const kind of ["Frond", "nats-server", "built-in"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };

  declarerFor(kind)(
    `${kind}: a suspension ends the imports of a stream, and keeps it`,
    options,
    async (t) => {
      const rig = await tenants(t, kind);
      equal((await rig.admin(PAID, "suspend")).status, 200);
      await isUnreachable(rig);
      await reserves(rig, RESERVED);
      const claims = Buffer.from((await pulled(rig)).split(".")[1] ?? "", "base64url").toString();
      const { exports, revocations } = JSON.parse(claims).nats;
      deepEqual([exports, Object.keys(revocations)], [EXPORTS, [DISMISSED.id]]);
      await restart(rig);
      await isUnreachable(rig);
      await reserves(rig, RESERVED);
      equal((await rig.admin(PAID, "resume")).status, 200);
      await isReachable(rig);
    },
  );

  slowTest(
    `${kind}: a deletion frees the storage at once, and keeps the files`,
    options,
    async (t) => {
      const rig = await tenants(t, kind);
      const saved = {
        row: (await rig.api.admin("GET", `/${PAID.id}`)).body,
        jwt: await pulled(rig),
      };
      equal((await rig.admin(PAID, "delete")).status, 200);
      // nats-server keeps a stream's own reservation for as long as its files exist.
      const left = kind === "nats-server" ? RESERVED : 0;
      await isUnreachable(rig);
      await reserves(rig, left);
      await restart(rig);
      await isUnreachable(rig);
      await reserves(rig, left);
      equal((await monitored(rig, "HEALTHZ"))["status"], "ok");
      // The hub has room for only one account of this plan.
      equal((await rig.choose(FREE, "Team")).status, 200);
      const created = (await rig.client(FREE)).request(
        "$JS.API.STREAM.CREATE.S",
        '{"name":"S"}',
        PATIENT,
      );
      match((await created).string(), /"created"/);
      equal((await rig.choose(FREE, "Large")).status, 200);
      equal((await rig.api.admin("POST", `/${PAID.id}/restore`, saved)).status, 200);
      await isReachable(rig);
    },
  );

  if (kind === "built-in") continue;

  slowTest(`${kind}: a URL resolver gives no access to a suspended stream`, options, async (t) => {
    const rig = await tenants(t, kind, true);
    equal((await rig.admin(PAID, "suspend")).status, 200);
    await isUnreachable(rig);
    await rig.stopHub();
    await rig.startHub();
    equal(await messages(await rig.client(FREE)), null);
    await isUnreachable(rig);
    await rig.published(2);
    await reserves(rig, RESERVED);
    equal((await rig.admin(PAID, "resume")).status, 200);
    await isReachable(rig);
  });
}

slowTest(
  "a server that may be a cluster member fetches a closed account with JetStream",
  async (t) => {
    const rig = await tenants(t, "Frond");
    const storage = async (): Promise<unknown> => {
      const claims = Buffer.from((await pulled(rig)).split(".")[1] ?? "", "base64url").toString();
      return JSON.parse(claims).nats.limits.disk_storage ?? 0;
    };
    equal((await rig.admin(PAID, "suspend")).status, 200);
    equal(await storage(), 0);
    await rig.stopService();
    await rig.stopHub();
    await rig.startService();
    equal(await storage(), 1);
    await rig.replaceHub("unused", () => undefined);
    equal(await storage(), 1);
  },
);

for (const kind of ["Frond", "nats-server", "built-in"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };
  slowTest(
    `${kind}: a deleted account that the operator has signed again stays open`,
    options,
    async (t) => {
      const rig = await HubRig.start(t, kind);
      await rig.open(PAID);
      const { signedAt } = (await rig.admin(PAID, "delete")).body;
      const token = rig.operatorToken(PAID, Number(signedAt) + 1);
      await (await rig.system()).request("$SYS.REQ.CLAIMS.UPDATE", token, PATIENT);
      await rig.stopService();
      await rig.startService();
      await rig.published(2);
      ok(await rig.admits(PAID));
    },
  );
}
