/** Under Jest or jsdom, Node's bytes and errors belong to another realm than Frond's code. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { CurveKey, loadSealing } from "../../../src/auth/keys/curve-key.ts";
import { causeOf, messageOf, withCause } from "../../../src/core/index.ts";
import { ProgramLog } from "../../../src/runtime/program/log.ts";
import { TestCrypto } from "./fixtures.ts";

const foreign = (bytes: Iterable<number>): Uint8Array =>
  runInNewContext("Uint8Array.from(bytes)", { bytes });

test("a curve key seals and opens the bytes of another realm", async () => {
  await loadSealing();
  const crypto = new TestCrypto();
  const [writer, reader] = [new CurveKey(crypto), new CurveKey(crypto)];
  const sealed = writer.seal(foreign([1, 2]), reader.publicKey);
  deepEqual([...(reader.open(foreign(sealed), writer.publicKey) ?? [])], [1, 2]);
});

test("an error of another realm keeps its message and its cause", () => {
  const error: Error = runInNewContext('new Error("no such host")');
  equal(messageOf(error), "no such host");
  equal(causeOf(withCause(error, "lookup")), "lookup");
});

test("a log function that returns a rejected promise of another realm is reported", async () => {
  const sink = runInNewContext('() => Promise.reject(new Error("disk full"))');
  const log = new ProgramLog({ debug: false, trace: false }, sink, () => {});
  log.log("notice", "", "text");
  await setImmediate();
  equal(log.failure?.message, "disk full");
});
