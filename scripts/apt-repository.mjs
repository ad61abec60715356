/** Turns the Debian packages into a signed apt repository. docs/fleets/updates.md describes the folder. */
import { existsSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { DEBIAN_ARCHITECTURES } from "./package/deb.mjs";
import { KEY_ADVICE, writeRepository } from "./package/repository.mjs";

const USAGE = `Usage: node scripts/apt-repository.mjs --key KEY --url URL [--out FOLDER] [PACKAGE.deb...]

  --key KEY     the name or fingerprint of your signing key in gpg
  --url URL     the address at which devices will reach the folder
  --out FOLDER  the repository (default: build/apt)
  PACKAGE.deb   the packages to add (default: those of "npm run package")

${KEY_ADVICE}`;

const root = fileURLToPath(new URL("..", import.meta.url));
const messageOf = (/** @type {unknown} */ error) =>
  error instanceof Error ? error.message : String(error);

/** @param {string} text */
function sourceUrl(text) {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !/^(https?|file):$/.test(url.protocol) || /[?#]/.test(url.href))
    throw new Error("--url must be the address of a folder, such as http://apt.example.com/apt");
  if (url.username !== "" || url.password !== "")
    throw new Error("--url is published, so put its login into /etc/apt/auth.conf.d on devices");
  return url.href;
}

function builtPackages() {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const files = Object.values(DEBIAN_ARCHITECTURES)
    .map((arch) => join(root, `build/frond_${version}_${arch}.deb`))
    .filter((file) => existsSync(file));
  if (files.length === 0)
    throw new Error(`build/ has no package of ${version}: run "npm run package" first`);
  return files;
}

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      key: { type: "string" },
      url: { type: "string" },
      out: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return null;
  if (!values.key) throw new Error("--key is missing");
  if (!values.url) throw new Error("--url is missing");
  if (values.out === "") throw new Error("--out is empty");
  return {
    key: values.key,
    url: sourceUrl(values.url),
    folder: resolve(values.out ?? join(root, "build/apt")),
    packages: positionals.length > 0 ? positionals.map((file) => resolve(file)) : builtPackages(),
  };
}

let options;
try {
  options = readArguments();
  if (options === null) console.log(USAGE);
  else {
    writeRepository(options);
    console.log(`Serve ${relative(".", options.folder) || "."} at ${options.url}`);
    console.log('Then follow "Update Frond" in docs/fleets/fleet-recipes.md.');
  }
} catch (error) {
  console.error(`error: ${messageOf(error)}${options === undefined ? `\n\n${USAGE}` : ""}`);
  process.exitCode = options === undefined ? 2 : 1;
}
