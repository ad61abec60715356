/** The parts of a link that no message touches: its login, its deadlines and its shutdown. */
import type { ByteWriter } from "../../bytes/byte-writer.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Credentials, Millis } from "../../contract/contract.ts";
import { nextState } from "../../contract/state-table.ts";
import {
  type LinkPhase,
  TRANSPORT_STATES,
  type TransportEvent,
  type TransportPhase,
} from "../../contract/link-state.ts";
import type { Timer } from "../../contract/timer-queue.ts";
import type { Cookies } from "./credentials.ts";
import type { LinkPermissions } from "./permissions.ts";

/** The memory that an accepted link is charged for, in bytes. */
export interface LoginCharge {
  /** Charged to `max_connection_memory`. */
  readonly usual: number;
  /** Charged to the subscription memory of its account, as are large `rules`. */
  readonly bytes: number;
  readonly rules: LinkPermissions | null;
}

/** What a peer presented to log in, and the memory that this takes. */
export class Login {
  /** The text that the peer must sign. */
  nonce = "";
  cookies: Cookies | null;
  /** Kept from CONNECT, to authenticate the peer again after a reload. */
  credentials: Credentials | null = null;
  /** The protocol level in a client's CONNECT. */
  protocol = 0;
  firstPongSent = false;
  sentConnectInfo = false;
  /** Input buffered while authentication is pending. */
  bufferedInput: ByteWriter | null = null;
  /** The length of the peer's longest CONNECT or INFO. */
  longestLine = 0;
  /** The size of the cookies, HTTP headers and certificates that the link keeps. */
  handshakeBytes = 0;
  charge: LoginCharge | null = null;

  constructor(cookies: Cookies | null) {
    this.cookies = cookies;
  }
}

/**
 * Called when a timeout of a handshake expires, with the bytes received so far. Returns the time
 * until the next call, or 0 if the handshake has failed.
 */
export type MoreTime = (now: Millis, received: number) => Millis;

/** The deadlines of a link in engine time; 0 means none. Call `schedule` after setting one. */
export class Deadlines {
  /** The next keepalive check. */
  ping: Millis = 0;
  /** The peer must have sent CONNECT. */
  auth: Millis = 0;
  /** The hub that this server dialled must have sent its next INFO. */
  handshake: Millis = 0;
  /** Extends `auth` or `handshake` for a slow line. Null if the user has set that timeout. */
  moreTime: MoreTime | null = null;
  /** The next check whether unconfirmed output of a leaf link makes progress. */
  line: Millis = 0;
  /** A paused producer checks whether it may resume. */
  resume: Millis = 0;
  /** The user's credentials expire. */
  expire: Millis = 0;
  /** The link is closed because its subscription limit was lowered. */
  overfull: Millis = 0;
  /** The write in progress must have advanced. */
  write: Millis = 0;
  /** When that write began, and the transport's progress at the last check. */
  writeStarted: Millis = 0;
  writeProgress = 0;
  /** The PINGs that wait for their PONG, on a link without a send window. */
  unansweredPings = 0;
  /** For those of `FeaturePort.ping`: the PONGs that are still to come, and the call after the last. */
  pongWaiters: { left: number; readonly answered: () => void }[] | null = null;
  /** The requests that a client on this machine is working on. It may be too busy to answer a PING. */
  heldRequests = 0;
  /** Called for each PING that a client sends. */
  pingWatchers: Set<() => void> | null = null;
  /** Fires no later than the earliest deadline. Null for internal and closed links. */
  timer: Timer | null = null;

  /** Makes the timer fire for the earliest deadline, but not before `notBefore`. */
  schedule(notBefore: Millis = 0): void {
    const { timer, ping, auth, handshake, line, resume, expire, overfull, write } = this;
    let next = Infinity;
    for (const at of [ping, auth, handshake, line, resume, expire, overfull, write])
      if (at > 0 && at < next) next = at;
    if (timer === null || next === Infinity) return;
    // A timer that fires early is harmless, and cheaper than moving it at every change.
    const at = Math.max(next, notBefore);
    if (timer.at === 0 || at < timer.at) timer.set(at);
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = null;
  }
}

/**
 * The state of a link's transport (`TRANSPORT_STATES`), and what is known of the link after
 * closing.
 */
export class Shutdown {
  #transport: TransportPhase = "open";
  #lostBecause: ClosedState | null = null;
  /** Why the link closed, and the phase that it was in; null while it is open. */
  reason: ClosedState | null = null;
  lastPhase: LinkPhase | null = null;
  /** The number of jobs that are still removing the link's subscriptions. */
  cleanupJobs = 0;

  get transport(): TransportPhase {
    return this.#transport;
  }

  /** The connection is lost, so nothing may be written to it. */
  get isDisconnected(): boolean {
    return this.#lostBecause !== null;
  }

  /** The reason to close with once the last input of a lost connection is processed. */
  get disconnectReason(): ClosedState {
    return this.#lostBecause ?? "Read Error";
  }

  /** The peer sent its last byte. */
  inputEnded(event: "halfClose" | "flush"): void {
    this.#enter(event);
  }

  /** The connection is lost. The first reason counts. */
  connectionLost(event: "unpack" | "disconnect", reason: ClosedState): void {
    this.#enter(event);
    this.#lostBecause ??= reason;
  }

  #enter(event: TransportEvent): void {
    this.#transport = nextState(TRANSPORT_STATES, this.#transport, event, "transport");
  }
}
