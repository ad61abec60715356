/**
 * `frond bench pub|sub|service|request|reply`: measures a server's message throughput.
 *
 * All clients run on one thread of this process. With more than a few clients the benchmark itself
 * is the bottleneck, so the result is not the server's maximum.
 */
import type { Command } from "commander";
import type { BenchOptions } from "./clients.ts";
import { publishClient, requestClient, serveClient, subscribeClient } from "./clients.ts";
import type { BenchSample } from "./report.ts";
import { benchCsv, benchReport } from "./report.ts";
import type { Link } from "../../client/connect.ts";
import { connect, target } from "../../client/connect.ts";
import { formatDuration } from "../../../../core/index.ts";
import { CliError, errorText } from "../../errors.ts";
import { byteSize, countOf, duration } from "../../flags.ts";
import { collect } from "../../text/headers.ts";
import { bytes, commas, log, outLine } from "../../text/output.ts";
import { startProgress } from "../../text/progress.ts";
import { writeFileSync } from "node:fs";

/** One kind of benchmark: its labels and the function that runs one client. */
interface BenchKind {
  readonly label: string;
  readonly verb: string;
  readonly prefix: "P" | "S";
  /** Whether the messages are divided among the clients. Subscribers each receive all of them. */
  readonly shared: boolean;
  readonly run: typeof publishClient;
}

const PUB: BenchKind = {
  label: "Core NATS publisher",
  verb: "publishing",
  prefix: "P",
  shared: true,
  run: publishClient,
};
const SUB: BenchKind = {
  label: "Core NATS subscriber",
  verb: "expecting",
  prefix: "S",
  shared: false,
  run: subscribeClient,
};
const REQUEST: BenchKind = {
  label: "Core NATS service requester",
  verb: "requesting",
  prefix: "P",
  shared: true,
  run: requestClient,
};

export function addBench(program: Command): void {
  const bench = program
    .command("bench")
    .description("Measure how many messages or requests a server carries");
  const pub = subject(bench.command("pub").description("Measure the rate of publishing"));
  measured(common(sending(pub)), PUB, [pub]);
  const sub = subject(
    bench.command("sub").description("Measure the rate at which messages arrive"),
  );
  measured(
    common(sub.option("--multisubject", "Subscribe to the subjects below the given one")),
    SUB,
    [sub],
  );

  const service = common(
    bench.command("service").description("Measure requests and their replies"),
  );
  const request = subject(
    service
      .command("request")
      .description("Send requests one after another, and measure their rate"),
  );
  measured(sending(request), REQUEST, [service, request]);
  const serve = subject(
    service.command("serve").description("Answer the requests of 'bench service request'"),
  );
  served(serve, [service, serve]);

  const plainRequest = subject(
    bench.command("request").description("The same as 'bench service request'"),
  );
  measured(common(sending(plainRequest)), REQUEST, [plainRequest]);
  const plainReply = subject(
    bench.command("reply").description("The same as 'bench service serve'"),
  );
  served(common(plainReply), [plainReply]);
}

function subject(command: Command): Command {
  return command.argument("<subject>", "The subject of the measured messages");
}

function common(command: Command): Command {
  return command
    .option("--clients <count>", "How many connections work at the same time", countOf, 1)
    .option("--msgs <count>", "How many messages the run sends or expects", countOf, 100_000)
    .option("--size <size>", "Bytes in each payload, such as 128 or 4KB", byteSize, 128)
    .option("--sleep <duration>", "Sleep between messages or before a reply", duration, 0)
    .option("--progress", "Show a progress bar", true)
    .option("--no-progress")
    .option("--csv <file>", "Also write the results into this file, as CSV");
}

function sending(command: Command): Command {
  return command
    .option("--payload <file>", "Use this file's content as each payload")
    .option("-H, --header <K:V>", "Add a header, written as name:value; may be repeated", collect)
    .option("--multisubject", "Publish each message on a different subject")
    .option(
      "--multisubjectmax <count>",
      "How many subjects --multisubject uses; 0 for no limit",
      countOf,
      100_000,
    )
    .option(
      "--throughput <rate>",
      "Maximum messages per second, across all clients (0 for no limit)",
      countOf,
      0,
    )
    .option(
      "--duration <duration>",
      "Run about this long instead of --msgs (requires --throughput)",
      duration,
      0,
    );
}

function measured(command: Command, kind: BenchKind, flags: readonly Command[]): void {
  command.action(async (name: string) => {
    await measure(command, kind, name, mergedOptions(flags));
  });
}

function served(command: Command, flags: readonly Command[]): void {
  command.action(async (name: string) => {
    const options = mergedOptions(flags);
    log(`Starting Core NATS service server benchmark [${banner(options, name)}]`);
    const links = await connectAll(command, options.clients);
    links.forEach((link, i) => {
      serveClient(link, name, options);
      log(`[${i + 1}] Starting Core NATS service server, hit control-c to stop`);
    });
    for (const link of links) await link.check();
    await new Promise<void>((resolve) => {
      process.once("SIGINT", resolve);
    });
    for (const link of links) await link.close();
  });
}

function mergedOptions(commands: readonly Command[]): BenchOptions {
  const options: BenchOptions = Object.assign({}, ...commands.map((command) => command.opts()));
  if (options.clients < 1) throw new CliError("number of clients should be at least 1");
  if (options.duration > 0) {
    if (options.throughput <= 0) throw new CliError("--duration requires --throughput");
    options.msgs = Math.round((options.duration / 1000) * options.throughput);
  }
  if (options.msgs < 1) throw new CliError("number of messages should be at least 1");
  return options;
}

async function measure(
  command: Command,
  kind: BenchKind,
  name: string,
  options: BenchOptions,
): Promise<void> {
  if (kind.shared) options.clients = Math.min(options.clients, options.msgs);
  log(`Starting ${kind.label} benchmark [${banner(options, name)}]`);
  const links = await connectAll(command, options.clients);
  const shares = links.map((_, i) =>
    kind.shared ? share(options.msgs, links.length, i) : options.msgs,
  );
  const total = shares.reduce((sum, n) => sum + n, 0);
  shares.forEach((n, i) => {
    log(`[${i + 1}] Starting ${kind.label}, ${kind.verb} ${commas(n)} messages`);
  });
  const progress = startProgress(kind.label, total, options.progress);
  let samples: BenchSample[];
  try {
    let offset = 0;
    samples = await Promise.all(
      links.map((link, i) => {
        const messages = shares[i] ?? 0;
        const from = offset;
        offset += messages;
        return kind.run({ link, subject: name, options, messages, offset: from, progress });
      }),
    );
  } catch (error) {
    throw new CliError(errorText(error));
  } finally {
    progress.stop();
  }
  outLine();
  outLine(benchReport(kind.label, samples));
  if (options.csv !== undefined) {
    writeFileSync(options.csv, benchCsv(kind.prefix, samples), { mode: 0o600 });
    outLine(`Saved metric data in csv file ${options.csv}`);
  }
  for (const link of links) await link.close();
}

async function connectAll(command: Command, clients: number): Promise<Link[]> {
  const to = target(command);
  const links: Link[] = [];
  for (let i = 0; i < clients; i++) links.push(await connect(to));
  return links;
}

/** The number of messages for client `i`. The first clients take the remainder. */
function share(messages: number, clients: number, i: number): number {
  return Math.floor(messages / clients) + (i < messages % clients ? 1 : 0);
}

function banner(options: BenchOptions, name: string): string {
  return [
    `clients=${commas(options.clients)}`,
    `msg-size=${bytes(options.size)}`,
    `msgs=${commas(options.msgs)}`,
    `multi-subject=${String(options.multisubject === true)}`,
    `sleep=${formatDuration(options.sleep)}`,
    `subject=${name}`,
  ].join(", ");
}
