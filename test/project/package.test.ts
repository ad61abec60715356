/** What npm would publish: all that runs, nothing else. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT, textOf } from "./tree.ts";

interface Package {
  readonly version: string;
  readonly bin: Record<string, string>;
  readonly exports: Record<
    string,
    string | Record<"import" | "require", { readonly types: string; readonly default: string }>
  >;
  readonly dependencies: Record<string, string>;
  readonly peerDependencies?: Record<string, string>;
  readonly peerDependenciesMeta?: Record<string, { readonly optional: boolean }>;
  readonly scripts: Record<string, string>;
}

/** Leaves room for features, and catches a large dependency that is bundled by mistake. */
const MAX_UNPACKED_SIZE = 14_000_000;

const manifest = JSON.parse(textOf("package.json")) as Package;

interface Packed {
  readonly files: readonly { readonly path: string }[];
  readonly unpackedSize: number;
}

function pack(): Packed {
  const npm = spawnSync("npm", ["pack", "--dry-run", "--json", "--ignore-scripts"], {
    cwd: ROOT,
    encoding: "utf8",
  });
  equal(npm.status, 0, npm.stderr);
  const [packed] = JSON.parse(npm.stdout) as Packed[];
  ok(packed);
  return packed;
}

const packed = pack();
const files = packed.files.map(({ path }) => path);

test("the package holds what runs, its declarations and the manual", () => {
  const atRoot = files.filter((file) => !file.includes("/")).sort();
  deepEqual(atRoot, [
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "LICENSE",
    "NOTICE",
    "README.md",
    "SECURITY.md",
    "package.json",
  ]);
  const folders = new Set(files.filter((file) => file.includes("/")).map((file) => dirname(file)));
  const tops = [...folders].map((folder) => /^(dist\/)?[^/]+/.exec(folder)?.[0] ?? "");
  deepEqual([...new Set(tops)].toSorted(), [
    "api",
    "dist/bin",
    "dist/cjs",
    "dist/esm",
    "docs",
    "examples",
  ]);
  deepEqual(
    files.filter((file) => /\.map$|^dist.*\.test\.|node_modules|tsbuildinfo/.test(file)),
    [],
  );
  ok(packed.unpackedSize < MAX_UNPACKED_SIZE, `${packed.unpackedSize} bytes`);
});

test("every file that the README links to is in the package", () => {
  const links = [...textOf("README.md").matchAll(/(?:\]\(|src=")(?!\w+:)([^)#"]+)/g)];
  ok(links.length > 0);
  deepEqual(
    links.map(([, path = ""]) => path).filter((path) => !files.includes(path)),
    [],
  );
});

test("everything the package exports and runs is in it", () => {
  const named = Object.values(manifest.exports).flatMap((entry) =>
    typeof entry === "string"
      ? [entry]
      : Object.values(entry).flatMap((way) => [way.types, way.default]),
  );
  const missing = [...named, ...Object.values(manifest.bin)].filter(
    (path) => !files.includes(path.replace(/^\.\//, "")),
  );
  deepEqual(missing, []);
});

test("dependencies are ranges, so that they share a copy with the user's own", () => {
  deepEqual(
    Object.entries(manifest.dependencies).filter(([, range]) => !/^(\^|>=)/.test(range)),
    [],
  );
  // transport-node pins its own nats-core; a second dependency on it could be another copy.
  ok(!("@nats-io/nats-core" in manifest.dependencies));
  // `frond/browser` uses the copy that is there already.
  deepEqual(Object.keys(manifest.peerDependencies ?? {}), ["@nats-io/nats-core"]);
  equal(manifest.peerDependenciesMeta?.["@nats-io/nats-core"]?.optional, true);
});

test("nothing runs at install", () => {
  for (const name of Object.keys(manifest.dependencies)) {
    const file = join(ROOT, "node_modules", name, "package.json");
    ok(existsSync(file), `${name} is not installed`);
    const { scripts = {} } = JSON.parse(
      textOf(join("node_modules", name, "package.json")),
    ) as Partial<Package>;
    const hooks = ["preinstall", "install", "postinstall"].filter((hook) => hook in scripts);
    deepEqual(hooks, [], name);
  }
  ok(!Object.keys(manifest.scripts).some((name) => /^(pre|post)?install$/.test(name)));
});

test("the built library and the changelog have the version of the package", async () => {
  const entry = "frond";
  const builds = [await import(entry), createRequire(import.meta.url)(entry)];
  for (const { FROND_VERSION } of builds) deepEqual(FROND_VERSION, manifest.version);
  match(textOf("CHANGELOG.md"), RegExp(`^## ${manifest.version}( \\(.*\\))?$`, "m"));
});
