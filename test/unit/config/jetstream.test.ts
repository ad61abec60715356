/** The `jetstream` blocks: their values, their errors, what a start refuses and what a reload may change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyOverrides, diffOptions, validateOptions } from "../../../src/config/index.ts";
import { testErrors } from "./errors.ts";
import { load } from "./host.ts";

const jetstream = (text: string) => load(text).options.jetstream;

test("the short forms and an empty block switch JetStream", () => {
  const forms = [
    "jetstream: true",
    "jetstream: Enabled",
    "jetstream {}",
    "jetstream: disable",
    "port: 1",
  ];
  assert.deepEqual(
    forms.map((text) => jetstream(text).enabled),
    [true, true, true, false, false],
  );
  const { enabled, domain } = jetstream("jetstream { enable: false, domain: hub }");
  assert.deepEqual([enabled, domain], [false, "hub"]);
});

test("sizes may be texts, and zero is a size", () => {
  const block = jetstream(
    'jetstream { max_mem: 0, max_file: "2G", sync: always, cipher: ChaChaPoly }',
  );
  const { maxMemoryStore, maxFileStore, syncInterval, cipher } = block;
  assert.deepEqual(
    [maxMemoryStore, maxFileStore, syncInterval, cipher],
    [0, 2 ** 31, "always", "chacha"],
  );
  assert.equal(jetstream("jetstream {}").maxMemoryStore, null);
});

test("flags override single members of a file's block", () => {
  const file = load("jetstream { enabled: false, domain: edge, store_dir: a }");
  const { options } = applyOverrides(file, { jetstream: true, storeDir: "b" });
  assert.deepEqual(
    [options.jetstream.enabled, options.jetstream.domain, options.storeDir],
    [true, "edge", "b"],
  );
  assert.equal(file.options.storeDir, "a");
});

test("an account's limits are unlimited unless they are given", () => {
  const text =
    "accounts { A { jetstream { disk: 1K, max_bytes: true } }, B { jetstream: disabled } }";
  const [a, b] = load(text).options.accounts ?? [];
  const { maxStore, maxMemory, maxBytesRequired } = a?.jetstream ?? {};
  assert.deepEqual([maxStore, maxMemory, maxBytesRequired, b?.jetstream], [1000, -1, true, null]);
});

testErrors([
  {
    config: "jetstream: maybe",
    error: "2:1: Expected 'enabled' or 'disabled' for string value, got 'maybe'",
  },
  { config: "jetstream { nope: 1 }", error: '2:13: unknown field "nope"' },
  {
    config: 'jetstream { max_mem: "1X" }',
    error: "2:13: max_mem_store sizes defined as strings must end in K, M, G, T",
  },
  { config: "jetstream { cipher: des }", error: '2:13: Unknown cipher type: "des"' },
  { config: "jetstream { tpm { keys_file: x } }", error: "2:13: tpm is not supported yet" },
  {
    config: "store_dir: a, jetstream { store_dir: b }",
    error: "2:1: Duplicate 'store_dir' configuration",
  },
]);

const REFUSED: readonly (readonly [string, RegExp])[] = [
  [
    "jetstream {}, cluster { name: c, port: 6222 }",
    /cluster routes[^]*jetstream \{ domain: edge \}/,
  ],
  ["jetstream {}, gateway { name: g, port: 7222 }", /gateways[^]*jetstream \{ domain: edge \}/],
  ['jetstream { domain: "a.b" }', /may not contain/],
  ['jetstream { domain: "a b" }', /is not a valid subject/],
  ["jetstream { domain: ACK }", /"ACK" is reserved/],
  ["jetstream {}, accounts { S { jetstream: true } }, system_account: S", /on the system account/],
  ["accounts { A { jetstream: true } }, default_js_domain { A: hub }", /with enabled JetStream/],
  ['default_js_domain { "$G": FC }', /invalid domain name "FC"/],
  [
    `jetstream { extension_hint: will_extend }, accounts { S {} }, system_account: S
     leafnodes { remotes: [ { url: "nats://hub", account: S } ] }`,
    /will_extend/,
  ],
];

for (const [text, fault] of REFUSED) {
  test(`no server starts with ${text}`, () =>
    assert.match(validateOptions(load(text).options)[0] ?? "", fault));
}

test("a cluster name without a port is no cluster", () => {
  assert.deepEqual(validateOptions(load("jetstream {}, cluster { name: site }").options), []);
});

const RELOADS: readonly (readonly [string, string, string])[] = [
  ["enabled: false", "store_dir: a, max_mem: 1", "Reloaded: JetStream"],
  ["store_dir: a, max_mem: 1", "enabled: false", "Reloaded: JetStream"],
  ["max_mem: 1MB", "max_mem: 300MB", "Reloaded: JetStream max_mem_store = 300.00 MB"],
  ["", "limits { max_ack_pending: 5 }", "Reloaded: JetStream limits"],
  ["max_file: 2", "max_file: 1", "decreasing jetstream max memory and store"],
  ["", "max_file: 1", "jetstream dynamic max memory and store"],
  ["max_file: 1", "", "jetstream max memory and max store"],
  ["store_dir: a", "store_dir: b", "jetstream storage directory"],
  ["", "domain: zz", "JetStreamDomain: old=, new=zz"],
  ['sync: "5s"', "", "Reloaded: JetStream sync_interval = unset"],
  ["", "sync: always", "Reloaded: JetStream sync_interval = always"],
  ['sync: "1s"', 'sync: "2s"', "SyncInterval: old=1s, new=2s"],
  ["key: secret", "key: other", "JetStreamKey: old=[REDACTED], new=[REDACTED]"],
];

for (const [before, after, outcome] of RELOADS) {
  test(`a reload from { ${before} } to { ${after} }`, () => {
    const options = (text: string) => load(`jetstream { ${text} }`).options;
    const { changes, refusals } = diffOptions(options(before), options(after));
    const lines = changes.filter(({ name }) => name === "jetstream").flatMap(({ log }) => log);
    const prefix = outcome.startsWith("Reloaded") ? "" : "config reload not supported for ";
    assert.deepEqual([...lines, ...refusals], [prefix + outcome]);
  });
}
