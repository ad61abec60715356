/** One cluster member that cannot store a token does not affect the account at the others. */
import { deepEqual, equal } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Msg } from "@nats-io/transport-node";
import { Signer } from "../fuzz/signed/keys.ts";
import { slowTest } from "../support/slow.ts";
import { HubRig } from "./hub-rig.ts";

const REFUSED = '{"error":{"description":"jwt update resulted in error - no space left"}}';
const TAKEN = '{"data":{"message":"jwt updated"}}';
const SKIPPED = '{"data":{"message":"jwt update cache skipped"}}';

const connsOf = (jwt: string): number =>
  JSON.parse(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString()).nats.limits.conn;

/** Members that answer in the given order. */
async function members(t: TestContext, plan: string, updates: string[], lookups = ["held"]) {
  const rig = await HubRig.start(t, "Frond");
  const tenant = new Signer("account", "tenant");
  equal((await rig.push(tenant)).status, 200);
  equal((await rig.choose(tenant, plan)).status, 200);
  const held = (await rig.api.ask("GET", `/jwt/v1/accounts/${tenant.id}`)).text;
  const sent: number[] = [];
  const answer = (message: Msg): void => {
    const isUpdate = message.subject.endsWith("UPDATE");
    if (isUpdate) sent.push(connsOf(message.string()));
    for (const text of isUpdate ? updates : lookups) message.respond(text.replace("held", held));
  };
  await rig.replaceHub(`$SYS.REQ.ACCOUNT.${tenant.id}.CLAIMS.*`, answer);
  await rig.published(2);
  sent.length = 0;
  return { rig, tenant, sent };
}

for (const [what, from, to, updates, conns] of [
  ["a larger plan that one member refuses", "Single", "Large", [REFUSED, TAKEN], [100, 100, 100]],
  ["a smaller plan that one member refuses", "Large", "Single", [REFUSED, TAKEN], [1, 1, 1]],
  ["a larger plan that all refuse", "Single", "Large", [REFUSED], [100, 100]],
  ["a smaller plan that only a cache skips", "Large", "Single", [REFUSED, SKIPPED], [1, 1, 0]],
] as const) {
  slowTest(`${what} ${conns.at(-1) === 0 ? "closes" : "does not close"} the account`, async (t) => {
    const { rig, tenant, sent } = await members(t, from, [...updates]);
    equal((await rig.choose(tenant, to)).status, 502);
    deepEqual(sent, conns);
  });
}

slowTest("a deleted account is closed in a cluster whose running member lacks it", async (t) => {
  const { rig, tenant, sent } = await members(t, "Large", [TAKEN], [""]);
  equal((await rig.admin(tenant, "delete")).status, 200);
  await rig.stopService();
  await rig.startService();
  await rig.eventually("the suspension and the deletion", async () => sent.length === 2);
  deepEqual(sent, [0, 0]);
});
