/**
 * A model of a nats-server leaf node with default settings, whose timers are fixed. Where it has
 * jitter, the model takes the shortest time, unless waiting longer would save the link.
 */
const RECONNECT = 1000;
/** Both the dial and the wait for INFO time out after this. */
const TIMEOUT = 1000;
/** The third keepalive closes a silent link, and the first may be due at once. */
const STALE_TIME = 240_000;
const MAX_TCP_RETRY = 120_000;

export interface Fault {
  /** `paused` and `dropped` leave the connection intact. `forgotten` silences it for good. */
  readonly connection: "paused" | "dropped" | "forgotten" | "reset";
  readonly duration: number;
  readonly roundTrip: number;
  readonly deadAddresses: number;
}

export interface Outcome {
  /** When messages flow again, counted from the start of the fault. */
  readonly backAt: number;
  readonly losesNothing: boolean;
}

export function reference({ connection, duration, roundTrip, deadAddresses }: Fault): Outcome {
  let retryAt = 0;
  for (
    let wait = 200 + 1.5 * roundTrip;
    retryAt < duration;
    wait = Math.min(2 * wait, MAX_TCP_RETRY)
  )
    retryAt += wait;
  const heardAt = { paused: duration, dropped: retryAt, forgotten: Infinity, reset: Infinity };
  if (heardAt[connection] < STALE_TIME) return { backAt: heardAt[connection], losesNothing: true };
  // Depending on when its keepalives are due, the server may still have the link when TCP recovers.
  if (connection === "dropped" && duration < STALE_TIME)
    return { backAt: retryAt, losesNothing: false };
  // The dead addresses come first. At the end of a long fault, the right one may just be due.
  const closedAt = connection === "reset" ? 0 : STALE_TIME;
  const firstTry = closedAt + RECONNECT + deadAddresses * (TIMEOUT + RECONNECT);
  return { backAt: Math.max(firstTry, duration) + 4 * roundTrip, losesNothing: false };
}
