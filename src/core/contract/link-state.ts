/**
 * The state machines of a link. `LINK_STATES` follows the protocol from the first byte to the
 * close. `TRANSPORT_STATES` follows the connection underneath, which can end in any phase while
 * input that was already read is still being parsed.
 */
import type { StateTable } from "./state-table.ts";

export type LinkPhase =
  | "awaitingConnect"
  | "anonymous"
  | "checkingConnect"
  | "authenticating"
  | "awaitingInfo"
  | "sendingConnect"
  | "accepted"
  | "registered"
  | "closing"
  | "closed";

export type LinkEvent =
  /** This server dialled, so the peer sends INFO first. */
  | "dial"
  /** A CONNECT arrived. */
  | "connect"
  /** A hub's INFO was accepted, and this server answers it. */
  | "answer"
  /** The authenticator will answer later. */
  | "wait"
  /** A route's CONNECT was accepted; its INFO is still to come. */
  | "admit"
  | "accept"
  /** The handshake with another server is complete. */
  | "register"
  /** A leaf node sent a second CONNECT. */
  | "unregister"
  | "close"
  | "end";

const CLOSES = { close: "closing" } as const;
const VERDICTS = { admit: "awaitingInfo", accept: "accepted" } as const;

export const LINK_STATES: StateTable<LinkPhase, LinkEvent> = {
  awaitingConnect: {
    dial: "awaitingInfo",
    connect: "checkingConnect",
    accept: "anonymous",
    ...CLOSES,
  },
  anonymous: { connect: "checkingConnect", ...CLOSES },
  checkingConnect: { wait: "authenticating", ...VERDICTS, ...CLOSES },
  authenticating: { ...VERDICTS, ...CLOSES },
  awaitingInfo: { answer: "sendingConnect", accept: "accepted", ...CLOSES },
  sendingConnect: { accept: "accepted", ...CLOSES },
  accepted: { connect: "checkingConnect", register: "registered", ...CLOSES },
  registered: { unregister: "accepted", ...CLOSES },
  closing: { end: "closed" },
  closed: {},
};

/** What the parser and the router need to know of a phase. Messages flow only while `active`. */
export type LinkState =
  | "awaitingInfo"
  | "awaitingConnect"
  | "authenticating"
  | "active"
  | "closing"
  | "closed";

/** The state that each phase belongs to. */
export const STATE_OF_PHASE: Readonly<Record<LinkPhase, LinkState>> = {
  awaitingConnect: "awaitingConnect",
  anonymous: "active",
  checkingConnect: "awaitingConnect",
  authenticating: "authenticating",
  awaitingInfo: "awaitingInfo",
  sendingConnect: "awaitingInfo",
  accepted: "active",
  registered: "active",
  closing: "closing",
  closed: "closed",
};

/** Only `docs/internals/lifecycle.md` has these texts, so bundles leave them out. */
export const LINK_PHASES: Readonly<Record<LinkPhase, string>> = {
  awaitingConnect: "The peer opened the connection and has not sent CONNECT.",
  anonymous: "A client of a server without authentication has not sent CONNECT, and need not.",
  checkingConnect: "The peer's CONNECT is being checked.",
  authenticating: "The authenticator answers later. Further input is buffered.",
  awaitingInfo: "A hub or cluster member must send INFO, and again after compression starts.",
  sendingConnect:
    "The hub's INFO was accepted. Without usable credentials the link is closed here.",
  accepted: "A client is logged in. A dialled leaf link waits here for the hub's second INFO.",
  registered: "The handshake with another server is complete, and interest is exchanged.",
  closing: "The link releases what it holds and takes no input.",
  closed: "The engine has forgotten the link.",
};

export type TransportPhase = "open" | "halfClosed" | "flushing" | "unpacking" | "disconnected";

export type TransportEvent =
  /** The peer sent its last byte, and some of its input is not processed yet. */
  | "halfClose"
  /** The peer sent its last byte, and all of its input is processed. */
  | "flush"
  /** The connection is lost while the driver still holds compressed input. */
  | "unpack"
  | "disconnect";

const LOSSES = { unpack: "unpacking", disconnect: "disconnected" } as const;

export const TRANSPORT_STATES: StateTable<TransportPhase, TransportEvent> = {
  open: { halfClose: "halfClosed", flush: "flushing", ...LOSSES },
  halfClosed: { flush: "flushing", ...LOSSES },
  flushing: LOSSES,
  unpacking: LOSSES,
  disconnected: LOSSES,
};

/** The description of each transport phase in `docs/internals/lifecycle.md`. */
export const TRANSPORT_PHASES: Readonly<Record<TransportPhase, string>> = {
  open: "Both directions work.",
  halfClosed: "The peer sends no more. Its last input waits for authentication or for its turn.",
  flushing: "All input is processed. The link closes once its pending output is written.",
  unpacking: "The connection is lost. The driver still delivers compressed input that it read.",
  disconnected: "The connection is lost. Remaining input is processed, and output is discarded.",
};
