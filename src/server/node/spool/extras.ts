/** The parts of the spool that only a Node server loads. */
export { LeafSpools } from "../../../leaf/spool/leaf-spools.ts";
export { adoptMovedSpools, rememberSpools } from "./moved-spools.ts";
