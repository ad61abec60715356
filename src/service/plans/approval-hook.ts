/** Asks the operator's hook, such as a payment system, to approve a change of plan. */
import { fetchWithSystemRoots } from "../../transports/node/index.ts";
import type { ServiceLog } from "../store/account-store.ts";
import type { PlanChange } from "./plan-changes.ts";

const TIMEOUT = 5000;
const MAX_REASON = 200;

/** Resolves with null if approved, else with the reason. Only a 2xx status approves. */
export async function askHook(
  hook: string | null,
  change: PlanChange,
  log: ServiceLog,
): Promise<string | null> {
  if (hook === null) return null;
  const url = new URL(hook);
  const login = `${decoded(url.username)}:${decoded(url.password)}`;
  // The password goes into a header, so that no error message can show it.
  url.username = url.password = "";
  let answer: Response;
  try {
    answer = await fetchWithSystemRoots(url, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...(login !== ":" && { authorization: `Basic ${Buffer.from(login).toBase64()}` }),
      },
      body: JSON.stringify(change),
      signal: AbortSignal.timeout(TIMEOUT),
      redirect: "error",
    });
  } catch (error) {
    log("error", `The hook ${url.origin} does not answer: ${reasonOf(error)}`);
    return "the change could not be approved now: nothing was changed, try again later";
  }
  const isText = answer.headers.get("content-type")?.startsWith("text/plain") === true;
  const text = await beginningOf(answer, !answer.ok && isText ? MAX_REASON : 0);
  if (answer.ok) return null;
  return text === ""
    ? "the change of plan was not approved"
    : `the change of plan was refused: ${text}`;
}

/** Reads only the start of the body, which can have any size. */
async function beginningOf({ body }: Response, maxLength: number): Promise<string> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  try {
    while (text.length < maxLength) {
      const { value } = (await reader?.read()) ?? {};
      if (value === undefined) break;
      text += value;
    }
    await reader?.cancel();
  } catch {
    // The status alone decides.
  }
  return text.trim().slice(0, maxLength);
}

/** An aborted request has the reason as its cause. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
