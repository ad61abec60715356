/** Files of `tls` blocks that are not there: all are named, wherever the block stands. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError, optionsFromObject } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";

const missing = (file: string, pair = ""): string =>
  `error parsing X509 certificate/key pair${pair}: open ${file}: no such file or directory`;

const pair = { certFile: "/no/c", keyFile: "/no/k" };
const certs = [
  { cert_file: "/no/1", key_file: "/no/2" },
  { cert_file: "/no/3", key_file: "/no/4" },
];

const BLOCKS: readonly [tls: object, faults: string[]][] = [
  [pair, [missing("/no/c"), missing("/no/k")]],
  [
    { ...pair, caFile: "/no/ca" },
    [missing("/no/c"), missing("/no/k"), "open /no/ca: no such file or directory"],
  ],
  [
    { certs },
    ["/no/1", "/no/2", "/no/3", "/no/4"].map((f, i) => missing(f, i < 2 ? " 1/2" : " 2/2")),
  ],
];

for (const [tls, faults] of BLOCKS) {
  for (const where of ["tls", "leafnodes", "websocket", "cluster", "gateway", "mqtt"]) {
    test(`${where} names the missing files of ${Object.keys(tls).join(", ")}`, () => {
      const input = where === "tls" ? { tls } : { [where]: { tls } };
      assert.throws(
        () => optionsFromObject(JSON.parse(JSON.stringify(input)), nodeHost()),
        (error) => {
          assert.ok(error instanceof ConfigError);
          assert.deepEqual(
            error.errors.map((one) => one.message),
            faults,
          );
          return true;
        },
      );
    });
  }
}

test("another error of the block hides no missing file", () => {
  const read = (): unknown =>
    optionsFromObject({ tls: { certFile: "/no/c", caFile: "/no/ca" } }, nodeHost());
  assert.throws(read, /missing 'key_file'[^]*open \/no\/c:[^]*open \/no\/ca:/);
});

test("errors number the certificate pairs correctly when one is incomplete", () => {
  const text = '{"tls":{"certs":[{"cert_file":"/no/1"},{"cert_file":"/no/2","key_file":"/no/3"}]}}';
  assert.throws(
    () => optionsFromObject(JSON.parse(text), nodeHost()),
    /1\/2: open \/no\/1[^]*2\/2: open \/no\/2/,
  );
});
