import assert from "node:assert/strict";
import { test } from "node:test";
import {
  goQuote,
  latin1,
  type Latin1,
  latin1ToUtf8,
  utf8Bytes,
  utf8Text,
  utf8ToLatin1,
} from "../../../../src/core/bytes/ascii.ts";
import {
  decodeBase64Url,
  decodeSignature,
  encodeBase64Url,
} from "../../../../src/core/bytes/base64.ts";
import { slowTest } from "../../../support/slow.ts";
import * as fc from "../../../support/properties.ts";

slowTest("text of any length becomes the bytes that Node makes of it, and comes back", () => {
  fc.assert(
    fc.property(fc.string({ unit: "binary" }), fc.nat(1000), (part, times) => {
      const text = part.repeat(times);
      assert.equal(utf8ToLatin1(text), Buffer.from(text).toString("latin1"));
      assert.equal(latin1ToUtf8(utf8ToLatin1(text)), text);
    }),
  );
});

test("bytes that are no character are quoted one by one, as Go does", () => {
  const bytes = `${utf8ToLatin1('ü😀"\\\t\n\r')}\x01\x7f\xff\xed\xa0\x80\xc3` as Latin1;
  assert.equal(goQuote(utf8ToLatin1("\u00ad\ufeff\u{e0001}")), '"\\u00ad\\ufeff\\U000e0001"');
  assert.equal(goQuote(bytes), String.raw`"ü😀\"\\\t\n\r\x01\x7f\xff\xed\xa0\x80\xc3"`);
});

test("bytes become the same text as through latin1, except for the number of U+FFFD", () => {
  const joined = (text: string) => text.replaceAll(/\uFFFD+/g, "\uFFFD");
  assert.equal(utf8Text(Uint8Array.of(0xe2, 0x82, 0x41)), "\uFFFDA");
  assert.equal(utf8Text(utf8Bytes("x\uFEFFü😀y"), 1, 10), "\uFEFFü😀");
  fc.assert(
    fc.property(fc.uint8Array(), (bytes) => {
      assert.equal(joined(utf8Text(bytes)), joined(latin1ToUtf8(latin1(bytes, 0, bytes.length))));
    }),
  );
});

test("base64 equals Node's in both forms, and malformed text has no bytes", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 600, size: "max" }), (bytes) => {
      const [standard, url] = [bytes.toBase64(), encodeBase64Url(bytes)];
      assert.equal(standard, Buffer.from(bytes).toString("base64"));
      assert.equal(url, Buffer.from(bytes).toString("base64url"));
      for (const read of [decodeSignature(standard), decodeSignature(url), decodeBase64Url(url)])
        assert.deepEqual(read, bytes);
    }),
  );
  for (const text of ["A", "AA=", "A===", "====", "AA A", "AAA\n", "A+-A", "A+A", "-A==", "AAAü"])
    assert.equal(decodeSignature(text), null, text);
  for (const text of ["AA==", "AA+/"]) assert.equal(decodeBase64Url(text), null, text);
});
