/** The state of a remote and the totals of its past connections, as monitoring shows them. */
import {
  type DialFailure,
  type DialState,
  isDialling,
  type Link,
  type Millis,
  type WireTraffic,
} from "../../core/index.ts";
import { addTraffic, NO_TRAFFIC } from "../../monitoring/connection-snapshot.ts";
import { addWireTraffic, NO_WIRE_TRAFFIC } from "../../monitoring/link-bytes.ts";

const MAX_RTT_SAMPLES = 128;

export class RemoteHistory {
  state: DialState = "disabled";
  /** When `state` was entered. */
  since: Millis;
  /** When the link last came up, went down, or was disabled or enabled. Attempts do not count. */
  changed: Millis;
  /** Why the last attempt failed or the last link ended; kept while the link is up. */
  lastFailure: DialFailure | null = null;
  /** The same in plain words. */
  lastErrorText = "";
  lastErrorAt: Millis | null = null;
  /** Failed attempts since the link was last up. */
  attempts = 0;
  /** How often a link that was up went down. */
  flaps = 0;
  wasEverUp = false;
  /** The unspooled messages that were sent on links which ended before the hub confirmed them. */
  unconfirmed = 0;
  readonly rtts: number[] = [];
  protected droppedBefore = 0;
  protected trafficBefore = NO_TRAFFIC;
  protected wireBefore = NO_WIRE_TRAFFIC;

  constructor(now: Millis) {
    this.since = this.changed = now;
  }

  get lastError(): string {
    return this.lastFailure?.error ?? "";
  }

  measured(rtt: Millis): void {
    this.rtts.push(rtt);
    if (this.rtts.length > MAX_RTT_SAMPLES) this.rtts.shift();
  }

  enter(state: DialState, now: Millis): void {
    if (state === this.state) return;
    this.since = now;
    if (!isDialling(state) || !isDialling(this.state)) this.changed = now;
    this.state = state;
    this.wasEverUp ||= state === "up";
  }

  /** Adds the counters of a link that has closed. */
  addLink(link: Link, wire: WireTraffic): void {
    this.droppedBefore += link.paced?.droppedMsgs ?? 0;
    this.unconfirmed += link.paced?.unconfirmedMsgs ?? 0;
    this.trafficBefore = addTraffic(this.trafficBefore, link);
    this.wireBefore = addWireTraffic(this.wireBefore, wire);
  }
}
