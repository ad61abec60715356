/** The server-wide counters. Each link has its own in addition. */
import { noCounts } from "./link/kinds.ts";

export class Counters {
  /** The current number of clients, and the total since the start. */
  clients = 0;
  totalClients = 0;
  readonly slowConsumers = noCounts();
  readonly staleConnections = noCounts();
  /** The messages and payload bytes dropped because a leaf link was full. */
  readonly dropped = { msgs: 0, bytes: 0 };
  /** The traffic totals of closed links. */
  readonly closed = { inMsgs: 0, inBytes: 0, outMsgs: 0, outBytes: 0 };
}
