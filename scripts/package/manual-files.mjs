/** Chooses the files of the manual for the Debian package. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { posix } from "node:path";

const urlOf = (/** @type {string} */ path) => new URL(`../../${path}`, import.meta.url);
const SHIPPED = /^((docs|examples|api)\/|[A-Z]+\.md$)/;

/**
 * The pages in `docs/`, and the pictures, examples and other pages that they link to. Whole folders
 * are not taken, because an example that was tried in the clone may have left keys there.
 * @returns {string[]} paths in the clone
 */
export function manualFiles() {
  const files = new Set(
    readdirSync(urlOf("docs"), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".md"))
      .map((name) => `docs/${name.replaceAll("\\", "/")}`),
  );
  for (const name of ["grafana-dashboard.json", "prometheus.yml"])
    files.add(`examples/monitoring/${name}`);
  for (const page of files) {
    if (!page.endsWith(".md")) continue;
    for (const [, link = ""] of readFileSync(urlOf(page), "utf8").matchAll(
      /\]\(([\w@./-]+)[#)]/g,
    )) {
      const target = posix.join(posix.dirname(page), link);
      const stats = SHIPPED.test(target) && statSync(urlOf(target), { throwIfNoEntry: false });
      if (!stats) continue;
      if (stats.isFile()) files.add(target);
      else if (readdirSync(urlOf(target)).includes("README.md"))
        files.add(posix.join(target, "README.md"));
    }
  }
  return [...files].toSorted();
}
