/** `frond fleet issue --reader`, and `install` for such an archive, which creates a context. */
import { resolve } from "node:path";
import { isFrond } from "../../../../../office/manager/api.ts";
import type { Archive } from "../../../../../office/setup/archive.ts";
import { FleetFolder } from "../../../../../office/setup/folder.ts";
import { isCluster } from "../../../../../office/setup/plan.ts";
import { contextOf, issueReader, unpackReader } from "../../../../../office/setup/reader.ts";
import { withLink } from "../../../client/connect.ts";
import { ContextStore, emptySettings } from "../../../client/context-store.ts";
import { CliError } from "../../../errors.ts";
import type { Globals } from "../../../globals.ts";
import { outLine, warn } from "../../../text/output.ts";
import type { IssueFlags } from "./issue.ts";
import { accountOf } from "./key-store.ts";
import { printStep } from "./next-steps.ts";
import { hubTarget, officeOf } from "./office.ts";
import { printReplaced, replaceKeys } from "./replace-keys.ts";

const CAN_FORGE = "nats-server lets a reader forge readings and commands";

export async function issueReaders(
  globals: Globals,
  dir: string,
  names: readonly string[],
  { force = false, replace: replaces = false }: IssueFlags,
): Promise<void> {
  const folder = FleetFolder.open(dir);
  const account = accountOf(folder);
  // A reader that keeps its key gains nothing, and needs a new archive after the hub has moved.
  if (!force && (replaces || !names.every((name) => account.hasUser(name))))
    await checkHubLimitsReaders(globals, folder);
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
  printStep(
    "Next, install the archive as the user who reads, without sudo:",
    `frond fleet install ${names[0]}.tar`,
  );
}

/**
 * nats-server checks neither reply nor deliver subjects. An account for readers would not help, because
 * the deliver subject of a consumer that is created through an import lies in the fleet's account.
 */
async function checkHubLimitsReaders(globals: Globals, folder: FleetFolder): Promise<void> {
  const isLimited = isCluster(folder.record)
    ? false
    : await withLink(hubTarget(globals, folder), ({ nc }) => Promise.resolve(isFrond(nc))).catch(
        // `install` runs a single hub with Frond, so a hub that is down is no reason to refuse.
        () => warn(`cannot check that the hub runs Frond. ${CAN_FORGE}`),
      );
  if (isLimited === false)
    throw new CliError(
      `this hub cannot limit a login to reading: ${CAN_FORGE}. If you trust the reader, add --force`,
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
