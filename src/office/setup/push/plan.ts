/** Decides what a push does for each device, from facts that have been read before. */
import { type Change, dependsOn } from "../../../fleet/contract/change.ts";
import type { RequestRow, RequestState, StreamDevice } from "../../../fleet/contract/rows.ts";
import { aheadText, changeId } from "../serials.ts";

/** A request that has carried the push's serial to a device. */
export interface Attempt extends Pick<RequestRow, "state" | "finished"> {
  /** `guarded` and `forced` have this folder's content. `unknown` was published without a record. */
  readonly content: "guarded" | "forced" | "other" | "unknown";
}

export interface Target {
  readonly serial: number;
  /** The `config_hash` of a device that runs this text. */
  readonly hash: string;
  readonly force: boolean;
}

export type Step =
  | { readonly action: "done" }
  /** `conflict`: the device has other content under the same serial. */
  | { readonly action: "fail" | "conflict"; readonly error: string }
  | { readonly action: "send" | "await"; readonly id: string };

export type DeviceFacts = Pick<
  StreamDevice,
  "state" | "version" | "config" | "config_hash" | "status_time"
>;

export const isOpen = ({ state }: { state: RequestState }): boolean =>
  state === "waiting" || state === "queued";

/** `attempts` has one place for each round of the serial's IDs. */
export function stepFor(
  device: DeviceFacts,
  attempts: readonly (Attempt | undefined)[],
  target: Target,
): Step {
  const [{ config = 0, config_hash: hash, version }, { serial }] = [device, target];
  // A program on such a device could answer in place of the server.
  if (device.config === undefined && version !== undefined)
    return { action: "fail", error: "it has no config_keys: install a new archive on it" };
  if (config > serial) return { action: "fail", error: aheadText(config) };
  const conflict: Step = {
    action: "conflict",
    error: `its serial ${serial} has other content, from another copy of this folder or an edit on the device. To replace that, add --force or --serial ${serial + 1}`,
  };
  if (config === serial) {
    const done = attempts.findLast((one) => one?.state === "done")?.content ?? "unknown";
    if (hash !== undefined && hash !== target.hash) return conflict;
    if (done !== "other") return { action: "done" };
    if (target.force || device.state !== "online") return conflict;
    // Otherwise the device compares the content itself, and answers a repeat of its own with `done`.
  }
  for (let round = 1; ; round++) {
    const [attempt, id] = [attempts[round - 1], changeId(serial, round)];
    if (attempt === undefined) return { action: "send", id };
    if (attempt.content === "other" && isOpen(attempt)) return conflict;
    if (!isUsedUp(attempt, device, target)) return { action: "await", id };
  }
}

function isUsedUp(
  attempt: Attempt,
  { status_time: reported = "" }: DeviceFacts,
  { force }: Target,
): boolean {
  if (attempt.content === "other" || attempt.content === "unknown") return true;
  if (isOpen(attempt)) return force && attempt.content === "guarded";
  // A status after `done` that still has an older serial comes from a device that was installed again.
  return attempt.state !== "done" || !(Date.parse(reported) < Date.parse(attempt.finished ?? ""));
}

/** Of a device's waiting changes, oldest first, those that `latest` replaces and does not depend on. */
export function replacedBy<T extends { readonly change: Change }>(
  latest: Change,
  waiting: readonly T[],
): T[] {
  const kept = [latest];
  return waiting.toReversed().filter(({ change }) => {
    const stays = change.serial > latest.serial || kept.some((later) => dependsOn(later, change));
    if (stays) kept.push(change);
    return !stays;
  });
}
