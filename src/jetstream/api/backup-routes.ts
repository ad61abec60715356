/** The API subjects for backups. */
import type { JsonObject, Task } from "../../core/index.ts";
import { apiError } from "../base/errors.ts";
import { hasPathSeparator } from "../base/names.ts";
import type { Work } from "../base/worker.ts";
import { withoutDeleted } from "../migration/state-text.ts";
import { fittedToDisk, RESTORE_REQUEST, startRestore } from "../migration/restore.ts";
import { SNAPSHOT_REQUEST, startSnapshot } from "../migration/snapshot.ts";
import type { ApiCall, ApiRoute } from "./call.ts";

export const BACKUP_ROUTES: readonly ApiRoute[] = [
  { subject: "STREAM.SNAPSHOT.*", type: "stream_snapshot_response", handle: snapshot },
  {
    subject: "STREAM.RESTORE.*",
    type: "stream_restore_response",
    errorMembers: { deliver_subject: "" },
    handle: restore,
  },
];

function* snapshot(call: ApiCall): Work<JsonObject> {
  if (call.isEmpty) throw apiError("badRequest");
  const { dedupe } = call.stream().writer;
  if (dedupe.hasSavedSpoolIds) yield* dedupe.loaded();
  const [account, stream, request] = [call.account(), call.stream(), call.decode(SNAPSHOT_REQUEST)];
  if (call.request.mayDeliverTo?.(request.deliver_subject, "") === false)
    throw apiError("snapshotDeliverSubjectInvalid");
  return startSnapshot(account, stream, request, () => call.client());
}

function restore(call: ApiCall): Task<JsonObject> {
  const account = call.account();
  if (call.isEmpty) throw apiError("badRequest");
  const { config: given, state } = call.decode(RESTORE_REQUEST, withoutDeleted(call.text));
  given.name ||= call.arg(0);
  if (given.name !== call.arg(0)) throw apiError("streamMismatch");
  if (hasPathSeparator(given.name)) throw apiError("streamNameContainsPathSeparators");
  return startRestore(account, fittedToDisk(account, given, state.bytes), () => call.client());
}
