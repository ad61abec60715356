/** Runs the commands that only send and receive messages. `scripts/compile/bundle.mjs` gives them a small file of their own. */
import { addPub } from "./commands/pub.ts";
import { addReply } from "./commands/reply.ts";
import { addRequest } from "./commands/request.ts";
import { addRtt } from "./commands/rtt.ts";
import { addSub } from "./commands/sub/sub.ts";
import { runFrond } from "./program.ts";

export const run = (args: readonly string[]): Promise<number> =>
  runFrond(args, [addPub, addReply, addRequest, addRtt, addSub]);
