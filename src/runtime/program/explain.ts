/** Implements `server.explain()`. */
import { finish, type Task } from "../../core/index.ts";
import { type Explanation, MonitorError } from "../../monitoring/index.ts";
import { StartError } from "../start-error.ts";

export function explainNow(explanation: Task<Explanation>): Explanation {
  try {
    return finish(explanation);
  } catch (error) {
    if (error instanceof MonitorError) throw new StartError("BAD_OPTIONS", error.message, error);
    throw error;
  }
}
