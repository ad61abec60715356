/** Store and forward for one link: a durable queue, and the sender that empties it. */
export { assign, isSameServer } from "./assign.ts";
export {
  type FolderEntry,
  loginChecksum,
  newFolderName,
  PURGE_FILE,
  readFolders,
  type SpoolOwner,
  writeOwner,
} from "./folder.ts";
export { IngestWindow, type ProbeLink } from "./ingest-window.ts";
export { type SpoolHost, SpoolQueue } from "./queue.ts";
export { SpoolRecord } from "./record.ts";
export type { Peer, Verdict } from "./sender.ts";
export type * from "./types.ts";
export { Spool } from "./spool.ts";
