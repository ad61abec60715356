/** What is wrong with a configuration is printed, and kept in logs: no password that stands in it may be. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeOptions } from "../../../src/config/tables/describe.ts";
import { problemsOf } from "./host.ts";
import { slowTest } from "../../support/slow.ts";

const SECRET = "hunter2";
const SEED = "SUAMHKCRQGTPXLPPLQWLP2FB5GGRS5UVLRRVNBQSAXZ4OVJ3MNPYZJ2B7Q";
/** Each holds a secret, and is of a type that most options do not take. */
const VALUES = [
  `{ user: a, password: ${SECRET} }`,
  `[{ user: a, password: ${SECRET} }]`,
  `[[a, ${SECRET}]]`,
  `"nats://u:${SECRET}@h:x"`,
  `["nats://u:${SECRET}@h/%zz"]`,
  `{ "nats://u:${SECRET}@h": 1 }`,
  `"${SEED}"`,
];

/** An option of a block, as a member of a map and of a map in a list. */
function placed(block: string, option: string): string[] {
  const path = block === "options" ? [] : block.split(".");
  const inMap = path.reduceRight((inner, name) => `${name} { ${inner} }`, option);
  const inList = path.reduceRight((inner, name) => `${name}: [{ ${inner} }]`, option);
  return path.length === 0 ? [option] : [inMap, inList];
}

slowTest("no error of a configuration shows a password, whatever option it was given to", () => {
  let problems = 0;
  for (const { name: block, options } of describeOptions()) {
    for (const { name } of [...options, { name: "unknown" }]) {
      for (const config of VALUES.flatMap((value) => placed(block, `${name}: ${value}`))) {
        const lines = problemsOf(config).join("\n");
        problems += lines === "" ? 0 : 1;
        assert.ok(!lines.includes(SECRET) && !lines.includes(SEED), `${config}: ${lines}`);
      }
    }
  }
  assert.ok(problems > 1000);
});

test("the error for a user written as one string hides its password", () => {
  for (const text of [":", " ", "=", ",", ";", "/", "|"].map(
    (between) => `"ann${between}${SECRET}"`,
  ))
    for (const block of ["authorization", "accounts.A", "leafnodes.authorization"])
      for (const users of [text, `[${text}]`]) {
        const lines = problemsOf(placed(block, `users: ${users}`)[0] ?? "").join("\n");
        assert.match(lines, /got ann.…$/);
      }
});

test("errors hide the token of a URL in every option that takes URLs", () => {
  const url = `"${SECRET}@h:x"`;
  for (const config of [
    `leafnodes { remotes: [${url}] }`,
    `leafnodes { remotes: ${url} }`,
    `leafnodes { remotes: [{ url: ${url} }] }`,
    `leafnodes { remotes: [{ url: "ws://h", proxy: { url: ${url} } }] }`,
    `leafnodes { remotes: [{ url: "ws://h", proxy: ${url} }] }`,
    `cluster { routes: [${url}] }`,
    `resolver: ${url}`,
    `listen: ${url}`,
  ]) {
    const lines = problemsOf(config).join("\n");
    assert.ok(lines !== "" && !lines.includes(SECRET), `${config}: ${lines}`);
  }
});
