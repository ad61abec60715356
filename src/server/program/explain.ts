/** Implements `server.explain()`. */
import { finish } from "../../core/index.ts";
import type { ExplainOptions, ExplainState } from "../../monitoring/endpoints/explainz.ts";
import { type Explanation, explainSubject, MonitorError } from "../../monitoring/index.ts";
import { StartError } from "../start-error.ts";

export function explainNow(state: ExplainState, options: ExplainOptions): Explanation {
  try {
    return finish(explainSubject(state, options));
  } catch (error) {
    if (error instanceof MonitorError) throw new StartError("BAD_OPTIONS", error.message, error);
    throw error;
  }
}
