/** Writes the record of a release for `scripts/generate/record-release.mjs`. It changes nothing until it has collected all of it. */
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { directory } from "../../../src/testing/servers/directory.ts";
import { listFile, recorded, RECORDS } from "./releases.ts";
import { writeSampleStores } from "./sample-stores.ts";
import { LISTS, SLOW_LISTS } from "./surface/lists.ts";

interface Entry {
  readonly commit: string;
  readonly date: string;
}

/** The names of this build by their list. Throws if one that was released is missing. */
async function presentNames(): Promise<Map<string, Set<string>>> {
  const lists = new Map<string, Set<string>>();
  for (const [list, namesOf] of Object.entries({ ...LISTS, ...SLOW_LISTS })) {
    const cleanups: (() => unknown)[] = [];
    try {
      const names = new Set(await namesOf({ after: (one) => cleanups.push(one as () => unknown) }));
      const missing = recorded(list).filter((name) => !names.has(name));
      if (missing.length > 0) throw new Error(`this build lacks ${list}: ${missing.join(", ")}`);
      lists.set(list, names);
    } finally {
      for (const cleanup of cleanups) await cleanup();
    }
  }
  return lists;
}

function addEntry(release: string, entry: Entry): void {
  const file = join(RECORDS, "releases.json");
  const entries: Record<string, Entry> = JSON.parse(readFileSync(file, "utf8"));
  const rows = Object.entries({ ...entries, [release]: entry }).map(
    ([name, { commit, date }]) => `  "${name}": { "commit": "${commit}", "date": "${date}" }`,
  );
  writeFileSync(file, `{\n${rows.join(",\n")}\n}\n`);
}

export async function record(release: string, entry: Entry): Promise<void> {
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(release)) throw new Error("that is not a version");
  const folder = join(RECORDS, release);
  if (existsSync(folder)) throw new Error(`${folder} exists, and a record is never replaced`);
  const lists = await presentNames();
  const draft = directory();
  await writeSampleStores(draft);
  cpSync(draft, folder, { recursive: true });
  for (const [list, names] of lists) {
    console.log(`${list}: ${names.size} names, ${names.size - recorded(list).length} new`);
    writeFileSync(listFile(list), `${[...names].toSorted().join("\n")}\n`);
  }
  addEntry(release, entry);
}
