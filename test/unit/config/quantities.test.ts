/** Sizes, rates and durations in Frond's own options. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../src/config/load.ts";
import { load, memoryHost, problemsOf } from "./host.ts";

const config = (line: string): string => `leafnodes { remotes: [{ url: "nats://hub"\n${line}\n}] }`;
const remote = (line: string) => load(config(line)).options.leafnodes.remotes[0];
const spool = (line: string) => remote(`spool { subjects: a, ${line} }`)?.spool;

test("an option whose default follows the line is null unless it is set, and 0 is a setting", () => {
  const times = (line: string) => {
    const { linger, reconnectMax, firstInfoTimeout } = remote(line) ?? {};
    return [linger, reconnectMax, firstInfoTimeout];
  };
  assert.deepEqual(times(""), [null, null, null]);
  assert.deepEqual(times('linger: 0, reconnect_max: 0s, first_info_timeout: "1s"'), [0, 0, 1000]);
  // nats-server reads a timeout of 0 as its default.
  assert.deepEqual(times('first_info_timeout: "0s"'), [null, null, null]);
});

test("durations are read with and without quotes", () => {
  const day = 86_400_000;
  const cases = {
    "7d": 7 * day,
    '"2w"': 14 * day,
    "2m": 120_000,
    "0.5s": 500,
    "250ms": 250,
    '"1 day 12 hours"': 1.5 * day,
  };
  for (const [text, time] of Object.entries(cases)) {
    assert.equal(spool(`max_age: ${text}`)?.maxAge, time);
    assert.equal(remote(`linger: ${text}`)?.linger, time);
    assert.equal(remote(`reconnect_max: ${text}`)?.reconnectMax, time);
    assert.equal(load(`max_producer_stall: ${text}`).options.maxProducerStall, time);
  }
});

test("a size in quotes means the same as without them", () => {
  for (const [size, bytes] of Object.entries({
    "100MB": 100 * 2 ** 20,
    "2M": 2e6,
    "1.5GiB": 1.5 * 2 ** 30,
  })) {
    for (const text of [size, `"${size}"`]) {
      assert.equal(spool(`max_bytes: ${text}`)?.maxBytes, bytes);
      assert.equal(remote(`max_pending: ${text}`)?.maxPending, bytes);
      assert.equal(load(`max_cache_size: ${text}`).options.maxCacheSize, bytes);
    }
  }
});

test("a bandwidth is given in bytes or in bits", () => {
  const cases = {
    "20000": 20_000,
    "20KB": 20_480,
    '"20 KB/s"': 20_480,
    "64kbit": 8000,
    "2Mbps": 250_000,
  };
  for (const [text, rate] of Object.entries(cases))
    assert.equal(remote(`max_bandwidth: ${text}`)?.maxBandwidth, rate);
});

test("a bad value is reported with its file and line", () => {
  for (const [line, problem] of [
    ["linger: 5", "linger must be 0 or a duration with a unit"],
    ['linger: "-1s"', "linger must be"],
    ["max_bandwidth: -1", "max_bandwidth must be"],
    ["max_bandwidth: fast", "max_bandwidth must be"],
    ['max_pending: "1XB"', "max_pending must be a size"],
    ['urgent: ["a..b"]', "not a valid subject"],
    ["spool { subjects: a, max_age: 1M }", "max_age must be"],
    ["urgent: 5", "subject"],
    ["spool { subjects: a, max_age: 5MB }", "max_age must be"],
  ] as const) {
    assert.match(problemsOf(config(line)).join(), new RegExp(`^t.conf:2:\\d+: .*${problem}`));
  }
});

test("an unquoted fraction with a unit is a syntax error in the options of nats-server", () => {
  for (const text of [
    "write_deadline: 1.5s",
    "max_pending: 1.5GB",
    "server_name: 2.4ghz",
    "jetstream { max_file: 1.5G }",
    config("first_info_timeout: 0.5s"),
  ])
    assert.match(
      problemsOf(text).join(),
      /Parse error on line \d: 'Expected a (top-level|map) value/,
    );
});

test("Frond's options take a fraction from an included file and from the environment", () => {
  const files = {
    "a.conf": "LEAF { include b.conf }",
    "b.conf": "linger: 0.5s, max_pending: $SIZE",
  };
  const { leafnodes } = loadConfig(memoryHost(files, { SIZE: "1.5M" }), "a.conf").options;
  assert.deepEqual([leafnodes.linger, leafnodes.maxPending], [500, 1_500_000]);
});
