/** What the code that creates a server gives it besides its options. */
import type { OptionsOrigin } from "../config/index.ts";
import type { DefaultStore } from "./jetstream/slot.ts";
import type { Logger } from "../runtime/logger.ts";
import type { LockedDisk } from "../runtime/spool/slot.ts";
import type { Disk } from "../storage/index.ts";
import type { ServerPlatform } from "../platform/platform.ts";
import type { Authenticate } from "./program/authenticate.ts";

/** A test server's replacements for the folders that its options do not name. */
export interface StandInDisks {
  readonly streams: Disk;
  readonly spools: LockedDisk;
}

export interface ServerDeps {
  /** The program's hook for logins. */
  readonly authenticate?: Authenticate | null;
  /** The Node platform by default. */
  readonly platform?: ServerPlatform;
  readonly logger: Logger;
  readonly origin: OptionsOrigin | null;
  /**
   * The command line that monitoring shows. By default it omits the embedding program's arguments.
   */
  readonly commandLine?: readonly string[];
  /** False opens no client port. Clients can still connect in-process or over WebSockets. */
  readonly takesClients?: boolean;
  /**
   * A folder of account JWTs that other code in this process maintains. The resolver reads them
   * from there and does not store copies.
   */
  readonly sharedTokens?: string;
  /** Where file streams go without a `store_dir`; the state directory by default. */
  readonly defaultStore?: DefaultStore;
  readonly standInDisks?: StandInDisks | undefined;
}
