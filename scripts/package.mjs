/**
 * Builds the self-contained executables and the Debian packages into `build/`.
 *
 *     npm run package [-- x64|arm64]
 */
import { copyFileSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { DEBIAN_ARCHITECTURES, writeDeb } from "./package/deb.mjs";
import { buildExecutables } from "./package/executables.mjs";

const build = fileURLToPath(new URL("../build", import.meta.url));
const known = Object.keys(DEBIAN_ARCHITECTURES);
const wanted = process.argv.length > 2 ? process.argv.slice(2) : known;
const unknown = wanted.find((arch) => !known.includes(arch));
if (unknown !== undefined) {
  console.error(`unknown architecture "${unknown}": use ${known.join(" or ")}`);
  process.exit(2);
}

for (const arch of wanted) {
  const folder = join(build, `linux-${arch}`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const { files, licences } = await buildExecutables(arch, folder);
  writeFileSync(join(folder, "LICENSES.txt"), licences);
  copyFileSync(new URL("../NOTICE", import.meta.url), join(folder, "NOTICE"));
  for (const file of [...files, await writeDeb(arch, folder, build)]) {
    console.log(`${relative(".", file)} (${Math.round(statSync(file).size / 1e6)} MB)`);
  }
}
