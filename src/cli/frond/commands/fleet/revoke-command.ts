/** Declares `frond fleet revoke`, which loads its code when it runs. */
import type { Command } from "commander";
import { readGlobals } from "../../globals.ts";
import { NAMES_FLAG, readNames } from "../../text/names.ts";

export function addRevokeCommand(fleet: Command): void {
  const revoke = fleet
    .command("revoke")
    .description("Lock devices or readers out of a fleet")
    .argument("<dir>", "The folder from frond fleet create")
    .argument("[names...]", "Devices, readers or public keys, but no patterns")
    .option(...NAMES_FLAG)
    .addHelpText(
      "after",
      `
Without names, this sends the key store's revocations again.
The exit code 0 means that the hub enforces the revocations and has stored them. With nats-server, or a
hub that saves no revocations or does not answer, the command prints the remaining step and exits with 1.

Example:
  frond fleet revoke acme pump-1`,
    );
  revoke.action(async (dir: string, names: string[], flags: { names?: string }) => {
    const isRepeat = names.length === 0 && flags.names === undefined;
    const given = isRepeat ? [] : await readNames(names, flags.names);
    return (await import("./setup/revoke.ts")).revoke(readGlobals(revoke), dir, given);
  });
}
