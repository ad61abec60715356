/** Asks a running server about a subject, at its monitoring port or through its system account. */
import type { Target } from "../../client/connect.ts";
import {
  connectToSystem,
  getEndpoint,
  givenMonitor,
  type Monitor,
  noSystemAnswer,
  replyData,
} from "../../client/monitoring.ts";
import type { Answer, Question } from "./explainz-types.ts";

export async function ask(to: Target, question: Question): Promise<Answer> {
  const timeout = to.globals.timeoutMs;
  const monitor = givenMonitor(to);
  if (monitor !== null) return askMonitor(monitor, question, timeout);
  const link = await connectToSystem(to);
  const reply = await link.nc
    .request("$SYS.REQ.SERVER.PING.EXPLAINZ", JSON.stringify(question), { timeout })
    .catch((error: unknown) => {
      throw noSystemAnswer(error);
    })
    .finally(() => link.close());
  return replyData(reply) as Answer;
}

export function askMonitor(monitor: Monitor, question: Question, timeout: number): Promise<Answer> {
  const query = { subject: question.subject, acc: question.account };
  return getEndpoint(monitor, "explainz", query, timeout);
}
