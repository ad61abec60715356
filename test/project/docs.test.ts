/** What the documents promise about the code, and about each other. */
import { deepEqual, ok } from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { WIRE_ERRORS } from "../../src/core/index.ts";
import { codeBlocks, filesBelow, ROOT, textOf } from "./tree.ts";

const DOCUMENTS = [
  ...["README", "ARCHITECTURE", "CONTRIBUTING", "CHANGELOG", "SECURITY"].map(
    (name) => `${name}.md`,
  ),
  ...filesBelow(["docs"], [".md"]),
];

test("the README's first two commands are the demo and the tests, one line each", () => {
  const blocks = codeBlocks(textOf("README.md"), "sh");
  deepEqual(blocks.slice(0, 2), ["npm ci && npm run demo\n", "npm ci && npm test\n"]);
});

test("docs/errors.md has every error of the wire with its text and how the link ends", () => {
  const inCode = Object.entries(WIRE_ERRORS).map(([key, { text, closes }]) => [
    key,
    text,
    closes ?? "-",
  ]);
  const rows = textOf("docs/errors.md").matchAll(
    /^\| `([a-z]\w+)` +\| `([^`]+)` +\| ([^|]+?) +\|/gm,
  );
  deepEqual(
    [...rows].map(([, ...cells]) => cells),
    inCode,
  );
});

test("docs/errors.md has every code of a StartError, and no others", () => {
  const inCode = [...textOf("src/server/start-error.ts").matchAll(/^\s*\| "([A-Z_]+)"/gm)].map(
    (m) => m[1] ?? "",
  );
  const inDocument = [...textOf("docs/errors.md").matchAll(/^\| `([A-Z_]+)` +\|/gm)].map(
    (m) => m[1] ?? "",
  );
  ok(inCode.length > 5);
  deepEqual(inDocument.sort(), inCode.sort());
});

test("every link between the documents leads somewhere", () => {
  const broken = DOCUMENTS.flatMap((file) => {
    const targets = [...textOf(file).matchAll(/\]\(([^)#\s]+)(?:#[^)]*)?\)/g)].map(
      (m) => m[1] ?? "",
    );
    return targets
      .filter((target) => !/^[a-z]+:/.test(target))
      .filter((target) => !existsSync(join(ROOT, dirname(file), target)))
      .map((target) => `${file}: ${target}`);
  });
  deepEqual(broken, []);
});

test("npm scripts and files that the documents name exist", () => {
  const { scripts } = JSON.parse(textOf("package.json")) as { scripts: Record<string, string> };
  const missing = DOCUMENTS.flatMap((file) => {
    const text = textOf(file);
    const runs = [...text.matchAll(/npm run ([a-z:-]+)/g)].map((m) => m[1] ?? "");
    const paths = [
      ...text.matchAll(/`((?:src|scripts|examples|test|bench|docs)\/[\w./-]+\.\w+)`/g),
    ];
    return [
      ...runs.filter((name) => !(name in scripts)).map((name) => `${file}: npm run ${name}`),
      ...paths.filter((m) => !existsSync(join(ROOT, m[1] ?? ""))).map((m) => `${file}: ${m[1]}`),
    ];
  });
  deepEqual(missing, []);
});
