/** An account's shares of `max_feature_memory`, one for each kind of data that JetStream keeps. */
import type { MemoryShare } from "../../core/index.ts";
import { apiError } from "./errors.ts";
import type { Bus } from "./host.ts";

/** Keeps an account usable, for example to delete a stream, when stored data exceeds the budget. */
const GUARANTEED_BYTES = 256 * 1024;

export interface AccountMemory {
  /** The subjects of stored messages, and the deadlines of their TTLs and schedules. */
  readonly subjects: MemoryShare;
  /** The ids in duplicate windows. */
  readonly messageIds: MemoryShare;
  /** The ids that spools have generated, beyond those windows. */
  readonly spoolIds: MemoryShare;
  /** Streams, sources and consumers with their configs. */
  readonly assets: MemoryShare;
  /** What consumers remember of single messages. */
  readonly deliveries: MemoryShare;
  readonly pulls: MemoryShare;
  /** Open batches, backups and restores. */
  readonly transfers: MemoryShare;
  /** API requests, direct gets, publishes and rollups that wait for their turn. */
  readonly requests: MemoryShare;
  /** Responses that wait for a write. */
  readonly responses: MemoryShare;
}

export function accountMemory(bus: Bus): AccountMemory {
  const share = (): MemoryShare => bus.memory(GUARANTEED_BYTES);
  return {
    subjects: share(),
    messageIds: share(),
    spoolIds: share(),
    assets: share(),
    deliveries: share(),
    pulls: share(),
    transfers: share(),
    requests: share(),
    responses: share(),
  };
}

export const OUT_OF_MEMORY = apiError("insufficientResources").because(
  "max_feature_memory reached",
);

/** Throws unless the share can grow by this many bytes. */
export function requireMemory(share: MemoryShare, bytes: number): void {
  if (bytes > 0 && !share.admits(bytes)) throw OUT_OF_MEMORY;
}
