/**
 * Stores usage in one file per day. The newest file has the whole state, so a start reads only
 * that.
 */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import type { ServiceLog } from "../store/account-store.ts";
import type { UsageState } from "./usage.ts";
import { makeFoldersDurably } from "../../platform/files/durable-folders.ts";
import { writeAtomically } from "../../platform/files/atomic-write.ts";

const DAY = /^\d{4}-\d\d-\d\d\.json$/;

export async function readUsage(dir: string, log: ServiceLog): Promise<UsageState | null> {
  const names = await readdir(dir).catch(() => []);
  const days = names.filter((name) => DAY.test(name)).sort();
  for (const name of days.toReversed()) {
    try {
      return stateOf(await readFile(join(dir, name), "utf8"));
    } catch {
      log("warn", `The usage file ${name} is damaged; going on from the day before`);
    }
  }
  return null;
}

/** Throws if the text is not a usage file. */
function stateOf(text: string): UsageState {
  const state = JSON.parse(text) as UsageState;
  const { day, today, month, servers, told } = state;
  if (!DAY.test(`${day}.json`)) throw new Error("no day");
  for (const part of [today, month, servers, told]) Object.keys(part);
  return state;
}

export async function writeUsage(dir: string, state: UsageState): Promise<void> {
  const path = join(dir, `${state.day}.json`);
  makeFoldersDurably(dir, { keepsOwner: false });
  await writeAtomically(path, JSON.stringify(state));
}
