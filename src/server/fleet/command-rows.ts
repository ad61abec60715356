/** Lists a device's commands for its own dashboard, which needs no login and so gets no payloads or answers. */
import { latin1ToUtf8 } from "../../core/index.ts";
import type { Device } from "../../fleet/device/device.ts";
import type { Command } from "../../fleet/device/queue.ts";
import type { CommandRow } from "../../monitoring/dashboard/views.ts";

type State = Pick<CommandRow, "level" | "status">;

const UNSENT = "The result waits for the hub";
const FINISHED: State = { level: "off", status: "Finished" };
const OUTCOMES: Readonly<Record<string, State>> = {
  done: { level: "up", status: "Done" },
  failed: { level: "down", status: "Failed" },
  timeout: { level: "down", status: "Timed out" },
  expired: { level: "warning", status: "Expired" },
};

/** The open commands in their order, and then the finished requests, newest first. */
export function commandRows(device: Device): CommandRow[] {
  const { commands, results, finished, attempts, clock } = device.queue;
  const factsOf = (command: Command): Omit<CommandRow, keyof State> => ({
    id: command.request?.id ?? "",
    subject: latin1ToUtf8(command.subject),
    age: clock.ageOf(command),
  });
  const open = [...commands.values()].map((command): CommandRow => {
    const used = attempts.get(command) ?? 0;
    const waiting = used === 0 ? "Waiting for a program" : `Waiting after attempt ${used}`;
    const running = used > 1 ? `Running, attempt ${used}` : "Running";
    return {
      ...factsOf(command),
      level: "off",
      status: device.isRunning(command) ? running : waiting,
    };
  });
  const unsent = new Map([...results.values()].map((one) => [one.streamSeq, one.subject]));
  const recent = finished.toReversed().map(({ command, state }): CommandRow => {
    const { level, status } = OUTCOMES[state ?? ""] ?? FINISHED;
    const isUnsent = unsent.delete(command.streamSeq);
    return { ...factsOf(command), level, status: isUnsent ? `${status}. ${UNSENT}` : status };
  });
  const earlier = [...unsent.values()].toReversed().map((subject): CommandRow => {
    const id = subject.slice(subject.lastIndexOf(".") + 1);
    return { id, subject: "", age: null, level: "off", status: `${FINISHED.status}. ${UNSENT}` };
  });
  return [...open, ...recent, ...earlier];
}
