/** What only a Frond server can tell an account about its storage. `frond fleet` turns it into warnings. */
import { type JsonObject, type Millis, omitEmpty, sizeText } from "../../core/index.ts";
import type { JetStreamAccount } from "../account/account.ts";
import { MAX_SUBJECT_BYTES } from "../store/index.ts";
import { evictedEarly } from "../stream/limits.ts";
import { confinedOwners } from "../stream/owners/report.ts";

/** At its limit, a server accepts a message whenever another one has expired. */
const FULL = 0.999;
const NEARLY_FULL = 0.8;
/** A disk is short of space if it has less than both of these free. */
const [MIN_FREE_SHARE, MIN_FREE_BYTES] = [0.1, 5e9];
const LOSS_REPORT_TIME: Millis = 7 * 86_400_000;
/** Limits the streams with offline consumers that are reported, and the names for each. */
const MAX_OFFLINE = 10;

/** A member is absent while there is nothing to report. */
export function healthOf(account: JetStreamAccount): JsonObject {
  const { options, host, server, streams } = account;
  const isRecent = host.now() - server.startedAt < LOSS_REPORT_TIME;
  const confined = [...streams.values()].flatMap(confinedOwners);
  const refused = options.refusedLogins?.(account.name) ?? [];
  return {
    refused_logins: refused.length > 0 ? refused : undefined,
    refuses_writes: refusalOf(account),
    confined: confined.length > 0 ? confined : undefined,
    offline_consumers: offlineConsumersOf(account),
    short_of_disk: shortageOf(account),
    unclean_stop: isRecent ? omitEmpty(options.possibleLoss()) : undefined,
    expiry_delayed: omitEmpty([...streams.values()].some(({ expiry }) => expiry.isDateSuspect)),
  };
}

/** For each stream that has some: their number, the first names, and the first one's reason. */
function offlineConsumersOf({ streams }: JetStreamAccount): JsonObject[] | undefined {
  const affected = [...streams.values()].filter((one) => one.offlineConsumers.size > 0);
  if (affected.length === 0) return undefined;
  return affected.slice(0, MAX_OFFLINE).map(({ name, offlineConsumers: offline }) => ({
    stream: name,
    count: offline.size,
    names: [...offline.keys()].slice(0, MAX_OFFLINE),
    reason: offline.values().next().value?.reason,
  }));
}

function refusalOf(account: JetStreamAccount): string | undefined {
  const { server, streams, offline, unlisted, memory } = account;
  if (unlisted !== null) return `each stream is offline: ${unlisted}`;
  for (const { name, store } of streams.values())
    if (store.failure !== null) return `${name} cannot be written: ${store.failure.message}`;
  for (const [name, { reason }] of offline) return `${name} is offline: ${reason}`;
  const { diskLimit, usage } = server;
  if (!diskLimit.admits(usage.file.used / FULL)) {
    const limit = diskLimit.isDerived ? "their share of the disk" : "max_file_store";
    return `its streams have reached ${limit} (${sizeText(diskLimit.bytes)})`;
  }
  return memory.subjects.fits(MAX_SUBJECT_BYTES)
    ? undefined
    : "max_feature_memory has no room for new subjects";
}

function shortageOf({ server, options, streams }: JetStreamAccount): string | undefined {
  const { diskLimit, usage } = server;
  const { free, size } = options.diskSpace();
  const left = `${sizeText(free)} of ${sizeText(size)} are free`;
  if (free < Math.min(MIN_FREE_SHARE * size, MIN_FREE_BYTES)) {
    const evicting = [...streams.values()].find((stream) => evictedEarly(stream) > 0);
    if (evicting === undefined) return left;
    return `${left}, and ${evicting.name} has evicted ${evictedEarly(evicting)} messages before its limit`;
  }
  for (const { name, config, store } of streams.values()) {
    const growth = config.max_bytes - store.bytes;
    if (config.storage === "file" && growth > free)
      return `${left}, and ${name} may still grow by ${sizeText(growth)}`;
  }
  return diskLimit.admits(usage.file.used / NEARLY_FULL)
    ? undefined
    : `its streams use ${sizeText(usage.file.used)} of the ${sizeText(diskLimit.bytes)} that they may`;
}
