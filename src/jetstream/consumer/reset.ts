/** Serves `CONSUMER.RESET`, which a consumer subscribes to in its own account. */
import { appendHeader, getHeader, type JsonObject, writeJson } from "../../core/index.ts";
import { record, uint64 } from "../base/codec.ts";
import { ApiError, apiError, unsavedChange } from "../base/errors.ts";
import { headerOf, needsHigherLevel } from "../base/headers.ts";
import type { Inbound } from "../base/host.ts";
import { requireMemory } from "../base/memory.ts";
import { bodyTextOf, replyOf, send, waitingSize } from "../base/messaging.ts";
import type { Work } from "../base/worker.ts";
import { findByTime, finishBlocking } from "../store/index.ts";
import type { Consumer } from "./consumer.ts";

export const STREAM_IDENTITY = "Nats-Stream-Identity";

export const RESET_REQUEST = record("JSApiConsumerResetRequest", { seq: uint64 });

export function serveReset(consumer: Consumer, message: Inbound): void {
  const reply = replyOf(message);
  if (reply === "") return;
  const respond = (members: JsonObject, header = ""): void => {
    const type = "io.nats.jetstream.api.v1.consumer_reset_response";
    send(consumer.stream.bus, reply, writeJson({ type, ...members }), { header });
  };
  const header = headerOf(message);
  const body = bodyTextOf(message);
  try {
    if (needsHigherLevel(header)) throw apiError("requiredApiLevel");
    const start = resetStart(
      consumer,
      body === "" ? 0 : consumer.stream.account.decode(body, RESET_REQUEST).seq,
    );
    const { memory, options, worker } = consumer.stream;
    const size = waitingSize(message);
    requireMemory(memory.requests, size);
    if (consumer.config.deliver_policy === "last_per_subject") requireMemory(memory.deliveries, 1);
    consumer.reset(start);
    const wantsIdentity = getHeader(header, STREAM_IDENTITY) !== undefined;
    const identity = wantsIdentity
      ? appendHeader("", STREAM_IDENTITY, consumer.streamIdentity)
      : "";
    // The response must precede the deliveries.
    const counted = consumer.delivery.after(consumer.cursor.counted());
    function* answer(): Work {
      const outcome: { error?: ApiError } = {};
      yield (resume) =>
        consumer.journal.commit((error) => {
          // A source resets its consumer at each reconnect, and must be able to empty a full disk.
          if (
            error !== null &&
            consumer.config.ack_policy !== "flow_control" &&
            !consumer.isInternal
          )
            outcome.error = unsavedChange("consumerStoreFailed", error);
          resume();
        }, options.syncsFirst);
      yield* counted;
      memory.requests.release(size);
      if (outcome.error !== undefined) respond({ error: outcome.error.toWire(), reset_seq: 0 });
      else respond({ ...consumer.info(), reset_seq: start }, identity);
    }
    memory.requests.charge(size);
    worker.start(answer());
    consumer.countMemory();
  } catch (cause) {
    if (!(cause instanceof ApiError)) throw cause;
    respond({ error: cause.toWire(), reset_seq: 0 });
  }
}

/** Throws if the deliver policy does not allow the sequence. 0 means after the ack floor. */
function resetStart({ config, state, stream }: Consumer, sequence: number): number {
  if (sequence === 0) return state.floorStream + 1;
  switch (config.deliver_policy) {
    case "all":
      break;
    case "by_start_sequence":
      if (sequence < config.opt_start_seq)
        throw apiError("consumerInvalidReset", "below start seq");
      break;
    case "by_start_time":
      if (sequence < finishBlocking(findByTime(stream, config.opt_start_time))) {
        throw apiError("consumerInvalidReset", "below start time");
      }
      break;
    default:
      throw apiError("consumerInvalidReset", "not allowed");
  }
  return Math.min(sequence, Number.MAX_SAFE_INTEGER);
}
