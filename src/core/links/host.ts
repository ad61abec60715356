/** What the protocols of links ask of the engine. */
import type { Authenticator, AuthVerdict } from "../contract/contract.ts";
import type { Link } from "../model/link/link.ts";
import type { SharingHost } from "../sharing/host.ts";

export interface LinksHost extends SharingHost {
  readonly authenticator: Authenticator;
  /** A verdict that had to wait is there. */
  authenticated(link: Link, verdict: AuthVerdict): void;
  /** Sends out what was produced outside a call of the driver's. */
  flush(): void;
}
