/** How much of their limits a stream and its account use. 0 without a limit, and 1 if full. */
import type { StreamInfo } from "./api.ts";
import type { AccountInfo } from "./hub-checks.ts";

/** From this share on, the list reports a problem, and `prune` deletes the answers of open requests. */
export const NEARLY_FULL = 0.8;

export const shareOf = (used: number, limit = 0): number => (limit > 0 ? used / limit : 0);

export const streamShare = ({ config, state }: StreamInfo): number =>
  Math.max(shareOf(state.bytes, config.max_bytes), shareOf(state.messages, config.max_msgs));

/** `storage` counts every replica. A tier's limit is for one of them. */
export function accountUse(
  account: AccountInfo,
  replicas: number,
): { storage: number; share: number } {
  const tier = account.tiers?.[`R${replicas}`];
  const { storage, limits } = tier ?? account;
  return { storage, share: shareOf(storage, limits.max_storage * (tier ? replicas : 1)) };
}
