/** What mirrors and sources need from the stream that they fill. */
import type { ApiError } from "../base/errors.ts";
import type { Bus, Host } from "../base/host.ts";
import type { MessageStore, MessageView } from "../store/index.ts";
import type { StreamSource } from "../stream/config.ts";

export interface SourcingTarget {
  readonly name: string;
  readonly host: Host;
  readonly bus: Bus;
  readonly store: MessageStore;
  /** The domain of this server; "" if it has none. */
  readonly domain: string;
  /** Feature flag `js_api_reply_v2`. */
  readonly replyV2: boolean;
  config(): SourcingConfig;
  /** Whether the stream can take copies now. */
  isReady(): boolean;
  /** Returns an error if the message should be offered again later. A duplicate is no error. */
  storeSourced(message: MessageView): ApiError | null;
  /** The same for a mirror, which keeps the message's sequence and time. */
  storeMirrored(message: MessageView): ApiError | null;
  remove(seq: number): void;
  /** Drops everything after this sequence. Only possible right after recovery. */
  rewind(seq: number): void;
  /** A mirror is close enough to its origin to answer direct gets for it. */
  mirrorCaughtUp(): void;
  /** A mirror that has diverged answers no direct gets under its origin's name. */
  setDiverged(isDiverged: boolean): void;
}

/** The stream's name in the log. */
export function labelOf({ bus, name }: SourcingTarget): string {
  return `'${bus.accountName} > ${name}'`;
}

interface SourcingConfig {
  readonly mirror?: StreamSource | null | undefined;
  readonly sources?: readonly StreamSource[] | null | undefined;
}

/** What tells the streams apart that copy one origin. */
export type NamedTarget = Pick<SourcingTarget, "name" | "bus" | "domain">;
