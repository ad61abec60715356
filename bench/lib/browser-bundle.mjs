/** Bundles `frond/browser` as an application would, with esbuild, and measures the result. */

import { basename } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

/** @param {string} root The folder of a built Frond. */
export async function browserBundle(root) {
  const { outputFiles, metafile } = await build({
    stdin: { contents: 'export { startLeaf } from "frond/browser";', resolveDir: root },
    entryNames: "page",
    outdir: "out",
    bundle: true,
    minify: true,
    splitting: true,
    format: "esm",
    metafile: true,
    write: false,
  });
  const files = new Map(outputFiles.map(({ path, text }) => [basename(path), text]));
  /** The gzipped bytes that a page loads at first, plus these parts that load on demand. @param {string[]} parts */
  const gzipped = (...parts) => {
    const isWanted = (/** @type {string} */ path) =>
      ["page", ...parts].some((part) => basename(path).startsWith(part));
    const paths = new Set(Object.keys(metafile.outputs).filter(isWanted));
    let bytes = 0;
    for (const path of paths) {
      bytes += gzipSync(files.get(basename(path)) ?? "", { level: 9 }).length;
      for (const one of metafile.outputs[path]?.imports ?? [])
        if (one.kind === "import-statement") paths.add(one.path);
    }
    return bytes;
  };
  return { files, gzipped };
}
