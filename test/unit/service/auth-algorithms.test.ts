/** `frond auth` and the client commands with nsc's default keys, and with store entries that cannot be read. */
import { deepEqual, equal, match, throws } from "node:assert/strict";
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { NscStore } from "../../../src/cli/frond/client/nsc-store.ts";
import { addAccount, changeAccount } from "../../../src/cli/frond/commands/auth/account.ts";
import { userIssuer } from "../../../src/cli/frond/commands/auth/issuer.ts";
import { addOperator, configText } from "../../../src/cli/frond/commands/auth/operator.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  ServerUnderTest,
  skipWithout,
} from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { MlDsaKey } from "../auth/ml-dsa-keys.ts";
import { nsc, Person } from "./rig.ts";

function storeWith(...accounts: string[]) {
  const store = new NscStore({ HOME: directory() });
  addOperator(store, "O");
  for (const name of accounts) addAccount(store, store.operator("O"), name, {});
  return { store, path: (...parts: string[]) => join(store.folders[0] ?? "", "O", ...parts) };
}

test("an unreadable account is reported, and only what needs it fails", () => {
  const { store, path } = storeWith("A", "B", "C", "D");
  writeFileSync(path("accounts/B/B.jwt"), "torn");
  rmSync(path("accounts/C/C.jwt"));
  mkdirSync(path("accounts/C/users"));
  writeFileSync(path("accounts/D/D.jwt"), store.operator("O").jwt);
  const { entries, faults } = store.listAccounts("O");
  deepEqual(
    entries.map(({ name }) => name),
    ["A", "SYSTEM"],
  );
  deepEqual(
    faults.map(({ message }) => message.replace(path("accounts"), "")),
    [
      "/B/B.jwt cannot be read: expected 3 chunks",
      "/C/C.jwt cannot be read: it is missing",
      "/D/D.jwt cannot be read: its type is operator, not account",
    ],
  );
  equal(store.account("O", store.account("O", "A").token.subject).name, "A");
  throws(() => store.account("O", "B"), /B\.jwt cannot be read/);
  // A server that loaded the remaining accounts would disconnect the users of the others.
  throws(() => configText(store, store.operator("O")), /B\.jwt cannot be read/);
});

test("an unreadable user, operator or seed is never taken for a missing one", async () => {
  const { store, path } = storeWith("A");
  const place = { store, operator: store.operator("O"), account: store.account("O", "A") };
  await store.saveNewUsers("O", "A", [userIssuer(place, {}).create("ann")]);
  writeFileSync(path("accounts/A/users/ann.jwt"), "");
  throws(() => store.findUser("O", "A", "ann"), /ann\.jwt cannot be read/);
  throws(() => store.users("O", "A"), /ann\.jwt cannot be read/);
  const [seed = ""] = globSync(`${store.folders[1]}/**/${place.account.token.subject}.nk`);
  writeFileSync(seed, "SA");
  throws(() => userIssuer(place, {}), /\.nk cannot be read: it does not hold the seed/);
  writeFileSync(path("O.jwt"), "torn");
  deepEqual(store.operatorNames(), ["O"]);
  throws(() => store.operator(), /O\.jwt cannot be read/);
});

test("an Ed25519 operator does not save an account with an ML-DSA key", () => {
  const { store } = storeWith("A");
  const [operator, account] = [store.operator("O"), store.account("O", "A")];
  const changes = { signing_keys: [new MlDsaKey("account").public] };
  throws(() => changeAccount(store, operator, account, changes), /cannot sign post-quantum/);
  equal(store.account("O", "A").jwt, account.jwt);
});

slowTest(
  "every verb works on a store with nsc's default keys, and both servers accept the result",
  { skip: skipWithout(nsc, natsServer), timeout: 600_000 },
  async (t) => {
    const person = new Person();
    const fails = (line: string) => person.attempt(frondCli, ...line.split(" "));
    await person.nsc("add operator O --sys --generate-signing-key");
    await person.nsc("add account A");
    await person.nsc("edit account A --sk generate --require-signing-keys");
    await person.nsc("add user ann");
    // This account keeps its Ed25519 name, and moves to an ML-DSA key.
    await person.nsc("add account M --alg ed25519");
    await person.nsc("reissue account M --alg mldsa65");
    match(
      await person.frond("auth operator edit O --service nats://x"),
      /Signing Keys: OPQ2\w{56}\n/,
    );
    match(await person.frond("auth operator ls"), /│ O +│ OPQ2/);
    match(await person.frond("auth account add B --fleet"), /Account B \(APQ2/);
    match(await person.frond("auth account edit A --connections 9"), /Connections: 9/);
    await person.frond("auth account keys add A desk --pub-allow q");
    match(await person.frond("auth account keys ls A"), /│ desk +│ APQ2\w{56} │/);
    await person.frond("auth user edit ann A --pub-allow q");
    await person.frond("auth user creds ann.creds ann A --expire 1h");
    await person.frond("auth user add bob A --key desk --credential bob.creds");
    match(await person.frond("auth user info bob A"), /UPQ2[^]*Allow: q/);
    match(await person.frond("auth user add mia M --credential mia.creds"), /UPQ3/);
    await person.frond("auth user add-many B d1 d2 --key device --dir .");
    await person.frond("auth user add gone A --credential gone.creds");
    await person.frond("auth user rm gone A -f");
    await person.frond("auth user revoke d2 B");
    await person.nsc("validate -A");
    await person.nsc("generate creds -a A -n bob -o again.creds");

    const config = `listen: "127.0.0.1:-1"\n${await person.frond("auth operator config O")}`;
    for (const kind of [frondServer, natsServer]) {
      const server = await ServerUnderTest.start(t, kind, config);
      const rtt = `--no-context -s 127.0.0.1:${await server.clientPort()} --timeout 30s rtt 1 --creds`;
      for (const name of ["ann", "again", "mia", "d1"]) await person.frond(`${rtt} ${name}.creds`);
      for (const name of ["gone", "d2"])
        match((await fails(`${rtt} ${name}.creds`)).err, /authorization violation/i);
    }

    const [file = ""] = globSync(join(person.home, "**/users/bob.jwt"));
    writeFileSync(file, readFileSync(file, "utf8").replace(/.{8}(?=.{100}$)/, "AAAAAAAA"));
    const { code, out, err } = await fails("auth user ls A --json");
    deepEqual([code, JSON.parse(out)], [1, ["ann"]]);
    match(err, /bob\.jwt cannot be read: claim failed V2 signature verification/);
  },
);

slowTest("--nkey and a context log in with an ML-DSA seed", async (t) => {
  const person = new Person();
  const user = new MlDsaKey("user", 87);
  const config = `listen: "127.0.0.1:-1"\nauthorization { users: [{ nkey: ${user.public} }] }`;
  const server = await ServerUnderTest.start(t, frondServer, config);
  writeFileSync(join(person.home, "user.nk"), `${user.seed}\n`);
  const login = `-s 127.0.0.1:${await server.clientPort()} --nkey user.nk`;
  await person.frond(`context add pq ${login}`);
  match(await person.frond("--context pq --timeout 30s pub q 1"), /Published/);
});
