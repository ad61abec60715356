/**
 * Runs the power cuts of `test/power` against this build, or measures loss and wear. It needs python3,
 * root and loop devices. FROND_SEED chooses the cuts, and FROND_SCALE multiplies their number.
 *
 *     node scripts/checks/power.mjs [--jobs N] [--only figures] [WORD…]
 */
import { runBlackBox } from "./black-box.mjs";

runBlackBox("power", 2);
