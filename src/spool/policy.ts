/** What a spool does with a message that was sent and not confirmed, for each kind of cause. */
import type { Millis } from "../core/index.ts";

interface Policy {
  /** `sent` holds only what was sent on the subject, and lets new messages go. */
  readonly holds: "subject" | "message" | "sent";
  /** The first step follows after `first`, and later ones after a third of the cause's age. */
  readonly first: Millis;
  readonly longest: Millis;
  /** The hub is asked about the stream before a retry. */
  readonly probes: boolean;
  /** Retries wait for the budget, and those that fail are charged to it. */
  readonly budgeted: boolean;
  /** False without an answer: the hub may have lost the message with the link. */
  readonly outlivesLink: boolean;
}

// prettier-ignore
export const POLICIES = {
  /** A stream refuses the subject, for example because it is full. */
  stream:      { holds: "subject", first: 500,      longest: 30_000,  probes: true,  budgeted: true,  outlivesLink: true },
  /** It refuses this message only, which seldom changes. */
  message:     { holds: "message", first: 500,      longest: 600_000, probes: true,  budgeted: true,  outlivesLink: true },
  /** Its queue has overflowed, so fewer messages must be in flight. */
  busy:        { holds: "subject", first: 50,       longest: 5000,    probes: false, budgeted: false, outlivesLink: true },
  /** It remembers the ID of a message that it did not store. */
  staleId:     { holds: "subject", first: 500,      longest: 30_000,  probes: false, budgeted: true,  outlivesLink: true },
  /** No stream has answered. `SilenceWatch` chooses the later steps. */
  silence:     { holds: "subject", first: 0,        longest: 30_000,  probes: true,  budgeted: true,  outlivesLink: false },
  /** It is not known whether a stream should answer. A lookup ends the hold. */
  undecided:   { holds: "sent",    first: Infinity, longest: 30_000,  probes: true,  budgeted: true,  outlivesLink: false },
  /** Links end before the message has crossed. It waits for a link of twice their length. */
  interrupted: { holds: "subject", first: 500,      longest: 30_000,  probes: false, budgeted: false, outlivesLink: true },
} as const satisfies Record<string, Policy>;

/** Why a message that was sent is still in the spool. */
export interface Refusal {
  readonly kind: keyof typeof POLICIES;
  /** Refusals with the same key are expected to end together. */
  readonly key: string;
  readonly text: string;
  /** The stream that has answered, and its error code. */
  readonly stream?: string;
  readonly code?: number;
}

/** An answer: a stream has stored the message, or it is refused. */
export type Answer = "stream" | Refusal;
