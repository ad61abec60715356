/**
 * The table of `-ERR` texts, each with its close reason and log level. Clients and peers match on
 * these texts, so they must not change.
 */
import type { LogLevel } from "../contract/contract.ts";
import type { ClosedState } from "../contract/closed-state.ts";

interface WireError {
  readonly text: string;
  /** The close reason, or null if the link stays open. */
  readonly closes: ClosedState | null;
  /** The level at which the text is logged, or null if the caller logs its own text or nothing. */
  readonly logs: LogLevel | null;
}

const error = (text: string, closes: ClosedState | null, logs: LogLevel | null): WireError => ({
  text,
  closes,
  logs,
});

export const WIRE_ERRORS = {
  unknownOperation: error("Unknown Protocol Operation", "Protocol Violation", null),
  maxControlLine: error("maximum control line exceeded", "Maximum Control Line Exceeded", "error"),
  maxPayload: error("Maximum Payload Violation", "Maximum Message Payload Exceeded", null),
  authorization: error("Authorization Violation", "Authentication Failure", null),
  authTimeout: error("Authentication Timeout", "Authentication Timeout", "debug"),
  userExpired: error("User Authentication Expired", "Authentication Expired", "debug"),
  accountExpired: error("Account Authentication Expired", "Authentication Expired", "debug"),
  userRevoked: error("User Authentication Revoked", "Credentials Revoked", null),
  maxConnections: error("maximum connections exceeded", "Maximum Connections Exceeded", "error"),
  maxAccountConnections: error(
    "maximum account active connections exceeded",
    "Maximum Account Connections Exceeded",
    "error",
  ),
  maxSubscriptions: error("maximum subscriptions exceeded", null, "error"),
  invalidClientProtocol: error("invalid client protocol", "Bad Client Protocol Version", "error"),
  noRespondersNeedsHeaders: error(
    "no responders requires headers support",
    "No Responders Requires Headers",
    "error",
  ),
  throttled: error(
    "Connection throttling is active. Please try again later.",
    "Maximum Connections Exceeded",
    null,
  ),
  stale: error("Stale Connection", "Stale Connection", null),
  invalidSubject: error("Invalid Subject", null, null),
  longQueueName: error("Queue Name Or Subscription ID Too Long", null, null),
  invalidPublishSubject: error("Invalid Publish Subject", null, null),
  invalidSubscription: error("Invalid Subscription", null, null),
  leafWrongPort: error("attempted to connect to leaf node port", "Incorrect Port", "error"),
  routeWrongPort: error("attempted to connect to route port", "Incorrect Port", "error"),
  sameCluster: error("remote leafnode has same cluster name", "Cluster Names Identical", "error"),
  clusterSpaces: error("cluster name cannot contain spaces", "Protocol Violation", "error"),
  clusterReserved: error("cluster name is reserved", "Protocol Violation", "error"),
  duplicateLeaf: error(
    "Duplicate Remote LeafNode Connection",
    "Duplicate Remote LeafNode Connection",
    null,
  ),
  staleLeaf: error("Stale Leaf Node Connection - Closing", "Stale Connection", null),
} as const;

export type WireErrorName = keyof typeof WIRE_ERRORS;
