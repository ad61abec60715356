/** Runs `frond auth`, which needs no part of the server. `scripts/compile/bundle.mjs` gives it a small file of its own. */
import { addAuth } from "./commands/auth/auth.ts";
import { runFrond } from "./program.ts";

export const run = (args: readonly string[]): Promise<number> => runFrond(args, [addAuth]);
