/** `frond spool ls|peek|purge|resend`: shows, empties and refills spools, whether their server runs or not. */
import type { Command } from "commander";
import { formatDuration, isValidSubject, printable, utf8ToLatin1 } from "../../../../core/index.ts";
import { lossesJson } from "../../../../monitoring/spools.ts";
import type { SpooledMessage } from "../../../../spool/index.ts";
import { CliError } from "../../errors.ts";
import { countOf, moment } from "../../flags.ts";
import { bytes, commas, outLine, renderTable, toJson } from "../../text/output.ts";
import type { FoundSpools, Place } from "./files.ts";

interface Flags extends Place {
  readonly json?: boolean;
  readonly subject?: string;
  readonly count?: number;
}

export function addSpool(program: Command): void {
  const spool = program
    .command("spool")
    .description("Show and empty the spools that keep messages for leaf links");
  const verb = (name: string, description: string): Command =>
    spool
      .command(name)
      .description(description)
      .argument("[dir]", "A spool directory, or the folder of one spool (default: ./spool)")
      .option("-c, --config <file>", "Use the spool directories of this configuration file")
      .option("--peer <text>", "Only the spool of this remote address, leaf user or leaf name")
      .option("-j, --json", "Print the result as JSON");
  verb("ls", "List spools with their size and oldest message").alias("list").action(list);
  verb("peek", "Show the oldest messages without removing them")
    .option("--subject <subject>", "Only messages on this subject, which may have wildcards")
    .option("-n, --count <number>", "How many messages to show", countOf, 10)
    .action(peek);
  verb("purge", "Remove messages, so that they are never sent")
    .option("--subject <subject>", "Only messages on this subject, which may have wildcards")
    .option("-f, --force", "Purge every spool that is found, if there are several")
    .action(purge);
  verb("resend", "Send the delivered messages of a period again, if keep_delivered has kept them")
    .requiredOption("--since <time>", "Published since this age or date (UTC)", moment)
    .option("--until <time>", "Published before this age or date (UTC)", moment)
    .option("-f, --force", "Resend from every spool that is found, if there are several")
    .addHelpText("after", "\nExample:\n  frond spool resend -c server.conf --since 2h")
    .action(resend);
}

/** The import is dynamic, so that other verbs do not load the storage. */
async function find(dir: string | undefined, flags: Flags): Promise<FoundSpools> {
  if (!isValidSubject(utf8ToLatin1(flags.subject ?? ">"))) {
    throw new CliError(`"${flags.subject}" is not a valid subject`);
  }
  return (await import("./files.ts")).findSpools(dir, flags);
}

const age = (millis: number): string => formatDuration(Math.floor(millis / 1000) * 1000);

async function list(dir: string | undefined, flags: Flags): Promise<void> {
  const spools = (await find(dir, flags)).spools.flatMap((spool) => {
    const queue = spool.readOrWarn();
    if (queue === null) return [];
    const { peer, account, path } = spool;
    const size = { msgs: queue.count, bytes: queue.bytes };
    const losses = lossesJson(queue.history);
    return { peer, account, ...size, oldest_age: age(queue.oldestAge), losses, path };
  });
  if (flags.json === true) return outLine(toJson(spools));
  if (spools.length === 0) return process.exitCode ? undefined : outLine("No spools found");
  const rows = spools.map((one) => [
    printable(one.peer),
    printable(one.account),
    commas(one.msgs),
    bytes(one.bytes),
    one.oldest_age,
    one.path,
  ]);
  const headings = ["Peer", "Account", "Messages", "Size", "Oldest", "Folder"];
  outLine(renderTable({ title: "Spools", headings, rows }));
}

async function peek(dir: string | undefined, flags: Flags): Promise<void> {
  const found = (await find(dir, flags)).spools.flatMap((spool) =>
    (spool.readOrWarn()?.peek(flags.count ?? 10, flags.subject) ?? []).map((message) => ({
      peer: spool.peer,
      message,
    })),
  );
  if (flags.json === true) return outLine(toJson(found.map(messageJson)));
  if (found.length === 0) outLine("No messages found");
  for (const { peer, message } of found) {
    const reply = message.reply === "" ? "" : ` with reply "${message.reply}"`;
    const title = `[#${message.seq}] "${message.subject}"${reply} for ${peer}`;
    const headers = message.header.split("\r\n").slice(1, -2);
    const body = textOf(message).split("\n");
    for (const line of [`${title}, ${age(message.age)} old`, ...headers, "", ...body, ""]) {
      outLine(printable(line));
    }
  }
}

const textOf = ({ payload }: SpooledMessage): string => Buffer.from(payload).toString("utf8");

function messageJson({ peer, message }: { peer: string; message: SpooledMessage }): object {
  const { seq, subject, reply, header, payload } = message;
  const data = payload.toBase64();
  return { peer, seq, subject, reply, age: age(message.age), header, text: textOf(message), data };
}

async function purge(dir: string | undefined, flags: Flags & { force?: boolean }): Promise<void> {
  const { spools, unreadable } = await find(dir, flags);
  if (spools.length === 0) throw new CliError("no spools found");
  if (spools.length > 1 && flags.force !== true) {
    const peers = spools.map(({ peer }) => peer).join("; ");
    throw new CliError(`found spools for ${peers}: choose one with --peer, or all with --force`);
  }
  if (unreadable.length > 0 && !flags.peer && flags.force !== true) {
    throw new CliError(
      `found the spool for ${spools[0]?.peer} and the unreadable ${unreadable.join("; ")}: ` +
        "choose the first with --peer, or delete the unreadable folder",
    );
  }
  const results = [];
  for (const spool of spools) {
    results.push({ peer: spool.peer, purged: await spool.purge(flags.subject ?? ">") });
  }
  if (flags.json === true) return outLine(toJson(results));
  for (const { peer, purged } of results) {
    outLine(`Purged ${commas(purged)} messages from the spool for ${printable(peer)}`);
  }
}

interface ResendFlags extends Flags {
  readonly since: Date | number;
  readonly until?: Date | number;
  readonly force?: boolean;
}

async function resend(dir: string | undefined, flags: ResendFlags): Promise<void> {
  const now = Date.now();
  const dateOf = (time: Date | number): number =>
    typeof time === "number" ? now - time : time.getTime();
  const period = { since: dateOf(flags.since), until: dateOf(flags.until ?? 0) };
  if (period.since >= period.until) throw new CliError("--since must be before --until");
  const { spools } = await find(dir, flags);
  if (spools.length === 0) throw new CliError("no spools found");
  if (spools.length > 1 && flags.force !== true) {
    const peers = spools.map(({ peer }) => peer).join("; ");
    throw new CliError(`found spools for ${peers}: choose one with --peer, or all with --force`);
  }
  const results = spools.map((spool) => ({ peer: spool.peer, resent: spool.resend(period) }));
  if (flags.json === true) return outLine(toJson(results));
  for (const { peer, resent } of results) {
    const spool = `The spool for ${printable(peer)}`;
    outLine(
      resent === 0
        ? `${spool} has kept no message of this period`
        : `${spool} sends ${commas(resent)} messages again, as soon as its server runs`,
    );
  }
}
