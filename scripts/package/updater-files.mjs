/** The updater's scripts, which go into the Debian package and into a repository's `setup` folder. */
import { readdirSync, readFileSync } from "node:fs";

const FOLDER = new URL("updater/", import.meta.url);

export const updaterFiles = () =>
  readdirSync(FOLDER)
    .filter((name) => name.endsWith(".sh"))
    .toSorted()
    .map((name) => ({ name, body: readFileSync(new URL(name, FOLDER)) }));
