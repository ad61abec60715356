/** The list of `frond` commands, in the order that `frond --help` shows them. */
import { addAuth } from "./commands/auth/auth.ts";
import { addBench } from "./commands/bench/bench.ts";
import { addCheck } from "./commands/check/check.ts";
import { addContext } from "./commands/context/context.ts";
import { addDoctor } from "./commands/doctor/doctor.ts";
import { addExplain } from "./commands/explain/explain.ts";
import { addFleet } from "./commands/fleet/fleet.ts";
import { addLatency } from "./commands/latency.ts";
import { addLinks } from "./commands/links/links.ts";
import { addPlan } from "./commands/service/plan.ts";
import { addPub } from "./commands/pub.ts";
import { addReply } from "./commands/reply.ts";
import { addRequest } from "./commands/request.ts";
import { addRtt } from "./commands/rtt.ts";
import { addService } from "./commands/service/service.ts";
import { addSpool } from "./commands/spool/spool.ts";
import { addSub } from "./commands/sub/sub.ts";
import { runFrond, type Verb } from "./program.ts";

export const VERBS: readonly Verb[] = [
  addAuth,
  addBench,
  addContext,
  addDoctor,
  addExplain,
  addFleet,
  addLatency,
  addLinks,
  addPlan,
  addPub,
  addReply,
  addRequest,
  addRtt,
  addCheck,
  addService,
  addSpool,
  addSub,
];

export const run = (args: readonly string[]): Promise<number> => runFrond(args, VERBS);
