/** A server must not start on a directory that holds the messages of a server with another name. */
import { quoteText } from "../../core/index.ts";
import { isSameName, readSnapshot, type SpoolHost, type SpoolOwner } from "../../spool/index.ts";
import type { Disk } from "../../storage/index.ts";

/** The error text for the first such folder, or null. Throws a `StorageError` if one cannot be read. */
export function foreignBacklog(
  clocks: Pick<SpoolHost, "now" | "date">,
  disk: Disk,
  folders: readonly { readonly folder: string; readonly owner: SpoolOwner }[],
  server: string,
): string | null {
  for (const { folder, owner } of folders) {
    if (owner.server === "" || isSameName(owner.server, server)) continue;
    // A clone of a device image has the empty spools of its original.
    const { count } = readSnapshot(clocks, disk, folder);
    if (count === 0) continue;
    const whose = `${disk.describe(folder)} belongs to another server, ${quoteText(owner.server)}`;
    const advice = `use that server_name or another dir, or run "frond spool purge" on that folder`;
    return `${whose}, and holds ${count} messages; ${advice}`;
  }
  return null;
}
