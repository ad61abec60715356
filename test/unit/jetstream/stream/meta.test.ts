/** Stream metadata of version 1 must always open. Never change the fixture; add a new one. */
import { deepEqual, match } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Harness } from "../harness.ts";
import { repoUrl } from "../../../support/root.ts";

const PATH = repoUrl("test/unit/jetstream/stream/meta-1.json");
/** Together, these use every member of a config that a stream can store. */
const METAS: { created: string; config: { name: string } }[] = JSON.parse(
  readFileSync(PATH, "utf8"),
);

function recover(metas: typeof METAS) {
  const h = new Harness();
  for (const meta of metas)
    h.js.storage.create("A", meta.config.name, "file", JSON.stringify(meta));
  h.restart();
  return h.api("STREAM.LIST");
}

test("stream metadata of version 1 opens with all its members", () => {
  const { streams } = recover(METAS) as { streams: typeof METAS };
  deepEqual(
    streams.map(({ created, config }) => ({ version: 1, created, config })),
    METAS,
  );
});

test("a stream with newer metadata is offline and names the version", () => {
  const { offline } = recover(METAS.map((meta) => ({ ...meta, version: 2 })));
  match(offline.EVENTS, /metadata version: 2/);
});
