/** The one-pass scanner of lines with headers agrees with the tokenizer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readMessageLine } from "../../../../src/core/protocol/message-line.ts";
import { Frame, scanHeaderLine, Tokens } from "../../../../src/core/protocol/message.ts";
import * as fc from "../../../support/properties.ts";

const KEY = Int32Array.from({ length: 256 }, (_, i) => i * 7919);
const token = fc.constantFrom("a.b", "é", "12", "12", "30", "30", "0", "+", "-1", "1234567890", "");
const blank = fc.constantFrom(" ", " ", " ", " ", " ", " ", "  ", "\t", "\r", "\0");
const line = fc
  .tuple(token, fc.array(fc.tuple(blank, token), { maxLength: 4 }))
  .map(([first, rest]) => first + rest.flat().join(""));

test("a line that the scanner accepts gives the tokenizer's frame, and no part of it is accepted", () => {
  let accepted = 0;
  const agrees = fc.property(line, (text) => {
    const bytes = Buffer.from(`${text}\r\n`);
    const [scanned, read, tokens] = [new Frame(), new Frame(), new Tokens()];
    if (scanHeaderLine(scanned, bytes, 0, bytes.length, KEY) < 0) return;
    accepted++;
    const end = bytes.length - 2;
    assert.ok(tokens.split(bytes, 0, end) <= 4);
    assert.equal(readMessageLine(read, KEY, bytes, tokens, { first: 0, end, headers: true }), null);
    Object.assign(read, { payloadStart: bytes.length, queues: null, isRepeatable: false });
    assert.deepEqual(scanned, read);
    for (let cut = 0; cut < bytes.length; cut++)
      assert.ok(scanHeaderLine(scanned, bytes, 0, cut, KEY) < 0);
  });
  fc.assert(agrees, { numRuns: 20_000 });
  assert.ok(accepted > 100, `${accepted} lines`);
});
