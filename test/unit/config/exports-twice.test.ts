/** An account may export one subject several times: who is named once keeps all others out, as in nats-server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { problemsOf } from "./host.ts";

const PLAIN = "";
const [TO_B, TO_C, BY_TOKEN] = ["accounts: [B]", "accounts: [C]", "account_token_position: 2"];

const CASES: readonly [exports: readonly string[], subject: string, mayImport: boolean][] = [
  [[PLAIN, PLAIN], "a.*", true],
  [[TO_C, PLAIN], "a.*", false],
  [[PLAIN, TO_C], "a.x", false],
  [[TO_C, TO_B], "a.x", true],
  [[TO_B, TO_C], "a.*", true],
  [[BY_TOKEN, PLAIN], "a.x", false],
  [[BY_TOKEN, PLAIN], "a.B", true],
  [[BY_TOKEN, TO_C], "a.B", false],
];

test("a second export of a subject does not lift the first one's account restriction", () => {
  for (const kind of ["service", "stream"])
    for (const [exports, subject, mayImport] of CASES) {
      const offers = exports.map((more) => `{${kind}: "a.*", ${more}}`).join(", ");
      const imports = `{${kind}: {account: A, subject: "${subject}"}}`;
      const problems = problemsOf(
        `accounts { A { exports: [${offers}] }, B { imports: [${imports}] }, C {} }`,
      ).join("\n");
      if (mayImport) assert.equal(problems, "", offers);
      else assert.match(problems, /import not authorized$/, offers);
    }
});
