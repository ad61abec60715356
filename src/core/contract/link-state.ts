/** The life of a link of any kind, from its transport to its end. */
import type { Life } from "./state-table.ts";

/**
 * `authenticating` waits for a verdict with reading paused; `closing` has been told to close and takes no more input.
 */
export type LinkState =
  | "awaitingInfo"
  | "awaitingConnect"
  | "authenticating"
  | "active"
  | "closing"
  | "closed";

export type LinkEvent =
  /** We dialled: the peer speaks first. */
  | "dial"
  /** The peer says who it is, maybe not for the first time. */
  | "connect"
  /** The verdict on it takes time. */
  | "wait"
  /** A peer that we let in is yet to say more: the other member of a cluster. */
  | "admit"
  | "accept"
  | "close"
  | "end";

const CLOSES = { close: "closing" } as const;

export const LINK_LIFE: Life<LinkState, LinkEvent> = {
  awaitingConnect: {
    ...CLOSES,
    dial: "awaitingInfo",
    connect: "awaitingConnect",
    wait: "authenticating",
    admit: "awaitingInfo",
    accept: "active",
  },
  awaitingInfo: { ...CLOSES, accept: "active" },
  authenticating: { ...CLOSES, admit: "awaitingInfo", accept: "active" },
  active: { ...CLOSES, connect: "awaitingConnect" },
  closing: { end: "closed" },
  closed: {},
};
