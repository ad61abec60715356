/** Lint rules for the documents: their links, scripts and file paths must exist. */
import { deepEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { filesBelow, ROOT, textOf } from "./tree.ts";

const DOCUMENTS = [
  ...["README", "ARCHITECTURE", "CONTRIBUTING", "CHANGELOG", "SECURITY"].map(
    (name) => `${name}.md`,
  ),
  ...filesBelow(["docs", "examples", "bench", "test"], [".md"]),
];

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

/** The anchors that GitHub makes of a document's headings. */
function anchorsOf(file: string): string[] {
  const prose = textOf(file).replaceAll(/^```[^]*?^```/gm, "");
  return [...prose.matchAll(/^#+ (.*)/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

test("every link to a section leads to a heading", () => {
  const broken = DOCUMENTS.flatMap((file) =>
    [...textOf(file).matchAll(/\]\(([\w./-]+\.md)?#([^)]+)\)/g)]
      .filter(
        ([, page, anchor = ""]) =>
          !anchorsOf(page ? join(dirname(file), page) : file).includes(anchor),
      )
      .map(([link]) => `${file}: ${link}`),
  );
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

test("pages and sections that messages, comments and scripts name exist", () => {
  const sources = filesBelow(
    ["src", "scripts", "examples", "bench", "test"],
    [".ts", ".tsx", ".mjs", ".py", ".sh", ".service", ".conf"],
  );
  const broken = [...sources, "Dockerfile", ".ci/run"].flatMap((file) =>
    [...textOf(file).matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)]
      .filter(
        ([, page = "", anchor]) =>
          !existsSync(join(ROOT, page)) ||
          (anchor !== undefined && !anchorsOf(page).includes(anchor)),
      )
      .map(([path]) => `${file}: ${path}`),
  );
  deepEqual(broken, []);
});
