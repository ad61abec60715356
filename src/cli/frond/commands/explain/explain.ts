/**
 * `frond explain SUBJECT`: shows whether a message would cross each link of a server, in each
 * direction, and names every rule that stops it, with its place in the configuration.
 */
import type { Command } from "commander";
import { target } from "../../client/connect.ts";
import { colour, outLine, toJson } from "../../text/output.ts";
import type { Answer, Verdict } from "./explainz-types.ts";

interface ExplainFlags {
  readonly account?: string;
  readonly config?: string;
  readonly json?: boolean;
}

export function addExplain(program: Command): void {
  const command = program
    .command("explain")
    .description(
      "Show whether a message would cross each leaf link, route and gateway, and which rules block it",
    )
    .argument("<subject>", "The subject that a message would be published to")
    .option("-c, --config <file>", "The configuration file of the server to ask")
    .option(
      "-A, --account <name>",
      "The account it would be published in (default: $G; with -c, that of the first remote)",
    )
    .option("-j, --json", "Print the result as JSON")
    .addHelpText(
      "after",
      `
With -c, the server is asked at the monitoring port that its file names. If it cannot be asked,
only the file's rules are checked. Without -c, --server is the monitoring URL of a Frond server
(http://host:8222), or its client URL with a user of the system account.

The exit code is 0 if the server says that the message crosses every link outwards and reaches
every other member and every other cluster, else 1.`,
    );
  command.action(async (subject: string, flags: ExplainFlags) => {
    const answer = await answerFor(command, subject, flags);
    if (flags.json === true) outLine(toJson(answer));
    else print(answer);
    const ways = [...answer.links, ...(answer.members ?? []), ...(answer.gateways ?? [])];
    const crosses = ways.length > 0 && ways.every(({ out }) => out.crosses);
    if (!crosses || answer.from_file === true) process.exitCode = 1;
  });
}

/** The imports are dynamic, so that other verbs do not load the server's parts. */
async function answerFor(command: Command, subject: string, flags: ExplainFlags): Promise<Answer> {
  const { account, config } = flags;
  const to = target(command);
  if (config !== undefined) {
    return (await import("./config-file.ts")).askByFile(to, config, subject, account);
  }
  return (await import("./query-server.ts")).ask(to, { subject, account: account ?? "$G" });
}

function print(answer: Answer): void {
  const { account, subject, links, members = [] } = answer;
  const passes = answer.from_file === true ? "allowed" : "crosses";
  outLine(
    `${colour("bold", JSON.stringify(subject))} in account ${account} at ${answer.server_name}\n`,
  );
  if (!answer.account_known) outLine(`There is no account ${account} at this server.`);
  else if (links.length === 0) outLine(`Account ${account} has no leaf links here.`);
  for (const link of links) {
    const name = link.remote_server ?? "";
    const there = link.remote_account === undefined ? "" : `, account ${link.remote_account}`;
    const peer = name === "" ? link.url : `${name} (${link.url}${there})`;
    const kind = link.remote_id === null ? "accepted" : `remote ${link.remote_id}`;
    const state = colour(link.state === "up" ? "green" : "red", link.state);
    const past = link.last_error === undefined ? "" : `, last error: ${link.last_error}`;
    outLine(`${peer}: ${kind}, ${state}${past}`);
    printVerdict("published here ", link.out, passes);
    printVerdict("published there", link.in, passes);
    outLine();
  }
  const peers = [
    ...members.map((member) => ({ ...member, role: "member of the cluster" })),
    ...(answer.gateways ?? []).map((gateway) => ({ ...gateway, role: "cluster behind a gateway" })),
  ];
  for (const member of peers) {
    outLine(`${member.name}: ${member.role}`);
    printVerdict("published here ", member.out, passes);
    printVerdict("published there", member.in, passes);
    outLine();
  }
  for (const note of answer.notes ?? []) outLine(`Note: ${note}.`);
}

function printVerdict(what: string, verdict: Verdict, passes: string): void {
  const word = verdict.crosses ? colour("green", passes) : colour("red", "stopped");
  const note = verdict.note === undefined ? "" : ` (${verdict.note})`;
  outLine(`  ${what}  ${word}${note}`);
  for (const { rule, text, where } of verdict.reasons ?? []) {
    outLine(`    ${colour("cyan", rule)}: ${text}${where === undefined ? "" : `  ${where}`}`);
  }
}
