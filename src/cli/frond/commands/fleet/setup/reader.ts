/** `frond fleet issue --reader`, and `install` for such an archive, which creates a context. */
import { resolve } from "node:path";
import type { Archive } from "../../../../../office/setup/archive.ts";
import { contextOf, issueReader, unpackReader } from "../../../../../office/setup/reader.ts";
import { ContextStore, emptySettings } from "../../../client/context-store.ts";
import { CliError } from "../../../errors.ts";
import { outLine } from "../../../text/output.ts";
import { printStep } from "./next-steps.ts";
import { officeOf } from "./office.ts";
import { printReplaced, replaceKeys } from "./replace-keys.ts";

export async function issueReaders(
  dir: string,
  names: readonly string[],
  replaces: boolean,
): Promise<void> {
  for (const name of names) {
    const { path, key } = await issueReader(
      officeOf(dir),
      dir,
      name,
      replaces ? replaceKeys : null,
    );
    if (replaces)
      printReplaced(dir, key === "replaced" ? [name] : [], key === "kept" ? [name] : []);
    outLine(`Wrote ${path}`);
  }
  outLine(
    "Only a Frond hub with frond.confine enforces all limits of a reader (see docs/fleet-setup.md#readers)",
  );
  printStep(
    "Next, install the archive as the user who reads, without sudo:",
    `frond fleet install ${names[0]}.tar`,
  );
}

/** It does not log in, so that a unit can run it while the hub is down. */
export function installReader(archive: Archive, dir: string | undefined, isForced: boolean): void {
  const [contexts, name] = [new ContextStore(), contextOf(archive.manifest)];
  const description = `A reader of the account ${archive.manifest.account}`;
  const saved = contexts.has(name) && !isForced ? contexts.load(name) : null;
  if (saved !== null && saved.description !== description)
    throw new CliError(`the context ${name} belongs to another login. To replace it, add --force`);
  const own = unpackReader(
    archive,
    dir === undefined ? resolve(contexts.path(name), "../../readers") : resolve(dir),
  );
  contexts.save(name, { ...(saved ?? emptySettings()), description, ...own });
  outLine(`Installed the context ${name}, with ${own.creds} and ${own.ca}`);
  outLine(`A program that uses these files must set its inbox prefix to ${own.inbox_prefix}`);
  printStep("Next, list the devices:", `frond --context ${name} fleet`);
}
