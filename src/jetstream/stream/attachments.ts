/** What a stream knows of its consumers and of its mirror or sources. */
import type { JsonObject, Latin1, Millis, Task, WallTime } from "../../core/index.ts";

/**
 * Why one message left the stream: an acknowledgement under interest or work-queue retention, the
 * API, a limit or expiry, or a rollup of its subject. A hidden message has expired, but may come back.
 */
export type RemovalReason = "ack" | "delete" | "limits" | "rollup" | "hidden";

/**
 * The stream calls these methods in the middle of a change, so they only update the consumer's
 * own state. Deliveries wait for a deferred task.
 */
export interface StreamConsumer {
  readonly name: string;
  /** A `direct` consumer of a mirror or source. It is neither listed nor counted. */
  readonly isHidden: boolean;
  /** It serves a mirror or source, and has a limit of its own. */
  readonly isInternal: boolean;
  /** What an update of the stream's `consumer_limits` is checked against, and a watcher reads. */
  readonly config: {
    readonly max_ack_pending: number;
    readonly inactive_threshold: number;
    readonly deliver_subject: string;
    readonly ack_policy: string;
    readonly mem_storage: boolean;
    readonly metadata: ReadonlyMap<string, string>;
  };
  /** The members of `ConsumerInfo`. `isListed` leaves out the server's version. */
  info(isListed: boolean): JsonObject;
  /** Patterns that cover its filter and its unacknowledged messages. */
  patterns(): readonly Latin1[];
  /** Whether the consumer's filter matches. */
  matches(subject: Latin1): boolean;
  /** Whether the message matches and the consumer has yet to deliver it or get its ack. */
  needs(seq: number, subject: Latin1): boolean;
  /** HOT PATH. Called for a stored message that may match, before limits may remove it again. */
  stored(seq: number, subject: Latin1): void;
  removed(seq: number, subject: Latin1, reason: RemovalReason): void;
  /** Many messages were removed at once. `filter` is empty unless the purge had one. */
  purged(filter: Latin1): void;
  /** The stream has started, and may have messages again that it had hidden. */
  deliverReturned(): void;
  /** No hidden message can come back any more. */
  hidingEnded(): void;
  /** The date has jumped. */
  clockSet(): void;
  /** The stream stops, or is deleted together with the consumer's data. */
  stop(isDeleted: boolean): void;
}

/** The mirror or the sources of one stream. */
export interface StreamSourcing {
  /** The members `mirror` and `sources` of the stream's info. */
  info(): JsonObject;
  /** `stream.config` has changed. */
  update(): Task;
  /** A leaf link of the account has come up. */
  linkUp(): void;
  status(): SourcingStatus[];
  /** For a backup. */
  exportPositions(): string[][];
  stop(isDeleted: boolean): Task;
}

export type FollowerState = "unreachable" | "requesting" | "active" | "retrying" | "stopped";

/** A mirror or source as monitoring shows it. */
export interface SourcingStatus {
  readonly kind: "mirror" | "source";
  readonly origin: string;
  /** The prefix of the origin's API, and the domain in it or "". */
  readonly api: string;
  readonly domain: string;
  readonly filters: readonly string[];
  readonly state: FollowerState;
  /** Since when `state` is not "active". */
  readonly inactiveSince: Millis;
  /** Why a mirror has stopped following its origin, with the remedy; "" if it has not. */
  readonly divergence: string;
  readonly originSeq: number;
  readonly lag: number;
  readonly heardAt: Millis | null;
  readonly lastError: { readonly text: string; readonly at: WallTime } | null;
}
