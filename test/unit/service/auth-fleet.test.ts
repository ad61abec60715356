/** `frond auth` for a fleet: many users at once, and the update of an older signing key. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { frondCli, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { nsc, Person } from "./rig.ts";

const ADD = "auth user add-many pumps --key device";

async function withAccount(flag = "--fleet"): Promise<Person> {
  const person = new Person();
  await person.frond("auth operator add Acme");
  await person.frond(`auth account add pumps ${flag}`);
  return person;
}

slowTest(
  "add-many writes private files, and a repeat adds only what is missing",
  { skip: skipWithout(nsc) },
  async () => {
    const person = await withAccount();
    const file = (name: string): string => join(person.home, "creds", `${name}.creds`);
    const names = Array.from({ length: 40 }, (_, i) => `p${i}`);
    match(await person.frond(`${ADD} \uFEFF${names.join("\r ")} p1`), /Added 40 users/);
    equal(statSync(file("p0")).mode & 0o777, 0o600);
    const before = readFileSync(file("p0"), "utf8");
    await person.nsc("validate -A");
    equal(
      (await person.nsc("generate creds -a pumps -n p0")).split("\n")[1],
      before.split("\n")[1],
    );

    for (const name of ["p0", "p2"]) rmSync(file(name));
    writeFileSync(file("p1"), "renewed");
    await person.frond("auth user revoke p2 pumps");
    match(
      await person.frond(`${ADD} p0 p1 p2 new`),
      /1 user .*3 existed.*2 files.*p2, which is revoked/s,
    );
    deepEqual(
      ["p0", "p1"].map((name) => readFileSync(file(name), "utf8")),
      [before, "renewed"],
    );
  },
);

slowTest("add-many changes nothing if one name is unsafe or taken", async () => {
  const person = await withAccount();
  await person.frond("auth user add office pumps --credential other.creds");
  const files = () => readdirSync(person.home, { recursive: true });
  const before = files();
  const refusals = {
    "*": /A wildcard matches/,
    "../up": /not a valid name/,
    GOOD: /only in letter case/,
    office: /the key device did not sign it/,
    other: /other.creds already exists/,
  };
  for (const [name, cause] of Object.entries(refusals)) {
    const { code, err } = await person.attempt(
      frondCli,
      ...`${ADD} --dir . good ${name}`.split(" "),
    );
    equal(code, 1);
    match(err, cause);
  }
  deepEqual(files(), before);
});

slowTest(
  "account edit --fleet adds the results to each fleet's key once, and nothing else",
  async () => {
    const person = await withAccount("--jetstream");
    await person.frond("auth account keys add pumps device --pub-allow alarms");
    await person.frond("auth account keys add pumps fan --pub-allow rpm fleet.status.{{name()}}");
    match(await person.frond("auth account edit pumps --fleet"), /"fan" may now publish results/);
    doesNotMatch(await person.frond("auth account edit pumps --fleet"), /may now/);
    const keys = await person.frond("auth account keys ls pumps");
    match(keys, /│ alarms +│/);
    match(keys, /│ rpm, fleet.status.\{\{name\(\)\}\}, fleet.result.\{\{name\(\)\}\}.> +│/);
  },
);
