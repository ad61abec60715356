/**
 * The states of a spooled message, which `docs/internals/lifecycle.md` draws. No message stores its state,
 * because one event can move a whole backlog. The state follows from the collections of `SendBuffer`, and
 * the history test compares each move of a real spool with this table.
 */
import type { StateTable } from "../../core/index.ts";

export type MessageState =
  | "queued"
  | "skipped"
  | "held"
  | "inFlight"
  | "acknowledged"
  | "removedInFlight"
  | "gone";

/** The description of each event in `docs/internals/lifecycle.md`. */
export const MESSAGE_EVENTS = {
  send: "The sender passes the message to the link.",
  skip: "The cursor passes a message that the peer does not want, or cannot take.",
  rewind:
    "The peer has subscribed, or the link or a setting has changed, so the cursor moves back.",
  hold: "Another message on its subject has failed, or its stream is full again.",
  retry: "The sender sends the oldest message of a hold again.",
  release: "A retry was accepted, the cause of the hold has ended, or a silent link is lost.",
  uncover: "The hold ends, but the message was skipped before it began.",
  acknowledge: "A stream has stored the message.",
  confirm: "The spool removes and counts a message that a stream or the peer has confirmed.",
  fail: "A stream refuses the message, or does not answer in time.",
  withdraw:
    "The flight ends without a hold, as when the link is lost or the message's batch has failed.",
  remove:
    "A limit, a newer `latest` value, a filter, a purge or a damaged file removes the message.",
} as const;

export type MessageEvent = keyof typeof MESSAGE_EVENTS;

export const MESSAGE_STATES: StateTable<MessageState, MessageEvent> = {
  queued: {
    send: "inFlight",
    skip: "skipped",
    hold: "held",
    confirm: "gone",
    remove: "gone",
  },
  skipped: { rewind: "queued", hold: "held", remove: "gone" },
  held: {
    retry: "inFlight",
    release: "queued",
    uncover: "skipped",
    confirm: "gone",
    remove: "gone",
  },
  inFlight: {
    acknowledge: "acknowledged",
    confirm: "gone",
    fail: "held",
    withdraw: "queued",
    remove: "removedInFlight",
  },
  acknowledged: { confirm: "gone", remove: "removedInFlight" },
  removedInFlight: { confirm: "gone", fail: "gone", withdraw: "gone" },
  gone: {},
};

/** The collection and the description of each state in `docs/internals/lifecycle.md`. */
export const MESSAGE_PLACES: Readonly<
  Record<MessageState, { readonly collection: string; readonly meaning: string }>
> = {
  queued: {
    collection: "Cursor",
    meaning: "The cursor has yet to pass the message, or there is no link.",
  },
  skipped: {
    collection: "Skipped",
    meaning: "The message is behind the cursor, because the peer does not take it now.",
  },
  held: {
    collection: "Holds",
    meaning: "The message, or one on its subject, was not confirmed. Only a retry may send it.",
  },
  inFlight: { collection: "Flights", meaning: "The message awaits its confirmation." },
  acknowledged: {
    collection: "Flights",
    meaning:
      "The message has its acknowledgement, and waits for the ones that were sent before it.",
  },
  removedInFlight: {
    collection: "Flights",
    meaning:
      "The message is no longer stored, but may still arrive. Its outcome decides how it is counted.",
  },
  gone: { collection: "", meaning: "The message has left the spool, and was counted once." },
};
