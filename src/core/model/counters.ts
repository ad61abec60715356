/** What an engine counts besides what each link counts for itself. */
import { noCounts } from "./link/kinds.ts";

export class Counters {
  /** Clients now, and all that ever came. */
  clients = 0;
  totalClients = 0;
  readonly slowConsumers = noCounts();
  readonly staleConnections = noCounts();
  /** Messages that were not sent to leaf nodes since their links were full, and bytes of their payloads. */
  readonly dropped = { msgs: 0, bytes: 0 };
  /** What closed links had moved. */
  readonly closed = { inMsgs: 0, inBytes: 0, outMsgs: 0, outBytes: 0 };
}
