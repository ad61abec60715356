/** The scripts that choose the packaged Node and write the apt repository, with tiny packages. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { directory } from "../../src/testing/servers/directory.ts";
import { filesIn, ROOT } from "../upgrade/release/releases.ts";
import { Owner } from "./signing.ts";

const missing = ["gpg", "apt-ftparchive", "zstd"].find(
  (name) => spawnSync(name, ["--version"]).error,
);

/** Installs a "Node" that contains its version. */
const NPM = `#!/bin/sh
for word; do [ "$last" = --prefix ] && prefix=$word; last=$word; done
mkdir -p "$prefix/node_modules/\${last%@*}/bin" && cd "$prefix/node_modules/\${last%@*}"
printf '{"version":"%s"}' "\${last#*@}" >package.json
echo "\${last#*@}" >>bin/node
`;

test(
  "a used clone installs Node again when its pinned version changes",
  { skip: process.platform === "win32" },
  () => {
    const cwd = directory();
    mkdirSync(join(cwd, "scripts"));
    writeFileSync(join(cwd, "npm"), NPM, { mode: 0o755 });
    const env = { PATH: `${cwd}:${process.env["PATH"]}` };
    const script = readFileSync(join(ROOT, "scripts/pinned-node.mjs"), "utf8");
    const ask = 'import("./scripts/a.mjs").then((m) => console.log(m.pinnedNode("linux-arm64")))';
    let binary = "";
    for (const version of ["26.0.0", "26.0.0", "26.0.1"]) {
      writeFileSync(
        join(cwd, "scripts/a.mjs"),
        script.replace(/(?<=NODE_VERSION = ")[^"]+/, version),
      );
      binary = String(execFileSync(process.execPath, ["-e", ask], { cwd, env })).trim();
    }
    equal(readFileSync(binary, "utf8"), "26.0.0\n26.0.1\n");
  },
);

function tinyPackage(version: string, arch: string, text = "test", data = Buffer.alloc(0)): string {
  const cwd = directory();
  mkdirSync(join(cwd, "root/DEBIAN"), { recursive: true });
  writeFileSync(
    join(cwd, "root/DEBIAN/control"),
    `Package: frond\nVersion: ${version}\nArchitecture: ${arch}\nMaintainer: test\nDescription: ${text}\n`,
  );
  writeFileSync(join(cwd, "root/data"), data);
  execFileSync("dpkg-deb", [data.length > 0 ? "-Znone" : "-Zgzip", "--build", "root", "any.deb"], {
    cwd,
  });
  return join(cwd, "any.deb");
}

test(
  "the apt repository",
  { skip: missing !== undefined && `${missing} is missing` },
  async (t) => {
    const [owner, folder] = [new Owner(), join(directory(), "my apt")];
    t.after(() => owner.close());
    const publish = (words: string) =>
      owner.run(
        `node scripts/apt-repository.mjs --url http://localhost/apt --out '${folder}' ${words}`,
      );
    const read = (path: string) => readFileSync(join(folder, path), "latin1");
    const versions = (arch: string) =>
      read(`dists/stable/main/binary-${arch}/Packages`)
        .match(/(?<=^Version: ).*/gm)
        ?.toSorted();
    const first = tinyPackage("1", "amd64");

    await t.test("the advice for a missing key makes one", async () => {
      await rejects(publish(first), { code: 2, stderr: /gpg --quick-generate-key/ });
      const advice = await publish(`--key Acme ${first} || true`);
      await owner.run(String(/gpg --quick.*/.exec(advice)));
      await publish(`--key Acme ${first} ${tinyPackage("1", "arm64")}`);
      await owner.run(`cd '${folder}'; gpgv --keyring ./setup/frond.gpg dists/stable/InRelease`);
    });

    await t.test("each architecture lists its own packages, with the earlier ones", async () => {
      await publish(`--key Acme ${tinyPackage("2", "arm64")}`);
      deepEqual([versions("amd64"), versions("arm64")], [["1"], ["1", "2"]]);
    });

    await t.test("the index names the copy in the pool, however short the given path", async () => {
      await publish(`--key Acme ${tinyPackage(`0.${"1".repeat(100)}`, "amd64")}`);
      const names = read("dists/stable/main/binary-amd64/Packages").match(/(?<=^Filename: ).*/gm);
      deepEqual(
        names?.map((name) => filesIn(folder).includes(name)),
        [true, true],
      );
    });

    await t.test("another repository is not replaced", async () => {
      const other = directory();
      mkdirSync(join(other, "dists/stable"), { recursive: true });
      writeFileSync(join(other, "dists/stable/Release"), "Origin: Acme\n");
      await rejects(publish(`--key Acme --out ${other} ${first}`), {
        stderr: /another repository/,
      });
      deepEqual(filesIn(other), ["dists/stable/Release"]);
    });

    await t.test("a failure leaves the folder unchanged", async () => {
      const contents = () => filesIn(folder).map((path) => read(path));
      const [before, cut, next] = [
        contents(),
        tinyPackage("3", "amd64"),
        tinyPackage("3", "amd64"),
      ];
      await owner.run(
        `truncate --size=-30 ${cut}; gpg --quick-generate-key 'No packages' ed25519 cert never`,
      );
      for (const [words, stderr] of [
        [`--key Acme ${cut}`, /dpkg-deb failed/],
        [`--key Acme ${tinyPackage("3", "i386")}`, /not a package for amd64 or arm64/],
        [`--key Acme --url localhost:80/apt ${next}`, /--url must be/],
        [`--key packages ${next}`, /several keys match/],
        [`--key 'No packages' ${next}`, /gpg failed/],
      ] as const)
        await rejects(publish(words), { stderr });
      deepEqual(contents(), before);
    });

    await t.test("whatever would keep an update from the devices gets a warning", async () => {
      await owner.run("gpg --quick-generate-key Other ed25519 sign 1y");
      const out = await publish(`--key Other ${tinyPackage("1", "amd64", "rebuilt")}`);
      match(out, /key expires on.*had another key.*replaces another build/s);
    });
  },
);

test(
  "the newest package gets patches from the five before it",
  { skip: missing !== undefined && `${missing} is missing` },
  async (t) => {
    const [owner, folder, data] = [new Owner(), directory(), randomBytes(100_000)];
    t.after(() => owner.close());
    await owner.run("gpg --quick-generate-key Acme ed25519 sign never");
    const publish = (versions: string[], content = data, prefix = "") => {
      const files = versions.map((version) => tinyPackage(version, "amd64", "test", content));
      return owner.run(
        `${prefix} node scripts/apt-repository.mjs --key Acme --url http://localhost/apt --out ${folder} ${files.join(" ")}`,
      );
    };
    const patches = () =>
      filesIn(join(folder, "patches")).map((name) => name.replaceAll(/frond_|_amd64.zst/g, ""));
    await publish(["1", "2"]);
    deepEqual(patches(), ["1_to_2"]);
    // The updaters of earlier releases read this field, so version 1 must keep its form.
    const index = readFileSync(join(folder, "dists/stable/main/binary-amd64/Packages"), "utf8");
    const base = /^Filename: (.*_1_amd64.deb)$/m.exec(index)?.[1] ?? "";
    const patch = "patches/frond_1_to_2_amd64.zst";
    const bytesOf = (path: string) => readFileSync(join(folder, path));
    const sumOf = (path: string) => createHash("sha256").update(bytesOf(path)).digest("hex");
    deepEqual(index.match(/^Frond-Patches:.*(\n .*)*/gm)?.toSorted(), [
      "Frond-Patches: 1",
      `Frond-Patches: 1\n ${sumOf(base)} ${sumOf(patch)} ${bytesOf(patch).length} ${patch}`,
    ]);
    writeFileSync(join(folder, "patches/notes"), "");
    await publish(["7", "8", "9", "10", "10~rc1"]);
    deepEqual(patches().toSorted(), [
      "10~rc1_to_10",
      "2_to_10",
      "7_to_10",
      "8_to_10",
      "9_to_10",
      "notes",
    ]);
    await publish(["11"], randomBytes(100_000));
    deepEqual(patches(), ["notes"]);
    const bin = directory();
    writeFileSync(join(bin, "zstd"), "#!/bin/sh\nexit 1\n", { mode: 0o755 });
    match(
      await publish(["12"], data, `PATH=${bin}:$PATH`),
      /Signed with.*warning: .*zstd made no patch/s,
    );
    deepEqual(patches(), ["notes"]);
  },
);
