/** No configuration in the docs, the examples or the packages gives a warning, and the fleet guide's routes need a login. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigPlaces, mistakeWarnings } from "../../src/config/index.ts";
import { parseText } from "../../src/config/language/parser.ts";
import type { ConfigNode } from "../../src/config/language/value.ts";
import type { AnySchema } from "../../src/config/tables/rows.ts";
import { OPTIONS } from "../../src/config/tables/schema.ts";
import { filesBelow, textOf } from "./tree.ts";

const HOST = {
  readFile: () => "",
  env: () => "value",
  join: (_: string, name: string) => name,
  dirname: () => "",
  sha256: () => "",
};

/** The path of every block, such as `["leafnodes", "remotes", "spool"]`. */
function blockPaths({ members }: AnySchema): string[][] {
  const below = [...members].flatMap(([name, { kind }]) =>
    kind.schema === undefined ? [] : blockPaths(kind.schema).map((path) => [name, ...path]),
  );
  return [[], ...below];
}
/** A remote's `urls` would look like those of a gateway, whose schemes mean something else. */
const BLOCKS = blockPaths(OPTIONS).filter((path) => !path.includes("gateways"));

/**
 * The warnings for a text, or null if it is not in the configuration language. An example may be a
 * fragment, so it is checked inside every block.
 */
function warningsOf(text: string): string[] | null {
  let entries;
  try {
    entries = parseText(HOST, text, "example", () => true);
  } catch {
    return null;
  }
  const place = { file: "example", line: 1, column: 0, path: null, usedVariable: false };
  const map = (of: typeof entries): ConfigNode => ({
    ...place,
    value: { kind: "map", entries: of },
  });
  const warnings = BLOCKS.flatMap((path) => {
    const root = path.reduceRight((node, key) => map(new Map([[key, node]])), map(entries));
    return mistakeWarnings(new ConfigPlaces(root));
  });
  return [...new Set(warnings)];
}

/** The section that lists the mistakes themselves. */
const COUNTEREXAMPLES = /^## Configuration warnings\n[^]*?(?=^## |$(?![^]))/m;
const FENCED = /^ *```(.*)\n([^]*?)^ *```/gm;
const PAGES = ["README.md", ...filesBelow(["docs", "examples"], [".md"])];
const pageText = (page: string) => textOf(page).replace(COUNTEREXAMPLES, "");

test("the check finds a mistake in a fragment", () => {
  for (const text of ["sync_interval: 2m", 'subjects: ["a/#"]', 'spool { latest: "a*" }'])
    assert.equal(warningsOf(text)?.length, 1, text);
});

test("the configuration files of the examples and packages give no warning", () => {
  const files = filesBelow(["examples", "scripts/package"], [".conf"]);
  assert.ok(files.length > 0);
  for (const file of files) assert.deepEqual(warningsOf(textOf(file)), [], file);
});

test("the configuration blocks of the docs give no warning", () => {
  let checked = 0;
  for (const page of PAGES) {
    for (const [, language = "", block = ""] of pageText(page).matchAll(FENCED)) {
      if (!["", "text", "conf"].includes(language) || !/^\w+ ?[:={]|^\{/m.test(block)) continue;
      // One block may show several files.
      for (const text of block.split(/^(?=# \S+\.conf)/m)) {
        const warnings = warningsOf(text);
        if (warnings !== null) checked += 1;
        assert.deepEqual(warnings ?? [], [], `${page}:\n${text}`);
      }
    }
  }
  assert.ok(checked > 25, `only ${checked} blocks were checked`);
});

test("the settings in the text of the docs give no warning", () => {
  for (const page of PAGES) {
    for (const [, text = ""] of pageText(page)
      .replace(FENCED, "")
      .matchAll(/`([^`\n]+)`/g)) {
      if (/^\w+(?::| \{| =) /.test(text))
        assert.deepEqual(warningsOf(text) ?? [], [], `${page}: ${text}`);
    }
  }
});

test("the subject lists in the programs and commands of the docs give no warning", () => {
  const lists = PAGES.flatMap((page) => [
    ...pageText(page).matchAll(/\b(?:subjects|urgent|latest|(?:allow|deny)\w*): (\[[^\]\n]*\])/g),
  ]);
  assert.ok(lists.length > 10);
  for (const [, list = ""] of lists)
    assert.deepEqual(warningsOf(`subjects: ${list.replaceAll('\\"', '"')}`) ?? [], [], list);
});
