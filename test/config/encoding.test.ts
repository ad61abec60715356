/** A rule in another encoding would hold for other subjects than the one that is meant. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { textOfBytes } from "../../src/config/index.ts";
import { problemsOf } from "./host.ts";

const NOT_UTF8 = /^Parse error on line 2: 'Text is not UTF-8/;

/** What is wrong with a file of these bytes. */
const faults = (bytes: string): string =>
  problemsOf(textOfBytes(Buffer.from(bytes, "latin1"))).join("\n");

const RULE = "authorization { user: a, password: b, permissions: { publish: { deny: [W] } } }";

test("invalid UTF-8 is refused except in comments", () => {
  for (const word of ["t\xfcr.>", "\xff", "\xed\xa0\x80.x", "\xe0\x80\xae", "a.\xe2\x82"])
    for (const text of [RULE, "accounts { W { } }", "server_name: 'W'", "server_name: W"])
      assert.match(faults(`port: 4222\n${text.replace("W", word)}`), NOT_UTF8, `${text} ${word}`);
  for (const escapes of ['"\\xff.>"', '"\\xe0\\x80\\xae"'])
    assert.match(faults(`port: 4222\n${RULE.replace("W", escapes)}`), NOT_UTF8, escapes);
  for (const text of [
    "# f\xfcr",
    "// \xff",
    'server_name: "\xc3\xbc" # \xfc',
    "server_name: \xef\xbf\xbd",
  ])
    assert.equal(faults(`port: 4222\n${text}`), "", text);
});
