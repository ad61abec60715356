/** The state of the one delivery that a device's consumer has outstanding on a link. */
import { type Millis, nextState, type StateTable } from "../../core/index.ts";
import type { Delivery } from "./delivery.ts";

type State = "none" | "arriving" | "storing" | "unstored" | "stored" | "postponed" | "acknowledged";
type Event = "arrive" | "receive" | "sync" | "fail" | "finish" | "postpone" | "acknowledge";

/** The consumer can send at any time, for example after a change of its leader. */
const SENDS = { arrive: "arriving", receive: "storing" } as const;

const DELIVERY_STATES: StateTable<State, Event> = {
  none: SENDS,
  /** Its payload is still on the line. */
  arriving: SENDS,
  /** It is in the queue, but not yet synced. */
  storing: { ...SENDS, sync: "stored", fail: "unstored" },
  /** The sync has failed. The consumer repeats it until a program has finished it. */
  unstored: { ...SENDS, finish: "stored" },
  stored: { ...SENDS, postpone: "postponed", acknowledge: "acknowledged" },
  /** The queue is full. The missing acknowledgement keeps further commands at the hub. */
  postponed: { ...SENDS, postpone: "postponed", acknowledge: "acknowledged" },
  acknowledged: SENDS,
};

export class DeliveryState {
  state: State = "none";
  delivery: Delivery | null = null;
  /** The consumer has been asked not to repeat the delivery before this time. 0 if it has not. */
  repeatAt: Millis = 0;

  /** The delivery, if it is on disk and not acknowledged. */
  get unacknowledged(): Delivery | null {
    return this.state === "stored" || this.state === "postponed" ? this.delivery : null;
  }

  /** Whether both are deliveries of the same command. */
  isOf({ seq, time }: Delivery): boolean {
    return this.delivery?.seq === seq && this.delivery.time === time;
  }

  enter(event: Event, delivery: Delivery): void {
    this.state = nextState(DELIVERY_STATES, this.state, event, "delivery");
    if (event === "acknowledge" || delivery.acks[0] !== this.delivery?.acks[0]) this.repeatAt = 0;
    this.delivery = delivery;
  }
}
