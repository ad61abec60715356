/**
 * The default way of syncing: an acknowledgement or a delivery waits for a sync, and nothing else starts
 * one at once. These are the cases in which no sender forgets a message, so that a write is enough.
 */
import type { Millis } from "../../../core/index.ts";
import { headerOf } from "../../base/headers.ts";
import type { Inbound, Timer } from "../../base/host.ts";
import type { StreamContext } from "../context.ts";

/** A message that nobody waits for is synced after this time. */
const UNAWAITED_DELAY: Millis = 5000;
/** The flags of a retained message, or of its removal, at QoS 0. */
const AT_QOS_0 = /\nNmqtt-RFlags: ?-?1\r/;

export const syncsOnDemand = ({ options, config }: StreamContext): boolean =>
  options.syncsFirst && options.syncsOnDemand && config.storage === "file";

const hasUnsyncedMessage = ({ store }: StreamContext): boolean =>
  store.nextSeq(null, store.syncedSeq + 1) !== 0;

/**
 * Many sensors retain each reading at QoS 0. Brokers follow this stream as a cache, and notice when it
 * has lost its end, so a delivery needs no sync.
 */
export const holdsRetainedMessages = (stream: StreamContext): boolean =>
  stream.name === "$MQTT_rmsgs" && syncsOnDemand(stream);

/** Only a broker reads the response to this message, to learn its sequence. */
export const isRetainedAtQos0 = (stream: StreamContext, message: Inbound): boolean =>
  holdsRetainedMessages(stream) && AT_QOS_0.test(headerOf(message));

/** No consumer wanted the messages, as with most MQTT readings, so only their sequences were written. */
export function hasNothingToSync(stream: StreamContext): boolean {
  const { retention, allow_rollup_hdrs: hasRollups } = stream.config;
  if (retention !== "interest" || hasRollups || !syncsOnDemand(stream)) return false;
  return !hasUnsyncedMessage(stream);
}

/** Limits what a power cut loses of the messages that nobody waits for. */
export class LateSync {
  readonly #stream: StreamContext;
  #timer: Timer | null = null;

  constructor(stream: StreamContext) {
    this.#stream = stream;
  }

  /** Call it after each batch of messages. */
  schedule(): void {
    const stream = this.#stream;
    if (this.#timer?.isSet === true || stream.isStopped || !syncsOnDemand(stream)) return;
    this.#timer ??= stream.host.timer(() => {
      if (hasUnsyncedMessage(stream)) stream.store.sync(() => {});
    });
    this.#timer.set(UNAWAITED_DELAY);
  }

  stop(): void {
    this.#timer?.clear();
  }
}
