/** The part of the engine that imports, exports and mappings depend on. */
import type { InternalLinks } from "../registry/internal-links.ts";
import type { RoutingHost } from "../routing/host.ts";

export interface SharingHost extends RoutingHost {
  readonly internal: InternalLinks;
}
