/** A message that the server itself publishes. */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Account } from "./account/account.ts";
import type { Link } from "./link/link.ts";
import type { Imported } from "./message.ts";

export interface ServerMessage {
  readonly account: Account;
  /** The subject and the reply, as Latin-1 strings. */
  readonly subject: Latin1;
  readonly reply: Latin1;
  /** A header block with its final empty line, or null. */
  readonly header: Uint8Array | null;
  readonly payload: Uint8Array;
  /** The link on whose behalf it is sent. The message is not echoed to that leaf link. */
  readonly source: Link | null;
  /** Queue groups that may be served; null = all. */
  readonly queues: readonly string[] | null;
  /** How what `source` sent came into this account; not imported by default. */
  readonly imported?: Imported;
  readonly isMetric?: boolean;
  readonly isOfHub?: boolean;
  /** Called with the number of receivers. */
  readonly done?: (delivered: number) => void;
}
