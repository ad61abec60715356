/** What an ordinary login can learn about a fleet's fronts: whether the cluster has any, and which it should have. */
import { FRONT } from "../../config/index.ts";
import { COMMANDS_STREAM } from "../../fleet/contract/names.ts";
import { MAX_CONSUMERS } from "../../fleet/contract/settings.ts";
import type { JetStreamApi, StreamConfig } from "./api.ts";
import { servers } from "./health/servers.ts";

/** In the `server_tags` of each member whose `default_max_consumers` is -1. No API shows that option itself to an account. */
export const BEHIND_FRONTS_TAG = "behind-fronts";
/** In the metadata of the command stream: the fronts' server names, separated by spaces. */
const FRONTS_KEY = "frond.fronts";

/**
 * Every member that answers must have the tag, because one with its former archive would allow only
 * 1,000 consumers. The members advertise their addresses, which tells how many answers to wait for.
 */
export async function isBehindFronts(api: JetStreamApi): Promise<boolean> {
  const { cluster: own, connect_urls: members = [] } = api.nc.info ?? {};
  if (!own) return false;
  let tagged = 0;
  for await (const { cluster, tags, metadata } of servers(api)) {
    if (cluster !== own || metadata?.[FRONT] !== undefined) continue;
    if (tags?.includes(BEHIND_FRONTS_TAG) !== true) return false;
    if (++tagged >= members.length) break;
  }
  return tagged > 0;
}

/**
 * The change of the command stream behind fronts. With any limit, nats-server counts the existing
 * consumers for each new one. A limit that the user has chosen stays.
 */
export const withoutConsumerLimit = ({ max_consumers }: StreamConfig): Partial<StreamConfig> =>
  max_consumers === MAX_CONSUMERS ? { max_consumers: -1 } : {};

/** Null if the stream keeps its limit, or has none. */
export async function limitRemoval(
  api: JetStreamApi,
  config: StreamConfig,
): Promise<Partial<StreamConfig> | null> {
  const change = withoutConsumerLimit(config);
  return "max_consumers" in change && (await isBehindFronts(api)) ? change : null;
}

export const frontNames = ({ metadata }: StreamConfig): string[] =>
  metadata?.[FRONTS_KEY]?.split(" ") ?? [];

/** Tells the lists of all logins which fronts to expect. */
export async function recordFronts(api: JetStreamApi, names: readonly string[]): Promise<void> {
  const { config } = await api.existingStream(COMMANDS_STREAM);
  const wanted = {
    ...config,
    ...(await limitRemoval(api, config)),
    metadata: { ...config.metadata, [FRONTS_KEY]: names.join(" ") },
  };
  if (JSON.stringify(wanted) !== JSON.stringify(config)) await api.updateStream(wanted);
}
