/** JSON of strangers, read as Go reads it into a struct. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  any,
  bool,
  fold,
  int64,
  listOf,
  mapOf,
  nullable,
  readParsed,
  readStruct,
  record,
  string,
  struct,
  uint8,
} from "../../../../src/core/bytes/json-struct.ts";
import { slowTest } from "../../../support/slow.ts";
import * as fc from "../../../support/properties.ts";

const INNER = { risk: string, max: int64, list: listOf(string), map: mapOf(int64) };
const TYPE = struct("T", {
  ...INNER,
  inner: struct("I", INNER),
  pointer: nullable(struct("P", INNER)),
  items: listOf(struct("L", { a: string, b: string })),
  small: uint8,
  flag: bool,
  rest: any,
});

function read(text: string): unknown {
  const result = readStruct(text, TYPE);
  return result.ok ? JSON.parse(JSON.stringify(result.value)) : result.error;
}

/** A member, how its name is written, and its value; that of `inner` is members again. */
type Member = readonly [name: keyof typeof INNER | "inner", letters: number, value: unknown];

const value = {
  risk: fc.string(),
  max: fc.maxSafeInteger(),
  list: fc.array(fc.string()),
  map: fc.dictionary(fc.string(), fc.nat()),
};
const plain = fc.oneof(
  ...Object.entries(value).map(([name, each]) =>
    fc.tuple(fc.constant(name), fc.nat(), fc.option<unknown>(each)),
  ),
) as fc.Arbitrary<Member>;
const inner = fc.tuple(fc.constant("inner" as const), fc.nat(), fc.option(fc.array(plain)));

/** The name with some letters as capitals, or as what Go takes for the same letter. */
function written(name: string, letters: number): string {
  const others: Readonly<Record<string, string>> = { s: "\u017F", k: "\u212A" };
  return name.replaceAll(/./g, (letter: string, at: number) => {
    const forms = [letter, letter.toUpperCase(), others[letter] ?? letter, letter];
    return forms[(letters >> (2 * at)) & 3] ?? letter;
  });
}

function textOf(members: readonly Member[]): string {
  const texts = members.map(([name, letters, said]) => {
    const text =
      name === "inner" && said !== null ? textOf(said as Member[]) : JSON.stringify(said);
    return `${JSON.stringify(written(name, letters))}: ${text}`;
  });
  return `{${texts.join()}}`;
}

const entriesOf = (map: unknown): [string, unknown][] => Object.entries(map as object);

/** What a struct holds after these members: the rules in the plainest form. */
function merged(members: readonly Member[]): object {
  const said = (name: Member[0]): unknown[] =>
    members.filter((one) => one[0] === name).map((one) => one[2]);
  const last = (name: Member[0]): unknown => said(name).findLast((one) => one !== null);
  const maps = said("map");
  const since = maps.slice(maps.lastIndexOf(null) + 1);
  const parts = said("inner").flatMap((one) => (one ?? []) as Member[]);
  return {
    risk: last("risk"),
    max: last("max"),
    list: said("list").at(-1) ?? undefined,
    // Also where a key is `__proto__`.
    map: since.length === 0 ? undefined : Object.fromEntries(since.flatMap(entriesOf)),
    inner: said("inner").length === 0 ? undefined : merged(parts),
  };
}

slowTest(
  "names match in any letter case, and a repeated member is decoded over the earlier one",
  () => {
    fc.assert(
      fc.property(fc.array(fc.oneof(plain, inner)), (members) => {
        assert.deepEqual(read(textOf(members)), JSON.parse(JSON.stringify(merged(members))));
      }),
      { numRuns: 2000 },
    );
  },
);

const READ: readonly (readonly [text: string, value: unknown])[] = [
  ["null", {}],
  [" { } ", {}],
  ['{"Flag":true,"flag":null}', { flag: true }],
  ['{"r\\u0069sk":"a\\ud800"}', { risk: "a\uFFFD" }],
  ['{"pointer":{"max":1},"pointer":null}', {}],
  ['{"pointer":{"max":1},"Pointer":{"risk":"a"}}', { pointer: { max: 1, risk: "a" } }],
  ['{"map":{"A":1},"MAP":{"a":2}}', { map: { A: 1, a: 2 } }],
  // Go keeps the items of a list that comes again, and what stood behind its end.
  ['{"items":[{"a":"1"},{"a":"2"}],"items":[{"b":"3"}]}', { items: [{ a: "1", b: "3" }] }],
  ['{"list":["a","b"],"list":["c"],"list":[null,null]}', { list: ["c", "b"] }],
  ['{"list":["a"],"list":[],"list":[null]}', { list: [""] }],
  ['{"max":9223372036854775807}', { max: 2 ** 63 }],
  ['{"small":255,"unknown":{"max":"}"},"rest":[{"Max":1}]}', { small: 255, rest: [{ Max: 1 }] }],
];

for (const [text, expected] of READ) {
  test(`${text} is read`, () => assert.deepEqual(read(text), expected));
}

const REFUSED: readonly (readonly [text: string, error: RegExp])[] = [
  ["", /invalid JSON/],
  ['{"max":1,}', /invalid JSON/],
  ["[]", /array into Go value of type T/],
  ['{"max":"1"}', /string into Go struct field T.max of type int64/],
  ['{"max":1.0}', /number 1.0 into/],
  ['{"max":1e2}', /number 1e2 into/],
  ['{"max":9223372036854775808}', /number 9223372036854775808 into/],
  [`{"max":${"9".repeat(100_000)}}`, /number 9+ into/],
  ['{"small":256}', /of type uint8/],
  ['{"small":-0}', /of type uint8/],
  ['{"max":1,"MAX":true,"max":2}', /bool into/],
  ['{"inner":{"map":{"a":"b"}}}', /string into Go struct field I.inner.map of type int64/],
  ['{"list":{}}', /object into/],
  ['{"unknown":' + "[".repeat(100_000) + "]".repeat(100_000) + "}", /nested too deeply/],
];

for (const [text, error] of REFUSED) {
  test(`${text.slice(0, 40)} is refused`, () => assert.match(String(read(text)), error));
}

test("names of Object.prototype members are ordinary JSON names", () => {
  const text = '{"__proto__":{"max":7},"constructor":1,"map":{"__proto__":5,"toString":6}}';
  const result = readStruct(text, TYPE);
  assert.ok(result.ok);
  assert.deepEqual([result.value.max, Object.keys(result.value)], [undefined, ["map"]]);
  assert.deepEqual(Object.entries(result.value.map ?? {}), Object.entries(JSON.parse(text).map));
  const whole = readParsed(text, TYPE, true);
  assert.equal(whole.ok && JSON.stringify(whole.value), text);
});

slowTest("only K and S have non-ASCII case variants, as in Go", () => {
  const folded: string[] = [];
  for (let code = 128; code < 0x110000; code++) {
    const character = String.fromCodePoint(code);
    if (/^[\0-\x7f]+$/.test(fold(character))) folded.push(character);
  }
  assert.deepEqual(folded, ["\u017F", "\u212A"]);
});

test("an integer is accepted up to its limit, although the next one rounds to the same number", () => {
  const isRead = (text: string, type = int64) => readStruct(text, type).ok;
  assert.ok(isRead("9223372036854775807") && isRead("-9223372036854775808"));
  assert.ok(!isRead("9223372036854775808") && !isRead("-9223372036854775809"));
  assert.ok(isRead("0", uint8) && isRead("255", uint8));
  assert.ok(!isRead("256", uint8) && !isRead("-0", uint8) && !isRead("1.0", uint8));
});

test("absent and null members of a record are zero, and records share no list or inner record", () => {
  const inner = record("I", { name: string });
  const type = record("R", { count: int64, flag: nullable(bool), list: listOf(string), inner });
  const zero = { count: 0, flag: false, list: [], inner: { name: "" } };
  const full = { count: 7, flag: true, list: ["a"], inner: { name: "b" } };
  assert.deepEqual(readStruct(JSON.stringify(full), type), { ok: true, value: full });
  for (const text of ["{}", "null", '{"count":null,"flag":null,"list":null,"inner":null}'])
    assert.deepEqual(readStruct(text, type), { ok: true, value: zero }, text);
  assert.notEqual(type.zero().list, type.zero().list);
  assert.notEqual(type.zero().inner, type.zero().inner);
});
