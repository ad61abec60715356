/** The imports and the TypeScript projects of the layers match the tables of ARCHITECTURE.md. */
import { deepEqual, ok } from "node:assert/strict";
import { basename, dirname, join, relative } from "node:path";
import { test } from "node:test";
import { filesBelow, textOf } from "./tree.ts";

interface Project {
  readonly compilerOptions: { readonly lib: readonly string[]; readonly types: readonly string[] };
  readonly references: readonly { readonly path: string }[];
}

interface Layer {
  readonly name: string;
  readonly imports: readonly string[];
  /** Declarations of a platform it may see. */
  readonly platform: readonly string[];
}

/** The rows of the table of layers: name, what it may import, platform. */
function documentedLayers(): Layer[] {
  const rows = textOf("ARCHITECTURE.md").matchAll(/^\| `([a-z/-]+)` +\|([^|\n]*)\|([^|\n]*)\|/gm);
  const words = (cell: string | undefined): string[] =>
    [...(cell ?? "").matchAll(/`([^`]+)`/g)].map((match) => match[1] ?? "").sort();
  return [...rows].map((row) => ({
    name: row[1] ?? "",
    imports: words(row[2]),
    platform: words(row[3]),
  }));
}

function projectOf(name: string): Project {
  return JSON.parse(textOf(`src/${name}/tsconfig.json`)) as Project;
}

const projects = filesBelow(["src"], ["tsconfig.json"]).map((file) =>
  file.slice("src/".length, -"/tsconfig.json".length),
);

test("every layer stands in the table of ARCHITECTURE.md", () => {
  deepEqual(
    documentedLayers()
      .map(({ name }) => name)
      .sort(),
    projects.sort(),
  );
});

for (const layer of documentedLayers()) {
  test(`${layer.name} may import what ARCHITECTURE.md says, and sees no other platform`, () => {
    const { references, compilerOptions } = projectOf(layer.name);
    const imports = references.map(({ path }) => relative("src", join("src", layer.name, path)));
    deepEqual(imports.sort(), layer.imports);
    deepEqual([...compilerOptions.lib, ...compilerOptions.types].sort(), layer.platform);
  });
}

/** The innermost layer that contains a file. */
function layerOf(file: string): string | undefined {
  return projects.toSorted().findLast((name) => file.startsWith(`src/${name}/`));
}

// The compiler cannot check this, because project references are transitive.
test("each file imports only its own layer and those in its layer's row", () => {
  const layers = documentedLayers();
  const unlisted = filesBelow(["src"], [".ts", ".tsx"]).flatMap((file) => {
    const layer = layers.find(({ name }) => name === layerOf(file));
    ok(layer, `${file} is in no layer`);
    return importsOf(file)
      .filter((target) => ![layer.name, ...layer.imports].includes(layerOf(target) ?? ""))
      .map((target) => `${file} imports ${target}`);
  });
  deepEqual(unlisted, []);
});

test("dependencies point down only", () => {
  const below = new Map<string, readonly string[]>();
  for (const layer of documentedLayers()) {
    for (const name of layer.imports)
      ok(below.has(name), `${layer.name} imports ${name}, listed later`);
    below.set(layer.name, layer.imports);
  }
});

/** The folders that a section of ARCHITECTURE.md lists, the lowest first. */
function foldersIn(heading: string): string[] {
  const section =
    textOf("ARCHITECTURE.md")
      .split("\n### ")
      .find((text) => text.startsWith(heading)) ?? "";
  return [...section.matchAll(/^\| `(\w+)` +\|[^|\n]*\|$/gm)]
    .map((row) => row[1] ?? "")
    .toReversed();
}

const JETSTREAM = filesBelow(["src/jetstream"], [".ts"]);
const CORE = filesBelow(["src/core"], [".ts"]);

/** What a file imports or re-exports, including types and `import()`. */
function importsOf(file: string): string[] {
  return [...textOf(file).matchAll(/(?: from |\bimport[ (]\s*)"(\.[^"]+)"/g)].map((match) =>
    join(dirname(file), match[1] ?? ""),
  );
}

for (const [heading, files] of Object.entries({ Core: CORE, JetStream: JETSTREAM })) {
  test(`${heading}: folders import only those below them`, () => {
    const folders = foldersIn(heading);
    const level = (file: string): number => {
      const [, , folder = "", ...rest] = file.split("/");
      return rest.length === 0 ? folders.length : folders.indexOf(folder);
    };
    deepEqual(
      files.filter((file) => level(file) < 0),
      [],
      "every folder is in the table",
    );
    const upwards = files.flatMap((file) =>
      importsOf(file)
        .filter((target) => files.includes(target) && level(target) > level(file))
        .map((target) => `${file} imports ${target}`),
    );
    deepEqual(upwards, []);
  });
}

test("a spool's senders use what it knows of the hub, and not the reverse", () => {
  const imports = (folder: string, of: string): string[] =>
    filesBelow([`src/spool/${folder}`], [".ts"]).flatMap((file) =>
      importsOf(file)
        .filter((target) => target.startsWith(`src/spool/${of}`))
        .map((target) => `${file} imports ${target}`),
    );
  ok(imports("sending", "hub/").length > 0);
  deepEqual(imports("hub", "sending/"), []);
  deepEqual(imports("sending", "hub/auto/"), []);
  deepEqual(imports("hub/auto", "hub/hub.ts"), []);
});

test("features use the core only through its index, and publish and set timers only through their port", () => {
  // A feature has a slot in a folder of `server` or `runtime`, and usually a layer of the same name.
  const all = filesBelow(["src"], [".ts"]);
  const features = all
    .filter((file) => textOf(file).includes("extends FeatureSlot"))
    .map((file) => basename(dirname(file)));
  ok(features.length > 0);
  const files = all.filter((file) =>
    new RegExp(`^src/(server/|runtime/)?(${features.join("|")})/`).test(file),
  );
  const isDeep = (target: string): boolean =>
    target.startsWith("src/core/") && target !== "src/core/index.ts";
  deepEqual(
    files.filter((file) => importsOf(file).some(isDeep)),
    [],
  );
  const bypass =
    /\bannouncer\b|\brouter\.queue\b|engine\.publish\(|deferredInput\.hold|\bscheduler\.timers\b|\btimers\.create\(/;
  deepEqual(
    files.filter((file) => bypass.test(textOf(file))),
    [],
  );
});

/** The files that are in an import cycle among `files`, or import one that is. */
function inCycles(files: readonly string[]): string[] {
  const left = new Set(files);
  // A file that imports none of the remaining files is in no cycle.
  for (let before = -1; before !== left.size;) {
    before = left.size;
    for (const file of left) if (!importsOf(file).some((to) => left.has(to))) left.delete(file);
  }
  return [...left];
}

test("files of the core import each other in a circle inside model/ only", () => {
  deepEqual(inCycles(CORE.filter((file) => !file.startsWith("src/core/model/"))), []);
});

test("files of JetStream form an import cycle only through the consumer class", () => {
  deepEqual(inCycles(JETSTREAM.filter((file) => !file.endsWith("/consumer/consumer.ts"))), []);
});

test("files of config form no import cycle, type imports included", () => {
  deepEqual(inCycles(filesBelow(["src/config"], [".ts"])), []);
});

test("no file is in an import cycle with server.ts, type imports included", () => {
  const root = "src/server/server.ts";
  const files = filesBelow(["src/server"], [".ts"]);
  const reached = new Set([root]);
  for (const file of reached)
    for (const target of importsOf(file)) if (files.includes(target)) reached.add(target);
  deepEqual(
    [...reached].filter((file) => importsOf(file).includes(root)),
    [],
  );
});

test("every project is built by the root project", () => {
  const root = JSON.parse(textOf("tsconfig.json")) as Pick<Project, "references">;
  const all = filesBelow(["src", "test"], ["tsconfig.json"]);
  deepEqual(root.references.map(({ path }) => `${path}/tsconfig.json`).sort(), all.sort());
});
