/** Maps process signals to a server's actions, with the names that nats-server logs for them. */

export interface SignalActions {
  /** Called with the signal's name before its action. */
  trapped(name: string): void;
  interrupt(): void;
  terminate(): void;
  reopen(): void;
  lameDuck(): void;
  reload(): void;
  /** Called for an uncaught error, after which the process must exit. */
  readonly crashed?: (error: unknown) => void;
}

type Action = Exclude<keyof SignalActions, "trapped" | "crashed">;

type Traps = readonly (readonly [NodeJS.Signals, string, Action])[];

const SIGNALS: Traps = [
  ["SIGINT", "interrupt", "interrupt"],
  ["SIGTERM", "terminated", "terminate"],
  // Listening for this signal also keeps Node from opening its debugger.
  ["SIGUSR1", "user defined signal 1", "reopen"],
  ["SIGUSR2", "user defined signal 2", "lameDuck"],
  ["SIGHUP", "hangup", "reload"],
];

/** Node's names for Ctrl+C, Ctrl+Break, and closing the console, after which Windows ends the process. */
const WINDOWS_SIGNALS: Traps = [
  ["SIGINT", "interrupt", "interrupt"],
  ["SIGBREAK", "interrupt", "interrupt"],
  ["SIGHUP", "terminated", "terminate"],
];

let trapped: SignalActions | null = null;

/** Installs the handlers for the rest of the process's life. A later call replaces the actions. */
export function trapSignals(actions: SignalActions): void {
  const before = trapped;
  trapped = actions;
  // Unhandled promise rejections arrive here too.
  if (before?.crashed) process.off("uncaughtException", before.crashed);
  if (actions.crashed) process.on("uncaughtException", actions.crashed);
  if (before !== null) return;
  for (const [signal, name, action] of process.platform === "win32" ? WINDOWS_SIGNALS : SIGNALS) {
    process.on(signal, () => {
      trapped?.trapped(name);
      trapped?.[action]();
    });
  }
}
