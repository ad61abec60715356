/**
 * A bundler plugin that delays `require` of seldom-used modules in CommonJS output until their first
 * use. This saves a starting server about 5 ms of CPU time and 1 to 2 MB of memory (medians of 41
 * alternating starts of `frond-server`, each on Node 20 and 26).
 */

/** Parts of Node that only some options need, and the client that only some verbs of `frond` need. */
const SELDOM_USED = [
  "node:child_process",
  "node:dns/promises",
  "node:http",
  "node:https",
  "node:tls",
  "node:v8",
  "node:worker_threads",
  "node:zlib",
  "@nats-io/transport-node",
];

/** The bundler's lines for our own imports. */
const REQUIRE = /^let (\w+) = require\("(.+?)"\);$/gm;
/** A bundled package's `require`. The package may only read members of a module that is delayed. */
const PACKAGE_REQUIRE = /(?<=^const \w+ = (?:__importDefault\()?)require\(["'](.+?)["']\)/gm;
/** A bundled package's default import, under the same condition. */
const PACKAGE_IMPORT = /^import (\w+) from ["'](.+?)["'];/gm;

/**
 * The plugin matches the bundler's output as text. It fails the build if it delays one of the
 * modules in no chunk, because a change of that output would otherwise turn it off unnoticed.
 * @param {readonly string[]} modules
 */
export function whenUsed(modules = SELDOM_USED) {
  const unmatched = new Set(modules);
  const delayed = (/** @type {string} */ id) => {
    unmatched.delete(id);
    return `new Proxy({}, { get: (_, name) => name === "__esModule" ? false : require("${id}")[name] })`;
  };
  return {
    name: "when-used",
    transform: {
      filter: { id: /node_modules/ },
      handler: (/** @type {string} */ code) =>
        code
          .replace(PACKAGE_REQUIRE, (call, id) => (modules.includes(id) ? delayed(id) : call))
          .replace(PACKAGE_IMPORT, (line, name, id) =>
            modules.includes(id) ? `const ${name} = ${delayed(id)};` : line,
          ),
    },
    renderChunk(/** @type {string} */ code) {
      let lazy = code;
      for (const [line, name, id = ""] of code.matchAll(REQUIRE)) {
        // A default or namespace import reassigns the variable, which needs the module at once.
        if (!modules.includes(id) || code.includes(`\n${name} = `)) continue;
        unmatched.delete(id);
        const getter = `get now() { return (${name}_loaded ??= require("${id}")); }`;
        lazy = lazy
          .replace(line, `let ${name}_loaded; const ${name} = { ${getter} };`)
          .replaceAll(new RegExp(`\\b${name}\\.(?=\\w)`, "g"), `${name}.now.`);
      }
      return lazy;
    },
    generateBundle() {
      if (unmatched.size === 0) return;
      throw new Error(
        `scripts/compile/when-used.mjs found no require() of ${[...unmatched].join(", ")}: adapt its pattern or its list`,
      );
    },
  };
}
