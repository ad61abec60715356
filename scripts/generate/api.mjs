/**
 * Writes api/: the declarations that the package ships, each with all that it refers to. They are in the repository so that
 * a change of what users may rely on is seen in review. With --check it only says whether they are current.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { rollup } from "rollup";
import { dts } from "rollup-plugin-dts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const LIBRARY = `${root}dist/src/server/index.d.ts`;
const BROWSER = `${root}dist/src/browser/index.d.ts`;
const ENTRIES = {
  frond: LIBRARY,
  browser: BROWSER,
  config: `${root}dist/src/entries/config.d.ts`,
  core: `${root}dist/src/entries/core.d.ts`,
  fleet: `${root}dist/src/office/manager/index.d.ts`,
  service: `${root}dist/src/service/index.d.ts`,
  testing: `${root}dist/src/testing/public.d.ts`,
};
const INTERNAL = /^ *\/\*\* @internal[^]*?\*\/\n.*;\n/gm;
/** `Disposable` is not in every project's `lib`. */
const BANNER = '/// <reference lib="esnext.disposable" />';

/** What a file says of itself, before its first member. */
const HEADER = /^\/\*\*[^]*?\*\/\n(?=import|export (type )?[{*]|\/\*\*)/;

/** Members marked `@internal` are for Frond's own layers. @type {import("rollup").Plugin} */
const withoutInternals = {
  name: "without-internals",
  transform(code) {
    const kept = code
      .replace(HEADER, "")
      .replace(INTERNAL, (member) =>
        / constructor\(/.test(member) ? "    private constructor();\n" : "",
      );
    return { code: kept, map: null };
  },
};

// `npm ci` runs no compiler, so the declarations of these projects may be missing.
const PROJECTS = ["src/cli", "src/entries", "src/testing", "src/browser"];
execFileSync(process.execPath, ["scripts/build.mjs", "--no-package", ...PROJECTS], {
  cwd: root,
  stdio: "inherit",
});

/** @param {string} entry */
async function declarations(entry) {
  const bundle = await rollup({
    input: entry,
    plugins: [withoutInternals, dts()],
    external: (id) => /^(node:|@nats-io\/)/.test(id) || (id === LIBRARY && entry !== LIBRARY),
  });
  const { output } = await bundle.generate({
    paths: { [LIBRARY]: "./frond.js" },
    banner: entry === LIBRARY || entry === BROWSER ? BANNER : "",
  });
  await bundle.close();
  return withTypesApart(
    output[0].code,
    Object.keys(await import(entry.replace(/\.d\.ts$/, ".js"))),
  );
}

/** Classes that exist at run time only behind an interface are exported as types. */
function withTypesApart(/** @type {string} */ code, /** @type {string[]} */ values) {
  const lists = [...code.matchAll(/^export (?:type )?\{ (.*) \};\n?/gm)];
  const names = lists.flatMap(([, list = ""]) => list.split(", ")).toSorted();
  const types = names.filter((name) => !values.includes(name));
  const rest = lists.reduce((text, [list]) => text.replace(list, ""), code);
  const typeList = types.length === 0 ? "" : `export type {\n  ${types.join(",\n  ")},\n};\n`;
  return `${rest}export { ${values.join(", ")} };\n${typeList}`;
}

const isCheck = process.argv.includes("--check");
for (const [name, entry] of Object.entries(ENTRIES)) {
  const text = await declarations(entry);
  const path = `${root}/api/${name}.d.ts`;
  if (!isCheck) {
    writeFileSync(path, text);
  } else if (!existsSync(path) || readFileSync(path, "utf8") !== text) {
    console.error(`api/${name}.d.ts is old: see what changed for users, then npm run docs`);
    process.exitCode = 1;
  }
}
