/** The `streams` and `buckets` of the `jetstream` block: their values, and the files that are invalid. */
import { deepEqual, match, throws } from "node:assert/strict";
import { test } from "node:test";
import { diffOptions, validateOptions } from "../../../src/config/index.ts";
import { loadNatsServerConfig } from "../../../src/config/load.ts";
import { load, memoryHost, problemsOf } from "./host.ts";

const DAY = 86_400_000;
const stream = (more: string) => `streams: [{ name: LOG, subjects: ["log.>"], ${more} }]`;
const bucket = (more: string) => `buckets: [{ name: state, ${more} }]`;

function faultsOf(entries: string, top = ""): string[] {
  const text = `${top}\njetstream {\n${entries}\n}`;
  const problems = problemsOf(text);
  return problems.length > 0 ? problems : [...validateOptions(load(text).options)];
}

test("an entry has defaults, and takes sizes and durations as a spool does", () => {
  const limits = "max_age: 7m, max_bytes: 1.5KB, max_msgs: 0, discard: NEW";
  const {
    streams: [log],
    buckets: [state, copy],
  } = load(`jetstream {
    ${stream(`${limits}, accept_loss { max_age: "420 sec", max_bytes: 1.5KB }`)}
    buckets: [{ name: state }, { name: copy, ttl: 1.5d, mirror { name: config, domain: hub } }]
  }`).options.jetstream;
  deepEqual(
    [log?.account, log?.storage, log?.retention, log?.discard],
    ["$G", "file", "limits", "new"],
  );
  deepEqual(
    [log?.maxAge, log?.maxBytes, log?.maxMsgs, log?.maxMsgsPerSubject],
    [420_000, 1536, 0, 0],
  );
  deepEqual([state?.history, state?.ttl, state?.maxBytes, state?.mirror], [1, 0, 0, null]);
  deepEqual([copy?.ttl, copy?.mirror], [1.5 * DAY, { name: "config", domain: "hub" }]);
});

const ACCOUNTS = "accounts { A { jetstream: enabled }, B { jetstream: enabled }, C {} }";

const INVALID: readonly (readonly [entries: string, fault: RegExp, top?: string])[] = [
  [stream("max_agee: 7d"), /unknown field "max_agee".*max_age/s],
  [stream("history: 5"), /unknown field "history"/],
  [bucket("max_age: 1d"), /unknown field "max_age"/],
  [stream("max_bytes: -1"), /max_bytes must be 0 for no limit/],
  [stream("max_msgs: -1"), /max_msgs must be/],
  [stream("max_msgs_per_subject: 1.5"), /max_msgs_per_subject must be/],
  [stream("max_msgs: 9007199254740993"), /max_msgs must be/],
  [stream('max_age: "-1d"'), /max_age must be/],
  [stream("max_age: 7"), /max_age must be .* with a unit/],
  [stream("max_age: 7M"), /max_age must be .* with a unit/],
  [stream("max_age: 50ms"), /from 100ms/],
  [bucket("ttl: 60"), /ttl must be .* with a unit/],
  [bucket("history: 0"), /history must be 1 to 64/],
  [bucket("history: 65"), /history must be 1 to 64/],
  [stream("retention: interest"), /retention must be limits or workqueue/],
  [stream("storage: disk"), /storage must be file or memory/],
  [stream("max_age: 1m, accept_loss { max_age: 1d }"), /max_age of "LOG" differs/],
  [stream("accept_loss { max_msgs: 5 }"), /max_msgs of "LOG" differs/],
  [stream("max_msgs: 5, accept_loss { max_msgs: 0 }"), /max_msgs of "LOG" differs/],
  [stream("discard: new, accept_loss { discard: old }"), /discard of "LOG" differs/],
  [stream("accept_loss { storage: file }"), /unknown field "storage"/],
  [stream("accept_loss: true"), /expected a block/],
  [bucket("history: 2, accept_loss { history: 3 }"), /history of "state" differs/],
  ["streams: [{ subjects: [a] }]", /name must have/],
  ['streams: [{ name: "$MQTT_msgs", subjects: [a] }]', /name must have/],
  ['buckets: [{ name: "a.b" }]', /name must have/],
  [`buckets: [{ name: ${"n".repeat(253)} }]`, /name must have 1 to 252/],
  ["streams: [{ name: KV_a, subjects: [a] }]", /begins with KV_ or OBJ_/],
  ["streams: [{ name: OBJ_a, subjects: [a] }]", /begins with KV_ or OBJ_/],
  ["streams: [{ name: LOG }]", /needs subjects, sources or a mirror/],
  [
    "streams: [{ name: A, mirror { name: B, domain: x }, sources: [{ name: C, domain: x }] }]",
    /both sources and a mirror/,
  ],
  [stream("sources: [{ name: A }]"), /a source needs a domain/],
  [stream("sources: [{ name: A, domain: x }, { name: A, domain: x }]"), /A in the domain x twice/],
  [stream("max_age: 1m, duplicate_window: 2m"), /duplicate_window above its max_age/],
  [stream("mirror { name: A, domain: hub }"), /both subjects and a mirror/],
  [bucket("mirror { name: a }"), /needs a domain/],
  [bucket("mirror { domain: hub }"), /mirror's name/],
  ['streams: [{ name: A, subjects: ["a..b"] }]', /not a valid subject/],
  ['streams: [{ name: A, subjects: ["a.>", "a.b"] }]', /subjects that overlap/],
  ['streams: [{ name: A, subjects: ["*.level"] }]', /server's own subjects \$JS\.>/],
  ["streams { name: A }", /must be a list/],
  ["streams: [{ name: A, subjects: [a] }, { name: a, subjects: [b] }]", /"a" is declared twice/],
  ["buckets: [{ name: a }, { name: A }]", /"A" is declared twice/],
  ['streams: [{ name: A, subjects: ["a.*"] }, { name: B, subjects: ["a.b"] }]', /"B" overlap/],
  [`streams: [{ name: A, subjects: ["$KV.>"] }], ${bucket("ttl: 0")}`, /"state" overlap/],
  [stream("account: PLANT"), /"PLANT", which does not exist/],
  [stream('account: "$SYS"'), /system account/],
  [stream("account: C"), /"C", which has no JetStream/, ACCOUNTS],
  [bucket("ttl: 0"), /"\$G", which has no JetStream/, ACCOUNTS],
];

test("an invalid entry is refused with its cause", () => {
  for (const [entries, fault, top] of INVALID)
    match(faultsOf(entries, top).join("\n"), fault, entries);
});

test("two accounts may declare the same, and a stream may have a bucket's name", () => {
  const entry = (account: string) => `{ name: state, subjects: [a], account: ${account} }`;
  const entries = `streams: [${entry("A")}, ${entry("B")}], ${bucket("account: A")}`;
  deepEqual(faultsOf(entries, ACCOUNTS), []);
  deepEqual(faultsOf('streams: [{ name: A, subjects: ["$JS.EVENT.>", "*"] }]'), []);
});

test("without JetStream, an entry needs no account", () => {
  deepEqual(faultsOf(`enabled: false, ${stream("account: PLANT")}`), []);
});

test("a reload may change the entries, and a file for nats-server may not have them", () => {
  const text = `jetstream { ${stream("max_age: 1d")} }`;
  deepEqual(diffOptions(load("jetstream {}").options, load(text).options).refusals, []);
  throws(() => loadNatsServerConfig(memoryHost({ a: text }), "a"), /Frond's option "streams"/);
});

test("a variable may have the name of streams, buckets or listeners, as in nats-server", () => {
  const { jetstream, mqtt } = load(`
    ALL: [{ name: LOG, subjects: ["log.>"] }]
    jetstream { BUCKETS: 2GB, max_file_store: $BUCKETS, STREAMS: edge, domain: $STREAMS, streams: $ALL }
    mqtt { LISTENERS: "127.0.0.1:1883", listen: $LISTENERS }
  `).options;
  deepEqual(
    [jetstream.maxFileStore, jetstream.domain, jetstream.streams?.length, jetstream.buckets],
    [2 ** 31, "edge", 1, []],
  );
  deepEqual([mqtt?.port, mqtt?.listeners], [1883, []]);
});
