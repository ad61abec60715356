/** Encodings, byte order marks and Unicode spaces in configuration files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig, textOfBytes } from "../../../src/config/index.ts";
import { load, memoryHost, problemsOf } from "./host.ts";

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

const PLAIN = `# Küche
server_name: edge # name
port: 4333
max_payload: 2MB
debug: true
LIMIT = 7
max_connections: $LIMIT
listen: 127.0.0.1:4333
store_dir: "/data/tür"
server_tags: [ a, "b" , c ]
leafnodes { remotes: [ { url: nats://hub:7422 , spool { subjects: [ a.> ], max_age: 2m } } ] }
`;

function assertSameAsPlain(loaded: ReturnType<typeof load>, what: string) {
  assert.deepEqual(loaded.options, load(PLAIN).options, what);
  assert.equal(loaded.origin.digest, load(PLAIN).origin.digest, what);
}

test("a byte order mark is skipped in a file, an include and an appended file", () => {
  const marked = `\uFEFF${PLAIN}`;
  for (const files of [
    { "t.conf": marked },
    { "t.conf": `\uFEFF{\n${PLAIN}}` },
    { "t.conf": "\uFEFFinclude x.conf\n", "x.conf": marked },
    { "t.conf": marked.replace("port:", "\uFEFFport:") },
  ])
    assertSameAsPlain(loadConfig(memoryHost(files), "t.conf"), JSON.stringify(files));
  assert.deepEqual(problemsOf("\uFEFFprot: 1"), problemsOf("prot: 1"));
});

test("a Unicode space around a value is white space", () => {
  for (const space of ["\u00A0", "\u202F", "\u3000", "\u00A0 \u00A0"]) {
    const text = PLAIN.replaceAll(" ", space);
    assertSameAsPlain(load(text), text);
    assertSameAsPlain(load(text.replaceAll("\n", `${space}\n`)), text);
  }
  const files = { "t.conf": "include\u00A0x.conf\u00A0\n", "x.conf": PLAIN };
  assertSameAsPlain(loadConfig(memoryHost(files), "t.conf"), "include");
});

test("a Unicode space inside a word or quotes belongs to the value", () => {
  assert.equal(load("store_dir: a\u00A0b").options.storeDir, "a\u00A0b");
  assert.equal(load('store_dir: "a\u00A0"').options.storeDir, "a\u00A0");
});
