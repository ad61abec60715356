/** The parts of the spool that only a Node server loads. */
import { LeafSpools } from "../../../leaf/spool/leaf-spools.ts";
import type { SpoolExtras, SpoolServer } from "../../../leaf/spool/slot.ts";
import type { MovesHost } from "./folder-moves.ts";
import { adoptMovedSpools, rememberSpools } from "./moved-spools.ts";

export const spoolExtras = (server: SpoolServer & MovesHost): SpoolExtras => ({
  LeafSpools,
  adoptMovedSpools: (...rest) => adoptMovedSpools(server, ...rest),
  rememberSpools,
});
