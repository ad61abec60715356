/**
 * `frond publish SUBJECT [BODY]`: publishes one or more messages, or each line of standard input.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import type { BodyOptions } from "../text/bodies.ts";
import { addBodyFlags, sendAll } from "../text/bodies.ts";
import type { Link } from "../client/connect.ts";
import { target, withLink } from "../client/connect.ts";
import { countOf, duration } from "../flags.ts";
import { collect } from "../text/headers.ts";
import { TEMPLATE_HELP } from "../text/help.ts";
import { log, quote } from "../text/output.ts";

interface PubOptions extends BodyOptions {
  reply?: string;
  quiet?: boolean;
  sleep: number;
  jitter: number;
}

export function addPub(program: Command): void {
  const command = program
    .command("publish")
    .alias("pub")
    .description("Send a message, a series of messages, or the lines of standard input")
    .argument("<subject>", "The message's subject")
    .argument("[body]", "Message body, read from standard input if there is none")
    .option("--reply <subject>", "Ask receivers to answer on this subject")
    .option("-H, --header <K:V>", "Add a header, written as name:value; may be repeated", collect)
    .option("--count <count>", "How many times to send the message", countOf, 1)
    .option("--sleep <duration>", "Time from one message to the next", duration, 0)
    .option("--jitter <duration>", "Lengthen each --sleep by a random time below this", duration, 0)
    .option("-q, --quiet", "Show only errors");
  addBodyFlags(command)
    .addHelpText("after", TEMPLATE_HELP)
    .action(async (subject: string, body: string | undefined) => {
      await withLink(target(command), (link) => publish(link, subject, body, command.opts()));
    });
}

async function publish(
  link: Link,
  subject: string,
  body: string | undefined,
  options: PubOptions,
): Promise<void> {
  const pause = pauses(options.sleep, options.jitter);
  const reply = options.reply === undefined ? {} : { reply: options.reply };
  const isVerbose = options.quiet !== true;
  const feedback = { label: "Publishing", bar: isVerbose, input: isVerbose };
  await sendAll(subject, body, options, feedback, async (message, isSilent) => {
    await pause();
    link.nc.publish(message.subject, message.body, { ...reply, ...message.headers });
    await link.check();
    if (isSilent || !isVerbose) return;
    log(`Published ${message.body.length} bytes to ${quote(message.subject)}`);
  });
}

/** Creates a wait that spaces the starts of publishes by `sleep` plus up to `jitter`. */
function pauses(sleepMs: number, jitterMs: number): () => Promise<void> {
  let last: number | undefined;
  return async () => {
    if (last !== undefined) {
      const wait = sleepMs + Math.random() * jitterMs - (performance.now() - last);
      if (wait > 0) await sleep(wait);
    }
    last = performance.now();
  };
}
