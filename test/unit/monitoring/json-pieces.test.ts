/** Long answers are made piece by piece, and are the same bytes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LazyList } from "../../../src/monitoring/json.ts";
import { encodeJson, type Json, jsonPieces } from "../../../src/monitoring/index.ts";

const list = (length: number, item: (i: number) => Json): Json =>
  Array.from({ length }, (_, i) => item(i));

test("the chunks of a long response join to the complete JSON", () => {
  const rows = list(1000, (i) => ({ cid: i, name: `<${i}>`, none: undefined, tags: [], all: {} }));
  const values: Json[] = [
    rows,
    {
      server: { id: "S" },
      none: undefined,
      connections: [{ cid: 1, subscriptions_list: rows }, {}],
    },
    [list(257, String), 1, list(600, (i) => list(3, (j) => i * j)), []],
    { 'a"<b': list(513, () => null) },
  ];
  for (const value of values) {
    for (const indent of [0, 1, 2, 3]) {
      const pieces = [...jsonPieces(value, indent)];
      assert.ok(pieces.length > 2);
      assert.equal(pieces.join(""), encodeJson(value, indent));
      assert.ok(pieces.every((piece) => piece.length < 100_000));
    }
  }
});

test("a lazy list has the JSON of its items, and makes each only shortly before it is encoded", () => {
  for (const length of [0, 1, 1000]) {
    const rows = Array.from({ length }, (_, cid) => ({ cid, subs: list(cid % 300, String) }));
    let made = 0;
    const lazy = LazyList.of(rows, (row) => (made++, row));
    for (const indent of [0, 2]) {
      let text = "";
      made = 0;
      for (const piece of jsonPieces({ rows: lazy }, indent)) {
        if (text.length < 1000) assert.ok(made < 50, `${made} items`);
        text += piece;
      }
      assert.equal(text, encodeJson({ rows }, indent));
      assert.equal(text, encodeJson({ rows: lazy }, indent));
    }
  }
});
