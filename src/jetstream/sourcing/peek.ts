/** Reads the sequence and time of one message at the origin, with the permissions that a follower has anyway. */
import { ApiError } from "../base/errors.ts";
import type { Closable, Inbound } from "../base/host.ts";
import { DeliveryReader } from "./delivery.ts";
import type { Stamp } from "./history.ts";
import type { Origin } from "./origin.ts";
import { type ConsumerRequest, PEEK_GROUP, readResponse, type RemoteConsumer } from "./request.ts";
import type { SourcingTarget } from "./target.ts";

export interface Peeked extends Pick<RemoteConsumer, "startsAfter" | "searchesByTime"> {
  /** The first message from the start on that matches the follower's filters. */
  readonly message: Stamp | null;
}

/** Waits for the result of a `peekRequest`, whose response and message may arrive in either order. */
export function awaitPeek(
  { bus, host }: SourcingTarget,
  origin: Origin,
  request: ConsumerRequest,
  done: (result: Peeked | ApiError) => void,
): Closable {
  const delivery = new DeliveryReader(origin, () => host.random());
  let consumer: RemoteConsumer | null = null;
  let message: Stamp | null = null;
  const finish = (): void => {
    if (consumer === null) return;
    const { pending, startsAfter, searchesByTime } = consumer;
    const isEmpty = pending === 0 && startsAfter !== null;
    if (message !== null || isEmpty) done({ message, startsAfter, searchesByTime });
  };
  const deliver = (inbound: Inbound): void => {
    if (!delivery.read(inbound) || delivery.consumerSeq !== 1) return;
    message = { seq: delivery.streamSeq, time: delivery.storedAt };
    finish();
  };
  const respond = (inbound: Inbound): void => {
    const response = readResponse(inbound);
    if (response instanceof ApiError) return done(response);
    consumer = response;
    finish();
  };
  const subscriptions = [
    bus.subscribe(request.deliverSubject, deliver, PEEK_GROUP),
    bus.subscribe(request.reply, respond),
  ];
  return { close: () => subscriptions.forEach((subscription) => subscription.close()) };
}
