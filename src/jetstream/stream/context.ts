/** What the parts of a stream see of it. A part that needs another part extends this interface. */
import type { Latin1 } from "../../core/index.ts";
import type { LogClock } from "../../storage/index.ts";
import type { AccountContext } from "../base/context.ts";
import type { ApiError } from "../base/errors.ts";
import type { MessageStore } from "../store/index.ts";
import type { RemovalReason } from "./attachments.ts";
import type { StreamConfig } from "./config.ts";

export interface StreamContext extends Pick<
  AccountContext,
  "host" | "bus" | "worker" | "memory" | "options"
> {
  readonly name: string;
  readonly label: string;
  readonly config: StreamConfig;
  readonly store: MessageStore;
  readonly clock: LogClock;
  readonly account: AccountContext;
  readonly isStopped: boolean;
  /** All consumers store their state, so a start can repeat the removals of their acks. */
  readonly keepsAcks: boolean;
  lastSeqOf(subject: Latin1): number;
  remove(seq: number, reason: RemovalReason): boolean;
  countUsage(): void;
  warnRarely(text: string): void;
}

/** A stream into which the server writes messages of its own. */
export interface SelfWritingStream extends StreamContext {
  readonly writer: {
    storeOwn(
      subject: Uint8Array,
      header: Uint8Array,
      payload: Uint8Array,
      expiredSeq?: number,
    ): ApiError | null;
  };
}
