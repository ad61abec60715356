/**
 * `frond request SUBJECT [BODY]`: sends a request and prints the replies.
 *
 * It fails at once if there are no responders, and after `--timeout` if no reply arrives. `nats`
 * exits with 0 in both cases.
 */
import type { Msg } from "@nats-io/transport-node";
import { createInbox } from "@nats-io/transport-node";
import type { Command } from "commander";
import { Option } from "commander";
import type { BodyOptions, Outgoing } from "../text/bodies.ts";
import { addBodyFlags, sendAll } from "../text/bodies.ts";
import type { Link } from "../client/connect.ts";
import { target, withLink } from "../client/connect.ts";
import { formatDuration } from "../../../core/index.ts";
import { CliError } from "../errors.ts";
import { countOf, duration } from "../flags.ts";
import { collect, headerLines } from "../text/headers.ts";
import { TEMPLATE_HELP } from "../text/help.ts";
import { printBody } from "../text/message-body.ts";
import { log, quote } from "../text/output.ts";

interface RequestOptions extends BodyOptions {
  raw?: boolean;
  replies: number;
  replyTimeout: number;
  waitForEmpty?: boolean;
  translate?: string;
}

export function addRequest(program: Command): void {
  const command = program
    .command("request")
    .alias("req")
    .description("Send a request and print the replies")
    .argument("<subject>", "The request's subject")
    .argument("[body]", "Message body, read from standard input if there is none")
    .option("-r, --raw", "Print only the body of each reply")
    .option("-H, --header <K:V>", "Add a header, written as name:value; may be repeated", collect)
    .option("--count <count>", "How many times to send the request", countOf, 1)
    .option(
      "--replies <count>",
      "How many replies to collect; 0 for all that arrive within --timeout",
      countOf,
      1,
    )
    .option(
      "--reply-timeout <duration>",
      "How long to wait for each further reply, beyond the average round trip",
      duration,
      300,
    )
    .option("--wait-for-empty", "Collect replies, and stop at the first one without a body")
    .option(
      "--translate <command>",
      "Pipe each body into this program, and print its output instead",
    )
    .addOption(
      new Option("-w, --wait", "Accepted for compatibility; a request always waits").hideHelp(),
    );
  addBodyFlags(command)
    .addHelpText("after", TEMPLATE_HELP)
    .action(async (subject: string, body: string | undefined) => {
      await withLink(target(command), (link) => requestAll(link, subject, body, command.opts()));
    });
}

async function requestAll(
  link: Link,
  subject: string,
  body: string | undefined,
  options: RequestOptions,
): Promise<void> {
  let unanswered = 0;
  const feedback = { label: "Requesting", bar: options.raw !== true, input: true };
  const fromInput = await sendAll(subject, body, options, feedback, async (message, isSilent) => {
    if ((await requestOnce(link, message, options, isSilent)) === 0) unanswered += 1;
  });
  // With a body from standard input, `nats` treats a timeout as success, and scripts rely on that.
  if (unanswered > 0 && !fromInput) {
    throw new CliError(
      `nats: timeout, no reply within ${formatDuration(link.target.globals.timeoutMs)}`,
    );
  }
}

/** Sends one request, prints its replies and returns their number. */
async function requestOnce(
  link: Link,
  message: Outgoing,
  options: RequestOptions,
  isSilent: boolean,
): Promise<number> {
  if (!options.raw && !isSilent) log(`Sending request on ${quote(message.subject)}`);
  const inbox = createInbox(link.inboxPrefix);
  const start = performance.now();
  const wanted = options.waitForEmpty === true ? Infinity : options.replies;
  let replies = 0;
  let rttSum = 0;
  await collectReplies(link, inbox, {
    send: () => {
      link.nc.publish(message.subject, message.body, { reply: inbox, ...message.headers });
    },
    onReply: (reply) => {
      const rtt = performance.now() - start;
      replies += 1;
      rttSum += rtt;
      if (!isSilent) show(reply, rtt, options);
      if (replies === wanted || (wanted > 0 && reply.data.length === 0)) return undefined;
      if (wanted === 0) return link.target.globals.timeoutMs - rtt;
      return rttSum / replies + options.replyTimeout;
    },
  });
  return replies;
}

function show(reply: Msg, rtt: number, options: RequestOptions): void {
  if (!options.raw) {
    log(`Received with rtt ${formatDuration(rtt)}`);
    const lines = headerLines(reply.headers);
    for (const line of lines) log(line);
    if (lines.length > 0) log("");
  }
  printBody(reply.data, options.translate, reply.subject);
}

/**
 * Subscribes to the inbox, sends the request and passes each reply to `onReply`. That returns how
 * long to wait for the next reply, or undefined to stop.
 */
async function collectReplies(
  link: Link,
  inbox: string,
  steps: { send: () => void; onReply: (reply: Msg) => number | undefined },
): Promise<void> {
  let finish: (error?: Error) => void = () => {};
  const done = new Promise<void>((resolve, reject) => {
    finish = (error) => {
      if (error === undefined) resolve();
      else reject(error);
    };
  });
  let timer = setTimeout(finish, link.target.globals.timeoutMs);
  const stopWatching = link.onError(finish);
  const subscription = link.nc.subscribe(inbox, {
    callback: (error, reply) => {
      clearTimeout(timer);
      if (error !== null) {
        finish(error);
      } else if (reply.headers?.code === 503 && reply.data.length === 0) {
        finish(new CliError("No responders are available"));
      } else {
        const wait = steps.onReply(reply);
        if (wait === undefined) {
          subscription.unsubscribe();
          finish();
        } else {
          timer = setTimeout(finish, Math.max(wait, 0));
        }
      }
    },
  });
  try {
    steps.send();
    await done;
  } finally {
    clearTimeout(timer);
    stopWatching();
    subscription.unsubscribe();
  }
}
