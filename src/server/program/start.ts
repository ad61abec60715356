/** Checks a program's options, and starts its server. */
import { mistakeWarnings } from "../../config/index.ts";
import { StartError } from "../../runtime/start-error.ts";
import { nodeHost } from "../../platform/host.ts";
import { refuseUnprotected } from "../login/peer-ports.ts";
import type { StandInDisks } from "../server-deps.ts";
import { FrondServer } from "../server.ts";
import { checkStart, type StartOptions } from "./start-options.ts";
import { requireStreamStore } from "./stream-store.ts";
import { WarningLog } from "./warning-log.ts";

export async function startInner(
  options: StartOptions,
  standInDisks?: StandInDisks,
): Promise<{ inner: FrondServer; log: WarningLog }> {
  const { loaded, log: sink, takesClients, authenticate, store } = checkStart(options, nodeHost());
  refuseUnprotected(loaded, authenticate !== null);
  requireStreamStore(loaded.options, standInDisks?.streams ?? store);
  const log = new WarningLog(loaded.options, sink, (text) => process.emitWarning(text));
  log.mistakes(mistakeWarnings(loaded.origin.places, { hasHook: authenticate !== null }));
  const inner = new FrondServer(loaded.options, {
    logger: log,
    origin: loaded.origin,
    takesClients,
    authenticate,
    defaultStore: store,
    standInDisks,
  });
  await inner.start();
  if (log.failure !== null) {
    await inner.stop();
    throw new StartError(
      "BAD_OPTIONS",
      `log: the function threw ${log.failure.message}`,
      log.failure,
    );
  }
  log.isRunning = true;
  return { inner, log };
}
