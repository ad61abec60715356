/** Declares `frond fleet key` and `frond fleet sign`. */
import type { Command } from "commander";
import { countOf } from "../../flags.ts";
import { out, outLine } from "../../text/output.ts";

export function addSigningCommands(fleet: Command): void {
  fleet
    .command("key")
    .description("Create the key that signs configurations, and print it for config_keys")
    .argument("<file>", "The secret key's file; an existing one is only read")
    .addHelpText("after", "\nExample:\n  frond fleet key config.key")
    .action(async (file: string) =>
      outLine(
        (await import("../../../../office/setup/signing.ts")).ensureConfigKey(file).publicKey,
      ),
    );
  fleet
    .command("sign")
    .description("Print a signed configuration, as the payload of a frond.config request")
    .argument("<config>", "The new text of the device's file with config_keys")
    .argument("[files...]", "Files to add beside it; a .creds file is sent without its seed")
    .requiredOption("--key <file>", "The file from frond fleet key")
    .requiredOption("--serial <number>", "A number above the devices' current serial", countOf)
    .addHelpText("after", "\nExample:\n  frond fleet sign --key config.key --serial 7 device.conf")
    .action(async (config: string, files: string[], flags: { key: string; serial: number }) => {
      const { readChangeFile, readConfigKey, signChange } =
        await import("../../../../office/setup/signing.ts");
      out(signChange(readConfigKey(flags.key), flags.serial, readChangeFile(config), files));
    });
}
