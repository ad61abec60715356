/** Finds the settings that an archive would remove, as one from an office with Frond 0.6.0 does. */
import { printable } from "../../../core/index.ts";
import type { Manifest } from "../archive.ts";
import type { MachineConfig } from "./machine-config.ts";

/** The `frond.` keys, and the sync interval that a cluster has in their place. */
function settingsOf({ loaded }: MachineConfig): string[] {
  const keys = Object.keys(loaded?.options.serverMetadata ?? {}).map((key) => key.toLowerCase());
  return [
    ...keys.filter((key) => key.startsWith("frond.")),
    ...(loaded?.origin.places.node("jetstream", "syncInterval") ? ["sync_interval"] : []),
  ];
}

/** Returns a warning and no refusal, because the archive may bring a revocation. */
export function lostSettings(
  before: MachineConfig,
  after: MachineConfig,
  { kind }: Manifest,
): string[] {
  const kept = settingsOf(after);
  const lost = settingsOf(before).filter((name) => !kept.includes(name));
  if (lost.length === 0 || after.loaded === null) return [];
  const commands = kind === "device" ? "create and issue" : "create --update";
  return [
    printable(
      `This archive removes the settings ${lost.join(", ")}. An office with an older Frond, such as 0.6.0, omits them. To get them back, upgrade the office, repeat ${commands} there, and install the new archive`,
    ),
  ];
}
