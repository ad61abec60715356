/** Pushes the signed fuzzer's accounts to the service, and suspends each. */
import { equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Round, runRounds } from "../../simulated/fuzz/rounds.ts";
import { Claims } from "../../simulated/fuzz/signed/claims.ts";
import { PARTNER, TENANT } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { type HubKind, HubRig } from "./hub-rig.ts";

async function play(t: TestContext, kind: HubKind, cases: number, { random, begin, count }: Round) {
  const rig = await HubRig.start(t, kind);
  const claims = new Claims(random);
  const bystander = await rig.open(PARTNER);
  for (let i = 0; i < cases; i++) {
    claims.targets = [];
    const plain = await rig.post(TENANT, claims.tenant(TENANT));
    // A mutated issue date has made the rest of the round outdated.
    if (plain.status === 409) break;
    equal(plain.status, 200, plain.text);
    const client = await rig.login(TENANT);
    ok(client !== null, "a valid push does not reopen the account");
    claims.targets = [
      random.pick(["account", "account", "account", "scope", "activation"] as const),
    ];
    claims.mutated.length = 0;
    const jwt = claims.tenant(TENANT);
    begin(claims.mutated.join("\n"));
    const { status } = await rig.post(TENANT, jwt);
    ok(status < 500 || status === 502, rig.lines.join("\n"));
    count(`pushes with status ${status}`);
    const suspended = await rig.admin(TENANT, "suspend");
    equal(suspended.status, 200, suspended.text);
    await rig.closes(client);
    equal(await rig.admits(TENANT), false);
    await rig.admin(TENANT, "resume");
  }
  ok(await bystander.sync(), "a client of another account was closed");
  await rig.stopService();
  await rig.stopHub();
}

async function run(t: TestContext, kind: HubKind, rounds: number, cases: number): Promise<void> {
  const counts = await runRounds(rounds, (round) => play(t, kind, cases, round));
  t.diagnostic(JSON.stringify(counts));
  ok("pushes with status 200" in counts && "pushes with status 400" in counts);
}

test("each fuzzed account can be suspended", (t) => run(t, "Frond", 1, 15));

for (const kind of ["Frond", "nats-server", "built-in"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };
  slowTest(`${kind}: many fuzzed accounts can be suspended`, options, (t) => run(t, kind, 3, 40));
}
