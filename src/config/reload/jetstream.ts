/** Compares two `jetstream` blocks for a reload, which may toggle JetStream and adjust limits. */
import { friendlyBytes } from "../../core/index.ts";
import type { JetStreamOptions } from "../jetstream-options.ts";
import type { Options } from "../options.ts";
import type { OptionChange, OptionsDiff } from "./leafnodes.ts";
import { showMillis, showOption } from "./format.ts";

const UNSUPPORTED = "config reload not supported for";

/** Members that need a restart, by nats-server's names. */
const FIXED = {
  domain: "JetStreamDomain",
  extensionHint: "JetStreamExtHint",
  key: "JetStreamKey",
  prevKey: "JetStreamOldKey",
  cipher: "JetStreamCipher",
  uniqueTag: "JetStreamUniqueTag",
  strict: "NoJetStreamStrict",
  syncInterval: "SyncInterval",
  maxOutstandingCatchup: "JetStreamMaxCatchup",
  requestQueueLimit: "JetStreamRequestQueueLimit",
  infoQueueLimit: "JetStreamInfoQueueLimit",
  maxConcurrentIo: "JetStreamConcurrentIOs",
  maxBufferedMsgs: "StreamMaxBufferedMsgs",
  maxBufferedSize: "StreamMaxBufferedSize",
} as const;

const SIZES = [
  ["maxMemoryStore", "max_mem_store"],
  ["maxFileStore", "max_file_store"],
] as const;

export function diffJetStream(before: Options, after: Options): OptionsDiff {
  const [old, next] = [before.jetstream, after.jetstream];
  const changes: OptionChange[] = [];
  const refusals: string[] = [];
  const changed = (line: string): void => void changes.push({ name: "jetstream", log: [line] });
  if (old.enabled !== next.enabled) changed("Reloaded: JetStream");
  const staysOn = old.enabled && next.enabled;
  if (staysOn && before.storeDir !== after.storeDir) {
    const what = after.storeDir === null ? "dir" : "directory";
    refusals.push(`${UNSUPPORTED} jetstream storage ${what}`);
  }
  for (const [member, name] of staysOn ? SIZES : []) {
    const [was, is] = [old[member], next[member]];
    if (was === is) continue;
    if (is === null) refusals.push(`${UNSUPPORTED} jetstream max memory and max store`);
    else if (was === null) refusals.push(`${UNSUPPORTED} jetstream dynamic max memory and store`);
    else if (is < was) refusals.push(`${UNSUPPORTED} decreasing jetstream max memory and store`);
    else changed(`Reloaded: JetStream ${name} = ${friendlyBytes(is)}`);
  }
  if (JSON.stringify(old.limits) !== JSON.stringify(next.limits)) {
    changed("Reloaded: JetStream limits");
  }
  for (const member of Object.keys(FIXED) as (keyof typeof FIXED)[]) {
    // Leaf links have announced the domain. The other options are read when JetStream starts.
    if (old[member] === next[member] || (!staysOn && member !== "domain")) continue;
    const values = `old=${shown(old, member)}, new=${shown(next, member)}`;
    refusals.push(`${UNSUPPORTED} ${FIXED[member]}: ${values}`);
  }
  return { changes, refusals };
}

function shown(options: JetStreamOptions, member: keyof typeof FIXED): string {
  const value = options[member];
  if (member === "key" || member === "prevKey") return value === "" ? "" : "[REDACTED]";
  if (member === "strict") return String(!options.strict);
  if (member === "syncInterval" && typeof value === "number") return showMillis(value);
  return showOption(value);
}
