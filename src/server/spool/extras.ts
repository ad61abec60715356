/** The parts of the spool that only a Node server loads. */
import { LeafSpools } from "../../runtime/spool/leaf-spools.ts";
import type { SpoolExtras, SpoolServer } from "../../runtime/spool/slot.ts";
import { hasDefaultDirectory, type WantedSpool } from "../../runtime/spool/wanted.ts";
import type { MovesHost } from "./folder-moves.ts";
import { adoptMovedSpools, rememberSpools } from "./moved-spools.ts";

interface ExtrasServer extends SpoolServer, MovesHost {
  readonly standInDisks: object | undefined;
}

export function spoolExtras(server: ExtrasServer): SpoolExtras {
  // A test server must neither take over a real folder nor leave a trace of one.
  const isTested = (wanted: readonly WantedSpool[]): boolean =>
    server.standInDisks !== undefined && wanted.some(hasDefaultDirectory);
  return {
    LeafSpools,
    adoptMovedSpools: async (options, wanted, configFile) =>
      isTested(wanted) ? async () => {} : adoptMovedSpools(server, options, wanted, configFile),
    rememberSpools(options, wanted, configFile) {
      if (!isTested(wanted)) rememberSpools(options, wanted, configFile);
    },
  };
}
