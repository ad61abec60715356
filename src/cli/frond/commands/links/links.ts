/** `frond links`: shows every leaf link of a server, up or down, with its state in words. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { printable } from "../../../../core/index.ts";
import type { LinkzReport } from "../../../../monitoring/link-status.ts";
import { target } from "../../client/connect.ts";
import type { ReportSource } from "../../client/reports.ts";
import { errorText } from "../../errors.ts";
import { duration } from "../../flags.ts";
import { out, outLine } from "../../text/output.ts";
import { safeJson } from "../../text/peer-text.ts";
import { hasProblem, renderLinks } from "./table.ts";

const MIN_INTERVAL = 100;
const CLEAR_SCREEN = "\u001b[H\u001b[2J";

interface LinksFlags {
  readonly account?: string;
  readonly config?: string;
  readonly json?: boolean;
  readonly watch?: boolean;
  readonly interval?: number;
}

export function addLinks(program: Command): void {
  const command = program
    .command("links")
    .description("Show every leaf link, up or down, and why it is down")
    .option("-c, --config <file>", "The configuration file of the server to ask")
    .option("-A, --account <name>", "Show only the links of this account")
    .option("-w, --watch", "Refresh until interrupted")
    .option("--interval <duration>", "The time between refreshes (default: 1s)", duration)
    .option("-j, --json", "Print an array of /linkz reports; with --watch, one array per line")
    .addHelpText(
      "after",
      `
With -c, the server is asked at the monitoring port that its file names. Without -c, --server is
the monitoring URL of a Frond server (default: http://127.0.0.1:8222), or a client URL with a user
of the system account, which shows every Frond server that the account reaches.

The exit code is 1 if a link is down or has a fault, or if a spool is full or losing messages.
Warnings of a possible loss, disabled remotes and offline devices do not count;
frond fleet checks the devices.`,
    );
  command.action(async (flags: LinksFlags) => {
    // Imported lazily, so that other commands do not load the server's code.
    const { openSource } = await import("../../client/reports.ts");
    const source = await openSource<LinkzReport>(
      target(command),
      flags.config,
      "linkz",
      flags.account ?? "",
    );
    try {
      const reports = await source.read();
      if (flags.watch === true) await watch(source, flags, frame(reports, flags));
      outLine(flags.json === true ? safeJson(reports, 2) : renderLinks(reports));
      if (reports.some(hasProblem)) process.exitCode = 1;
    } finally {
      await source.close();
    }
  });
}

/** Refreshes until the process is interrupted. A server that stops answering is tried again. */
async function watch(
  source: ReportSource<LinkzReport>,
  flags: LinksFlags,
  first: string,
): Promise<never> {
  const clears = flags.json !== true && process.stdout.isTTY;
  for (let text = first; ;) {
    out(`${clears ? CLEAR_SCREEN : ""}${text}\n`);
    await sleep(Math.max(MIN_INTERVAL, flags.interval ?? 1000));
    try {
      text = frame(await source.read(), flags);
    } catch (error) {
      const reason = errorText(error);
      text = flags.json === true ? safeJson({ error: reason }, 0) : printable(reason);
    }
  }
}

function frame(reports: readonly LinkzReport[], flags: LinksFlags): string {
  return flags.json === true ? safeJson(reports, 0) : renderLinks(reports);
}
