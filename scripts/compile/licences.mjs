/** Collects the licences of bundled packages. */
import { readdirSync, readFileSync } from "node:fs";

/** @param {string[]} paths the bundled files */
export function licences(paths) {
  const folders = paths.flatMap(
    (path) => path.match(/^.*node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? [],
  );
  // Most share the words of the MIT licence, which then stand once, under all their copyright notices.
  /** @type {Map<string, { notices: string[], terms: string }>} */
  const byTerms = new Map();
  for (const folder of [...new Set(folders)].toSorted()) {
    const { name, version } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
    const file = readdirSync(folder).find((entry) => /^licen[cs]e/i.test(entry));
    if (file === undefined) throw new Error(`${name} has no licence file`);
    const text = readFileSync(`${folder}/${file}`, "utf8").trim();
    const at = Math.max(0, text.indexOf("Permission is hereby granted"));
    const terms = text.slice(at);
    const words = terms.replace(/\s+/g, " ");
    const { notices = [] } = byTerms.get(words) ?? {};
    byTerms.set(words, {
      notices: [...notices, `${name} ${version}\n\n${text.slice(0, at)}`],
      terms,
    });
  }
  const texts = [...byTerms.values()].map(({ notices, terms }) => `${notices.join("")}${terms}\n`);
  return texts.join(`\n${"-".repeat(80)}\n\n`);
}
