/** The API subjects for backups. */
import type { ApiRoute } from "../api/call.ts";
import { restore } from "./restore.ts";
import { snapshot } from "./snapshot.ts";

export const BACKUP_ROUTES: readonly ApiRoute[] = [
  { subject: "STREAM.SNAPSHOT.*", type: "stream_snapshot_response", handle: snapshot },
  {
    subject: "STREAM.RESTORE.*",
    type: "stream_restore_response",
    errorMembers: { deliver_subject: "" },
    handle: restore,
  },
];
