/** One cluster member that is faulty or outdated does not affect the account at the others. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Msg } from "@nats-io/transport-node";
import { Signer } from "../../simulated/fuzz/signed/keys.ts";
import { slowTest } from "../../support/slow.ts";
import { HubRig, seconds } from "./hub-rig.ts";

const REFUSED = '{"error":{"description":"jwt update resulted in error - no space left"}}';
const TAKEN = '{"data":{"message":"jwt updated"}}';
const SKIPPED = '{"data":{"message":"jwt update cache skipped"}}';
const TENANT = new Signer("account", "tenant");

/** A token's description and its limit of connections. */
function summary(jwt: string): string {
  const { nats } = JSON.parse(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString());
  return `${nats.description ?? (nats.signing_keys ? "keys" : "bare")} ${nats.limits.conn}`;
}

interface Answers {
  /** The members' answers to a token, in their order. */
  readonly update: (sent: string) => readonly string[];
  /** Each member's token: "old", "held", "operator's" or "". */
  readonly lookup?: readonly string[];
}

/** The tenant has pushed "old" and then "held", each with an expiry. */
async function members(t: TestContext, plan: string, { update, lookup = ["held"] }: Answers) {
  const rig = await HubRig.start(t, "Frond");
  const push = (description: string, more = {}) =>
    rig.push(TENANT, { exp: seconds() + 9999 }, { description, ...more });
  const tokens = new Map([["operator's", rig.operatorToken(TENANT, seconds() + 9999)]]);
  for (const description of ["old", "held"]) {
    equal((await push(description)).status, 200);
    equal((await rig.choose(TENANT, plan)).status, 200);
    tokens.set(description, (await rig.api.ask("GET", `/jwt/v1/accounts/${TENANT.id}`)).text);
  }
  const sent: string[] = [];
  const answer = (message: Msg): void => {
    const isUpdate = message.subject.endsWith("UPDATE");
    if (isUpdate) sent.push(summary(message.string()));
    const answers = isUpdate
      ? update(sent.at(-1) ?? "")
      : lookup.map((one) => tokens.get(one) ?? "");
    for (const text of answers) message.respond(text);
  };
  await rig.replaceHub(`$SYS.REQ.ACCOUNT.${TENANT.id}.CLAIMS.*`, answer);
  await rig.published(2);
  sent.length = 0;
  return { rig, push, sent };
}

const refusesBad = (sent: string): string[] =>
  sent.startsWith("bad") ? [REFUSED, REFUSED] : [TAKEN, TAKEN];

slowTest("a change succeeds if any member takes it, and no older claims follow", async (t) => {
  const answers = { update: () => [REFUSED, TAKEN], lookup: ["old", "held"] };
  const { rig, push, sent } = await members(t, "Large", answers);
  rig.lines.length = 0;
  equal((await push("new")).status, 200);
  equal((await rig.choose(TENANT, "Single")).status, 200);
  equal((await rig.admin(TENANT, "suspend")).status, 200);
  deepEqual(sent, ["new 100", "new 1", "bare 0"]);
  match(rig.lines.join("\n"), /A server refuses the token of \w+: .*no space left/);
});

for (const [what, from, to, updates, expected] of [
  [
    "a larger plan that all refuse",
    "Single",
    "Large",
    [REFUSED, REFUSED],
    ["held 100", "held 100"],
  ],
  [
    "a smaller plan that only a cache skips",
    "Large",
    "Single",
    [REFUSED, SKIPPED],
    ["held 1", "held 1", "bare 0"],
  ],
] as const) {
  slowTest(
    `${what} ${expected.length > 2 ? "closes" : "does not close"} the account`,
    async (t) => {
      const { rig, sent } = await members(t, from, { update: () => updates });
      equal((await rig.choose(TENANT, to)).status, 502);
      deepEqual(sent, expected);
    },
  );
}

slowTest("a push that all refuse fails, and a smaller plan gets the newest claims", async (t) => {
  const answers = { update: refusesBad, lookup: ["old", "", "held"] };
  const { rig, push, sent } = await members(t, "Large", answers);
  equal((await push("bad")).status, 502);
  equal((await rig.choose(TENANT, "Single")).status, 200);
  deepEqual(sent, ["bad 100", "held 100", "bad 1", "held 1"]);
});

slowTest(
  "a stream of refused pushes keeps back neither a smaller plan nor a suspension",
  async (t) => {
    const { rig, push, sent } = await members(t, "Large", { update: refusesBad });
    const pushes: Promise<unknown>[] = [];
    const timer = setInterval(() => pushes.push(push("bad")), 200);
    t.after(() => clearInterval(timer));
    await rig.eventually("no push", async () => sent.includes("bad 100"));
    equal((await rig.choose(TENANT, "Single")).status, 200);
    ok(sent.includes("held 1"));
    equal((await rig.admin(TENANT, "suspend")).status, 200);
    clearInterval(timer);
    await Promise.all(pushes);
    deepEqual(new Set(sent.slice(sent.indexOf("bare 0"))), new Set(["bare 0"]));
  },
);

for (const [what, answers, expected] of [
  ["all members take", [TAKEN, TAKEN], ["keys 0"]],
  ["all members refuse", [REFUSED, REFUSED], ["keys 0", "bare 0"]],
  ["the first member refuses", [REFUSED, TAKEN], ["keys 0", "bare 0"]],
  ["the last member refuses", [TAKEN, REFUSED], ["keys 0", "bare 0"]],
] as const) {
  slowTest(`a suspension reaches every member if ${what} its signing keys`, async (t) => {
    const update = (sent: string) => (sent === "keys 0" ? answers : [TAKEN, TAKEN]);
    const { rig, push, sent } = await members(t, "Large", { update });
    equal((await push("new", { signing_keys: [new Signer("account", "key").id] })).status, 200);
    equal((await rig.admin(TENANT, "suspend")).status, 200);
    await rig.eventually("no bare token", async () => sent.length > expected.length);
    equal((await rig.admin(TENANT, "resume")).status, 200);
    deepEqual(sent, ["new 100", ...expected, "new 100"]);
  });
}

for (const [what, lookup, expected] of [
  ["one member still has it", ["", "held"], ["bare 0"]],
  ["no server can tell its token", [], ["bare 0"]],
  ["no member has it", ["", ""], []],
  ["one member has the operator's newer token", ["held", "operator's"], []],
] as const) {
  slowTest(`a deletion is ${expected.length > 0 ? "" : "not "}repeated if ${what}`, async (t) => {
    const { rig, sent } = await members(t, "Large", { update: () => [TAKEN], lookup });
    equal((await rig.admin(TENANT, "delete")).status, 200);
    deepEqual(sent.splice(0), ["bare 0", "bare 0"]);
    await rig.stopService();
    await rig.startService();
    await rig.published(3);
    deepEqual(sent, expected);
  });
}
