/** API requests about a whole account, and those that only a cluster could serve. */
import { finish, type JsonObject, omitEmpty, type Task } from "../../core/index.ts";
import type { JetStreamAccount } from "../account/account.ts";
import { API_LEVEL } from "../base/constants.ts";
import { apiError } from "../base/errors.ts";
import { hasPathSeparator } from "../base/names.ts";
import type { AccountLimits } from "../base/options.ts";
import type { ApiCall, ApiRoute } from "./call.ts";
import { healthOf } from "./health.ts";

const ZERO_LIMITS: AccountLimits = {
  maxMemory: 0,
  maxStorage: 0,
  maxStreams: 0,
  maxConsumers: 0,
  maxAckPending: 0,
  memoryMaxStreamBytes: 0,
  storageMaxStreamBytes: 0,
  maxBytesRequired: false,
};

export const ACCOUNT_ROUTES: readonly ApiRoute[] = [
  { subject: "INFO", type: "account_info_response", isInfo: true, handle: accountInfo },
  { subject: "ACCOUNT.PURGE.*", type: "account_purge_response", isSystem: true, handle: purge },
];

export const CLUSTER_ROUTES: readonly ApiRoute[] = Object.entries({
  "STREAM.LEADER.STEPDOWN.*": "stream_leader_stepdown_response",
  "STREAM.PEER.REMOVE.*": "stream_remove_peer_response",
  "STREAM.PEER.EVACUATE.*": "stream_evacuate_peer_response",
  "STREAM.CANCEL_MOVE.*": "stream_cancel_move_response",
  "CONSUMER.LEADER.STEPDOWN.*.*": "consumer_leader_stepdown_response",
  "CONSUMER.PEER.REMOVE.*.*": "consumer_remove_peer_response",
  "CONSUMER.PEER.EVACUATE.*.*": "consumer_evacuate_peer_response",
}).map(([subject, type]) => ({ subject, type, ownChecks: true, handle: requireCluster }));

function requireCluster(): never {
  throw apiError("clusterRequired");
}

function accountInfo(call: ApiCall): JsonObject {
  const account = call.account();
  const { tiers, apiStats } = account;
  const flat = tiers.get("");
  const byTier = [...tiers].sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    ...tierInfo(account, flat ?? ZERO_LIMITS),
    domain: omitEmpty(call.js.options.domain),
    api: { level: API_LEVEL, total: apiStats.total, errors: apiStats.errors },
    // nats-server ignores the body, so no body is an error.
    frond: /^\s*\{\s*"frond"\s*:\s*true/.test(call.text) ? healthOf(account) : undefined,
    tiers:
      flat === undefined
        ? new Map(
            byTier.map(([tier, limits]) => [
              tier,
              tierInfo(tier === "R1" ? account : null, limits),
            ]),
          )
        : undefined,
  };
}

/** Without an account, the tier is unused. */
function tierInfo(account: JetStreamAccount | null, limits: AccountLimits): JsonObject {
  const streams = [...(account?.streams.values() ?? [])];
  return {
    memory: account?.usage.memory.used ?? 0,
    storage: account?.usage.file.used ?? 0,
    reserved_memory: account?.usage.memory.reserved ?? 0,
    reserved_storage: account?.usage.file.reserved ?? 0,
    streams: streams.length,
    consumers: streams.reduce((count, stream) => count + stream.consumers.size, 0),
    limits: {
      max_memory: limits.maxMemory,
      max_storage: limits.maxStorage,
      max_streams: limits.maxStreams,
      max_consumers: limits.maxConsumers,
      max_ack_pending: limits.maxAckPending,
      memory_max_stream_bytes: limits.memoryMaxStreamBytes,
      storage_max_stream_bytes: limits.storageMaxStreamBytes,
      max_bytes_required: limits.maxBytesRequired,
    },
  };
}

/** Also deletes the data of an account that is no longer configured. */
function* purge(call: ApiCall): Task<JsonObject> {
  const { js } = call;
  const name = call.arg(0);
  if (hasPathSeparator(name)) {
    throw apiError("streamGeneral", "account name can not contain path separators");
  }
  const account = js.accounts.get(name);
  const details = `streams: ${account?.streams.size ?? 0}, hasAccount: ${account !== undefined}`;
  js.host.log("notice", `Purge request for account ${name} (${details})`);
  if (account === undefined) {
    for (const found of js.storage.recover(name)) found.destroy();
  } else {
    account.checkIsListed();
    for (const stream of account.streams.values()) {
      // In one step, because the account could otherwise reuse the name too early.
      finish(stream.delete());
      yield;
    }
    for (const offline of account.offline.values()) offline.destroy();
    account.offline.clear();
  }
  return { initiated: true };
}
