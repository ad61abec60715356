import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { loggable, printable, redactedUrl } from "../../../../src/core/index.ts";
import { slowTest } from "../../../support/slow.ts";
import { moduleUrl } from "../../../support/root.ts";

const URLS: readonly [url: string, shown: string][] = [
  ["nats://hub:4222", "nats://hub:4222"],
  ["nats://u:p@hub:4222", "nats://u:xxxxx@hub:4222"],
  ["nats://token@hub", "nats://xxxxx@hub"],
  ["nats://u:p/w?@#x@hub:4222", "nats://u:xxxxx@hub:4222"],
  ["nats://u:12/34@hub", "nats://u:xxxxx@hub"],
  ["nats://u:%zz@hub:port", "nats://u:xxxxx@hub:port"],
  ["u:p@hub", "u:xxxxx@hub"],
  ["u:p://w@hub", "u:xxxxx@hub"],
  ["u:p/@x://w@hub", "u:xxxxx@hub"],
  ["//u$:p://w@hub", "//u$:xxxxx@hub"],
  ["u:p,nats://w@hub", "u:xxxxx,nats://xxxxx@hub"],
  ["ws://hub/?token=a@b", "ws://xxxxx@xxxxx"],
  ["p@ss://hub", "xxxxx"],
  ["wss://u:p@hub/path?token=s", "wss://u:xxxxx@hub/path?xxxxx"],
  ["https://hub/jwt?key=a&b=c", "https://hub/jwt?xxxxx"],
  ["nats://u:p,a://w@hub", "nats://u:xxxxx@hub"],
  ["nats://a:b@x, nats://c:d,e@y", "nats://a:xxxxx@x,nats://c:xxxxx@y"],
];

test("no URL shows its password, whether it can be parsed or not", () => {
  for (const [url, shown] of URLS) assert.equal(redactedUrl(url), shown);
});

const LINES: readonly [line: string, shown: string][] = [
  ["a@b is no URL", "a@b is no URL"],
  ['INFO {"ip":"nats-route://u:p@h:1/","n":1}', 'INFO {"ip":"nats-route://u:xxxxx@h:1/","n":1}'],
  ["'no nats://t@h, nats://u:p,q@h' from x@y", "'no nats://xxxxx@h, nats://u:xxxxx@h' from x@y"],
  ['{"user":"u","Pass": "a\\"b","sig":1}', '{"user":"u","Pass": "[REDACTED]","sig":"[REDACTED]"}'],
  [
    String.raw`["{\"jwt\":\"a\\\"b\\\\\",\"n\": 1}"]`,
    String.raw`["{\"jwt\":\"[REDACTED]\",\"n\": 1}"]`,
  ],
  ['{"auth_token":"cut', '{"auth_token":"[REDACTED]"'],
  [String.raw`"{\"pass\":777}"`, String.raw`"{\"pass\":\"[REDACTED]\"}"`],
  ["a\nb", "a\\nb"],
  ["['ws://h/?t=s'] is it?", "['ws://h/?xxxxx'] is it?"],
  [
    'no seed: "SUAMHKCRQGTPXLPPLQWLP2FB5GGRS5UVLRRVNBQSAXZ4OVJ3MNPYZJ2B7Q", SERVER',
    'no seed: "[REDACTED]", SERVER',
  ],
  [
    String.raw`"--\neyJ0.eyJ1.c2\r\nSUAMHKCRQGTPXLPPLQWLP2FB5GGRS5UVLRRVNBQSAXZ4OVJ3MNPYZJ2B7Q\x02eyJ3.eyJ4"`,
    String.raw`"--\n[REDACTED]\r\n[REDACTED]\x02[REDACTED]"`,
  ],
  ["user eyJ0eXAi.eyJqdGk-_.c2ln_- left", "user [REDACTED] left"],
  [
    "-eyJ1-eyJ2.eyJ3.4 of a.eyJ5.eyJ6.7, no heyJ8.eyJ9",
    "-[REDACTED] of a.[REDACTED], no heyJ8.eyJ9",
  ],
  ['MSG_PAYLOAD: ["eyJ0eXAi.eyJqdGk-_..."]', 'MSG_PAYLOAD: ["[REDACTED]..."]'],
];

test("no line of a log shows a password, wherever it stands, and the rest of the line stays", () => {
  for (const [line, shown] of LINES) {
    assert.equal(loggable(line), shown);
    assert.equal(loggable(shown), shown);
  }
});

test("control characters and marks of direction are made visible, all else stays", () => {
  assert.equal(
    printable("a\r\n\t\u001b[1m\u009b\u2028\u202e\ufeff"),
    "a\\r\\n\\t\\x1b[1m\\x9b\\u2028\\u202e\\ufeff",
  );
  assert.equal(printable("tür 漢字 \\n"), "tür 漢字 \\n");
});

/** What expressions find the beginning of, again and again. */
const BEGINNINGS = [
  "-eyJ",
  "eyJ.",
  "-SA",
  '"jwt":',
  '\\"jwt\\":\\"\\\\',
  '"',
  "a://?@",
  ",a",
  "\\",
];

slowTest("untrusted text is sanitised in linear time", () => {
  const core = moduleUrl("src/core/index").href;
  const program = `import { loggable } from ${JSON.stringify(core)};
    for (const text of ${JSON.stringify(BEGINNINGS)}) loggable(text.repeat(1e6 / text.length));`;
  // A second or two; with one look at the rest for each beginning, half an hour.
  const child = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
    timeout: 300_000,
  });
  assert.equal(child.status, 0, String(child.stderr));
});

slowTest("no line is too long to have its secrets hidden", () => {
  for (const start of ['{"jwt":"', String.raw`{\"jwt\":\"`, "SU", "eyJa.eyJ", "nats://u:"])
    for (const piece of ["A", String.raw`\\A`]) {
      const shown = loggable(`${start}${piece.repeat(9_000_000)}@h`);
      if (piece === "A" || start.includes("jwt")) assert.ok(shown.length < 100, start);
    }
});

test("a traced payload hides its secrets also behind the escapes of the trace", () => {
  for (const rest of [String.raw`:\n\t \"secret\"`, String.raw`\r:\"a\xffsecret\"`])
    assert.doesNotMatch(loggable(String.raw`["{\"pass\"${rest}}"]`), /secret/);
});

test("a password that looks like the end of a URL in a list is hidden too", () => {
  assert.equal(redactedUrl("nats://u:SECRET,nats://a@h:x"), "nats://u:xxxxx,nats://xxxxx@h:xxxxx");
  assert.equal(
    redactedUrl("nats://h:1,nats://[::1]:2,ws://h:3/x,tls://h"),
    "nats://h:1,nats://[::1]:2,ws://h:3/x,tls://h",
  );
});

test("a password is hidden even if its @ is escaped or missing", () => {
  for (const url of [
    "nats://u:sekret%40h:7422",
    "http://u:sekret",
    "ws://u:1!sekret%40h/",
    "nats://me@corp.com:sekret",
    "u:sekret%40h:1",
    ":sekret%40h",
    "nats://u[1:sekret",
    "nats://u:12,sekret",
    "nats://u:12;sekret",
    "nats://u:12#sekret",
    "nats://u:2024-sekret",
    "nats://:sekret",
    "nats://u%20v:sekret",
    "nats://u:1!sekret,ws://x@h:1",
    "nats://u:a@sekret%40h:x",
    "nats://sekret%40h:1",
    "nats:/u:sekret",
    "nats://u:!sekret",
  ])
    assert.doesNotMatch(redactedUrl(url), /sekret/);
  assert.doesNotMatch(loggable('could not fetch <"http://u:sekret%40h:9090/">'), /sekret/);
  assert.equal(redactedUrl("fe80::1"), "fe80::1");
  assert.equal(redactedUrl("nats://a:1,b:2"), "nats://a:1,b:2");
  const plain = 'a@b: dial "nats://h:4222", (ws://h:80/a%40b) to:nats://a:1,b:2 tls://[::1]:4';
  assert.equal(loggable(plain), plain);
});

test("a list of millions of hosts needs no deep stack", () => {
  assert.equal(redactedUrl(`ws://u:1${",a:1".repeat(3_000_000)}`), "ws://u:xxxxx");
});

test("a shell's default in place of a URL is shown as nats-server shows it", () => {
  for (const text of ["${URL:-nats://127.0.0.1:4222}", "${HOST:-localhost}"])
    assert.equal(redactedUrl(text), text);
});
