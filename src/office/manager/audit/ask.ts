/** Asks the devices that are online for a fresh status, because their last one may be an hour old. */
import { setTimeout as sleep } from "node:timers/promises";
import { readHistory, type SpoolHistory } from "../../../core/index.ts";
import { AUDIT_WAIT, auditSubject } from "../../../fleet/contract/repair.ts";
import { type JetStreamApi, withoutStacks } from "../api.ts";
import { protectInbox } from "../direct-answers.ts";
import { readStatuses, type Report } from "../statuses.ts";

const [MIN_POLL, MAX_POLL] = [20, 1000];
/** A refusal comes sooner. A device sends no reply. */
const REFUSAL_TIME = 1000;

export interface Account {
  /** Null if the device has not sent one. */
  readonly history: SpoolHistory | null;
  /** When the hub stored the status. */
  readonly time: number;
  /** It is the answer to this audit. */
  readonly isFresh: boolean;
}

function accountOf(report: Report | undefined, isNew: boolean): Account {
  const read = readHistory(report?.status?.history ?? "");
  const history = read !== null && read.origin.name !== "" && read.runs.length > 0 ? read : null;
  return { history, time: report?.time ?? 0, isFresh: isNew && (history?.asked ?? -1) >= 0 };
}

export async function readAccounts(
  api: JetStreamApi,
  names: readonly string[],
  online: readonly string[],
): Promise<Map<string, Account>> {
  const before = await readStatuses(api, names);
  const accounts = new Map(names.map((name) => [name, accountOf(before.get(name), false)]));
  // An earlier release would not answer.
  const pending = new Set(
    online.filter((name) => !/^[0-2]\./.test(before.get(name)?.status?.frond ?? "")),
  );
  for (const name of pending) {
    const options = { timeout: REFUSAL_TIME };
    withoutStacks(() => api.nc.request(auditSubject(name), "", options)).catch((error: unknown) => {
      if (!(error instanceof Error && error.name === "TimeoutError")) pending.delete(name);
    });
    protectInbox(api.nc);
  }
  const total = pending.size;
  let end = performance.now() + AUDIT_WAIT + api.timeout;
  for (let pause = MIN_POLL; pending.size > 0 && performance.now() < end; pause *= 1.5) {
    await sleep(Math.min(pause, MAX_POLL));
    for (const [name, report] of await readStatuses(api, [...pending])) {
      if (!pending.has(name) || report.time === before.get(name)?.time) continue;
      const account = accountOf(report, true);
      accounts.set(name, account);
      if (!account.isFresh && account.history !== null) continue;
      pending.delete(name);
      end = Math.max(end, performance.now() + api.timeout);
    }
    api.onProgress?.("Asking the devices", 1 - pending.size / total);
  }
  return accounts;
}
