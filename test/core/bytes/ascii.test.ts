import assert from "node:assert/strict";
import { test } from "node:test";
import { goQuote, type Latin1, latin1ToUtf8, utf8ToLatin1 } from "../../../src/core/bytes/ascii.ts";
import { slowTest } from "../../support/slow.ts";
import * as fc from "../../support/properties.ts";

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
