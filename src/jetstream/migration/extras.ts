/**
 * What a backup needs besides messages and consumers, so that the restored stream continues like a
 * restarted one. It is the member `frond` of `state.json`, which nats-server ignores.
 * `docs/internals/formats.md` describes it.
 */
import { json, messageOf } from "../../core/index.ts";
import { DATES_NOTE, MalformedError } from "../../storage/index.ts";
import type { AccountContext } from "../base/context.ts";
import { apiError } from "../base/errors.ts";
import { restorePositions } from "../sourcing/index.ts";
import type { MessageStore } from "../store/index.ts";
import type { StreamConfig } from "../stream/config.ts";
import { restoreJournal } from "../stream/spool-ids/journal.ts";
import type { Stream } from "../stream/stream.ts";

const VERSION = 1;
/** Room for the other members of `state.json`, and for the escapes of this one. */
const STATE_BYTES = 256 * 1024;
const DATES = /^[-\d ]{1,16384}$/;

const EXTRAS = json.record("extras", {
  version: json.int,
  dates: json.string,
  /** Each has the source's key, its position, and the notes with the times of its copies. */
  sources: json.listOf(json.listOf(json.string)),
  spool_ids: json.listOf(json.string),
});

const sizeOf = (value: unknown): number => JSON.stringify(JSON.stringify(value)).length;

/** The text of the member, or undefined if the stream needs none. */
export function exportExtras({ store, sourcing, writer, options }: Stream): string | undefined {
  const dates = store.getNote(DATES_NOTE) ?? "";
  const sources = sourcing?.exportPositions() ?? [];
  let room = options.bounds.backupEntry - STATE_BYTES - sizeOf(sources);
  if (sources.length > 0 && sizeOf(sources) > options.bounds.backupEntry)
    throw apiError("streamSnapshot", "the positions of its sources exceed bounds.backup_entry");
  // Without its oldest IDs, the stream can only store a repeat.
  const ids = writer.dedupe.exportSpoolIds().filter((run) => (room -= sizeOf(run)) >= 0);
  if (dates === "" && sources.length === 0 && ids.length === 0) return undefined;
  return JSON.stringify({ version: VERSION, dates, sources, spool_ids: ids });
}

/** Call it when the draft has all its messages. A newer version is ignored, as by nats-server. */
export function restoreExtras(
  { bus, options }: AccountContext,
  store: MessageStore,
  config: StreamConfig,
  text: string,
): void {
  if (text === "") return;
  const read = json.readStruct(text, EXTRAS);
  if (!read.ok || read.value.version !== VERSION) return;
  const { dates, sources, spool_ids } = read.value;
  try {
    if (DATES.test(dates)) store.setNote(DATES_NOTE, dates);
    const target = { name: config.name, bus, domain: options.domain };
    restorePositions(store, target, config.sources ?? [], sources);
    if (store.kind === "file") restoreJournal(store, spool_ids);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new MalformedError(`error in state.json: ${messageOf(cause)}`);
  }
}
