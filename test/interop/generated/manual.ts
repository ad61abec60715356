/** Reads the blocks of the manual and the example files that tests follow. */
import { ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { repoUrl } from "../../support/root.ts";

export const projectFile = (path: string): string => readFileSync(repoUrl(path), "utf8");

/** The page's first code block that has these words. */
export function blockOf(page: string, words: string): string {
  const blocks = [...projectFile(`docs/${page}.md`).matchAll(/^```.*\n([^]*?)^```/gm)];
  const text = blocks.find(([all]) => all.includes(words))?.[1];
  ok(text, `${page} has no block with "${words}"`);
  return text;
}
