/** The updater's scripts, which go into the Debian package and as a spare copy into `maintenance.sh`. */
import { readdirSync, readFileSync } from "node:fs";

const FOLDER = new URL("updater/", import.meta.url);

export const updaterFiles = () =>
  readdirSync(FOLDER)
    .filter((name) => name.endsWith(".sh"))
    .toSorted()
    .map((name) => ({ name, body: readFileSync(new URL(name, FOLDER)) }));

const SPARE =
  "# The rest is the spare copy of the updater, which `npm run docs` generates. Put your jobs above it.\n";

/**
 * Returns the owner's file with a current spare copy, for devices that get no other file. The copy is a
 * commented script that writes the updater to a folder, and prints the path of `main.sh`.
 * @param {string} script
 */
export function withSpareUpdater(script) {
  const lines = [
    "set -e",
    "umask 022",
    "folder=/run/frond-updater",
    "mkdir -p $folder 2>/dev/null && [ -w $folder ] || folder=$(mktemp -d)",
    ...updaterFiles().flatMap(({ name, body }) => [
      `cat >"$folder/${name}.$$" <<'END_OF_PART'`,
      ...String(body)
        .split("\n")
        .filter((line) => !/^\s*(#|$)/.test(line)),
      "END_OF_PART",
      `mv "$folder/${name}.$$" "$folder/${name}"`,
    ]),
    'echo "$folder/main.sh"',
  ];
  const [own = ""] = script.split(SPARE);
  return `${own.trimEnd()}\n\n${SPARE}${lines.map((line) => `#|${line}\n`).join("")}`;
}
