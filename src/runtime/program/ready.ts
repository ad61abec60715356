/** Implements the conditions of `server.ready` for leaf links and remote interest. */
import { outageError } from "../../monitoring/link-errors.ts";
import { type BaseEngine, utf8ToLatin1 } from "../../core/index.ts";
import { now } from "../clock.ts";
import type { LeafRemotes } from "../remotes/leaf-remotes.ts";
import { StartError, type StartErrorCode } from "../start-error.ts";
import { Timer } from "../timer.ts";

const POLL_INTERVAL = 10;

interface LeafServer {
  readonly engine: BaseEngine;
  readonly remotes: LeafRemotes;
  checkRunning(): void;
}

/** Resolves when every enabled remote is up. After `timeout` ms it rejects and names the others. */
export function linksReady(server: LeafServer, timeout: number): Promise<void> {
  return until(server, timeout, "LINKS_DOWN", () => {
    const down = server.remotes.all.filter(
      ({ options, state }) => !options.disabled && state !== "up",
    );
    if (down.length === 0) return null;
    const names = down.map(
      (remote) => `${remote.urls.join(",")} (${outageError(remote) || remote.state})`,
    );
    return `leaf links not up after ${timeout} ms: ${names.join("; ")}`;
  });
}

/** Resolves when `subject` has a subscriber behind a leaf link or on another cluster member. */
export function interestReady(
  server: LeafServer,
  { account, subject }: { readonly account: string; readonly subject: string },
  timeout: number,
): Promise<void> {
  return until(server, timeout, "NO_INTEREST", () => {
    const subs =
      server.engine.accounts.get(account)?.sublist.match(utf8ToLatin1(subject), []) ?? [];
    if (subs.some(({ link }) => link.kind.isServer)) return null;
    return `no other server subscribed to "${subject}" within ${timeout} ms`;
  });
}

/** Polls `fault`, which returns what is still missing, until it returns null. */
export async function until(
  server: LeafServer,
  timeout: number,
  code: StartErrorCode,
  fault: () => string | null,
): Promise<void> {
  const end = now() + timeout;
  for (let text = fault(); text !== null; text = fault()) {
    server.checkRunning();
    if (now() >= end) throw new StartError(code, text);
    await new Promise<void>((resolve) => void new Timer(resolve).after(POLL_INTERVAL));
  }
}
