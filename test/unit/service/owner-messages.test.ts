/** What the service tells account owners: how to get the command, where the hub is, and why. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { accountJwt } from "./registry.ts";
import { Person } from "./rig.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";
import { newKey } from "../../../src/auth/index.ts";

async function pushNew(rig: Rig): Promise<string> {
  const key = newKey(rig.crypto, "account");
  const jwt = accountJwt(key, { name: "shop", iat: rig.crypto.seconds });
  return (await rig.ask("POST", `/jwt/v1/accounts/${key.key}`, jwt)).text;
}

slowTest("no answer names a download, unless the operator has configured one", async (t) => {
  const rig = await Rig.start(t);
  const pushed = await pushNew(rig);
  match(pushed, /with: frond plan edit --account shop/);
  const others = await Promise.all(["/", "/api/v1/service"].map((path) => rig.ask("GET", path)));
  doesNotMatch([pushed, ...others.map(({ text }) => text)].join(), /npx|npm|dlx|bunx/);
  await rig.reload((text) =>
    text.replace(/# install_hint: .*/, 'install_hint: "apt install ours"'),
  );
  match(await pushNew(rig), /^apt install ours$/m);
  equal((await rig.ask("GET", "/api/v1/service")).body["install_hint"], "apt install ours");
});

test("the hub's addresses are those that users can reach", async (t) => {
  const rig = await Rig.start(t);
  const addresses = async () => {
    const { body } = await rig.ask("GET", "/api/v1/service");
    return [body["client_url"], body["leaf_url"]];
  };
  await rig.reload((text) =>
    text
      .replace(/^listen: .*/m, 'listen: "0.0.0.0:4333"')
      .replace(/leafnodes \{[^}]*\}/, 'leafnodes { port: 7422, advertise: "leaf.example.com:443" }')
      .replace(/public_url: .*/, 'public_url: "https://ngs.example.com"'),
  );
  deepEqual(await addresses(), ["nats://ngs.example.com:4333", "nats-leaf://leaf.example.com:443"]);
  await rig.reload((text) => text.replace(/leafnodes \{[^}]*\}/, ""));
  deepEqual(await addresses(), ["nats://ngs.example.com:4333", null]);
});

slowTest("the owner of a suspended or deleted account is told so, with the reason", async (t) => {
  const rig = await Rig.start(t);
  const account = await rig.account("shop");
  const person = new Person();
  writeFileSync(join(person.home, "key"), account.seed);
  await person.frond(`service accounts suspend ${rig.dir} shop --reason unpaid`);
  await rig.stop();
  await rig.startService();
  match(
    await person.frond(`plan show --service ${rig.url} --key key`),
    /Reason: the account was suspended by the operator of this service: unpaid/,
  );
  match((await rig.edit(account, "Free")).text, /suspended.*unpaid/);
  equal((await rig.admin("POST", `/${account.key}/suspend`, { reason: "a\nb" })).status, 400);
  await rig.admin("POST", `/${account.key}/resume`);
  doesNotMatch((await rig.edit(account, "Free")).text, /reason/);
  await rig.admin("POST", `/${account.key}/delete`);
  match((await rig.edit(account, "Free")).text, /deleted by the operator/);
});

test("the plans come with the hub's max_payload, and storage without JetStream is a warning", async (t) => {
  const rig = await Rig.start(t);
  const warnings = () => rig.lines.filter((line) => line.includes("Team grants storage")).length;
  const team = "{ name: Team, limits { disk_storage: 10G } }";
  await rig.reload((text) => `max_payload: 2000\n${text.replace("plans [", `$& ${team}\n`)}`);
  equal((await rig.ask("GET", "/api/v1/plans")).body["max_payload"], 2000);
  equal(warnings(), 1);
  await rig.reload((text) => text.replace("# jetstream {", "jetstream {"));
  equal(warnings(), 1);
});
