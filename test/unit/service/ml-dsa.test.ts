/** The account service with ML-DSA keys, whose JWTs name their issuer only by an ID. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decodeWhole, type KeyPair, newKey } from "../../../src/auth/index.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { frondCli, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { accountJwt, crypto } from "./registry.ts";
import { mailOf, nsc, Person, TestService } from "./rig.ts";
import { Rig } from "./service-rig.ts";

const accountKey = (): KeyPair => newKey(crypto, "account", "ML-DSA-65");
const push = (rig: Rig, { key }: KeyPair, jwt: string) =>
  rig.ask("POST", `/jwt/v1/accounts/${key}`, jwt);

test("an ML-DSA service signs accounts of both algorithms, and their owners change plans", async (t) => {
  const rig = await Rig.start(t, "ML-DSA-44");
  const { keys } = readServiceFolder(rig.dir, crypto).operator;
  const owners = [accountKey(), newKey(crypto, "account")];
  for (const [i, owner] of owners.entries()) {
    equal((await push(rig, owner, accountJwt(owner))).status, 200);
    equal((await rig.edit(owner, "Developer", "ann@example.com")).status, 202);
    equal((await rig.verify(await mailOf(rig.dir, i + 1))).status, 200);
    const { text } = await rig.ask("GET", `/jwt/v1/accounts/${owner.key}`);
    ok(decodeWhole(crypto, text, keys).ok);
    // As `nsc pull` and `nsc push` do.
    equal((await push(rig, owner, text)).status, 200);
    rig.crypto.time += 1000;
  }
  await rig.stop();
  await rig.startService();
  for (const owner of owners) equal(await rig.planOf(owner), "Developer");
});

test("a forged issuer, a stranger's proof and a signing key that replaces the owner's key are refused", async (t) => {
  const rig = await Rig.start(t, "ML-DSA-44");
  const [owner, signing, stranger] = [accountKey(), accountKey(), accountKey()];
  const nats = { signing_keys: [signing.publicKey] };
  await push(rig, owner, accountJwt(owner, { nats }));
  const later = { iat: crypto.seconds + 1, nats };
  const takeover = { ...later, nats: { ...nats, public_key: stranger.publicKey } };
  const statuses = [];
  for (const jwt of [
    accountJwt(owner, later, { ...stranger, key: owner.key }),
    accountJwt(owner, takeover, stranger),
    accountJwt(owner, takeover, signing),
    accountJwt(owner, later, signing),
  ])
    statuses.push((await push(rig, owner, jwt)).status);
  deepEqual(statuses, [400, 403, 403, 200]);
  const proof = await rig.proof(owner, "show", stranger);
  equal((await rig.ask("GET", `/api/v1/accounts/${owner.key}`, undefined, proof)).status, 401);
});

test("an owner whose token file is lost can still prove its key and push again", async (t) => {
  const rig = await Rig.start(t, "ML-DSA-44");
  const owner = accountKey();
  await push(rig, owner, accountJwt(owner));
  await rig.stop();
  rmSync(join(rig.dir, `store/accounts/${owner.key}.jwt`));
  await rig.startService();
  equal((await rig.admin("GET", "")).status, 200);
  ok(await rig.planOf(owner));
  equal((await push(rig, owner, accountJwt(owner, { iat: crypto.seconds + 1 }))).status, 200);
});

test("an Ed25519 service refuses an ML-DSA account, and says what to do", async (t) => {
  const rig = await Rig.start(t);
  const owner = accountKey();
  const { status, text } = await push(rig, owner, accountJwt(owner));
  equal(status, 400);
  match(text, /cannot sign for your ML-DSA-65 key.*--alg ed25519/);
});

slowTest(
  "nsc joins an ML-DSA service, whose hub follows a suspension, a key rotation and a deletion",
  { skip: skipWithout(nsc) },
  async (t) => {
    const person = new Person();
    await person.frond("service init ngs --alg mldsa44 --nats -1 --leafnodes -1 --http -1");
    const dir = join(person.home, "ngs");
    let service = await TestService.start(t, dir);
    await person.nsc(`add operator -u ${await service.url()}/jwt/v1/operator`);
    match(await person.nsc("add account shop"), /APQ2/);
    await person.nsc("add user till");
    await person.nsc("generate creds -n till -o till.creds");
    const publish = `--no-context -s ${await service.hub()} --timeout 30s --creds till.creds pub q 1`;
    const isRefused = async () =>
      equal((await person.attempt(frondCli, ...publish.split(" "))).code, 1);
    await person.frond(publish);
    match(await person.frond("plan show"), /Account: APQ2/);

    await person.frond("service accounts suspend ngs shop");
    await isRefused();
    await person.frond("service accounts resume ngs shop");
    await person.frond(publish);

    for (const step of ["", " --retire"]) {
      await service.stop();
      await person.frond(`service rotate ngs --operator-key ngs/keys/operator.nk${step}`);
      service = await TestService.start(t, dir);
      if (step === "") await service.said(/Signed 1 account anew/);
      await person.frond(publish);
    }

    await person.frond("service accounts delete ngs shop");
    await isRefused();
  },
);
