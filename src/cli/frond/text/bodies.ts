/**
 * Produces the messages of `pub` and `request`. A body comes from the command line, from all of
 * standard input, or from each of its lines. It is sent `--count` times, with templates expanded in
 * the body, subject and headers.
 */
import type { MsgHdrs } from "@nats-io/transport-node";
import type { Command } from "commander";
import { Option } from "commander";
import { messageHeaders } from "./headers.ts";
import { log } from "./output.ts";
import { QUIET_ABOVE, startProgress } from "./progress.ts";
import type { TemplateFunctions } from "./templates.ts";
import { messageFunctions, renderBytes, renderText } from "./templates.ts";
import { errorText } from "../errors.ts";

/** The flags both commands share. */
export interface BodyOptions {
  header?: string[];
  count: number;
  forceStdin?: boolean;
  sendOn: "eof" | "newline";
  templates: boolean;
}

/** Declares the flags of `BodyOptions`, except `--header` and `--count`. */
export function addBodyFlags(command: Command): Command {
  return command
    .option("--force-stdin", "Read the body from standard input, even if that is a terminal")
    .addOption(
      new Option("--send-on <when>", "Send standard input line by line, or whole as one message")
        .choices(["newline", "eof"])
        .default("eof"),
    )
    .option(
      "--templates",
      "Expand {{...}} in the subject and body; --no-templates sends them as typed",
      true,
    )
    .option("--no-templates");
}

export interface Outgoing {
  readonly subject: string;
  readonly body: Uint8Array;
  readonly headers: { readonly headers?: MsgHdrs };
}

/**
 * What a command prints: `bar` enables the progress bar, and `input` the notice about reading
 * stdin.
 */
interface Feedback {
  readonly label: string;
  readonly bar: boolean;
  readonly input: boolean;
}

/**
 * Passes every message to `send`, with `isSilent` set while a progress bar is shown. Returns
 * whether the bodies came from standard input.
 */
export async function sendAll(
  subject: string,
  body: string | undefined,
  options: BodyOptions,
  feedback: Feedback,
  send: (message: Outgoing, isSilent: boolean) => Promise<void>,
): Promise<boolean> {
  const count = Math.max(options.count, 1);
  const fromInput = readsStandardInput(body, options.forceStdin === true);
  if (fromInput && feedback.input) log("Reading payload from STDIN");
  const hasBar = count > QUIET_ABOVE && feedback.bar;
  const progress = startProgress(feedback.label, count, hasBar);
  try {
    for await (const each of bodies(body, options, fromInput)) {
      for (let i = 1; i <= count; i++) {
        await send(outgoing(subject, each, i, options), hasBar);
        progress.advance();
      }
    }
  } finally {
    progress.stop();
  }
  return fromInput;
}

function outgoing(subject: string, body: Uint8Array, i: number, options: BodyOptions): Outgoing {
  const functions = messageFunctions(i);
  const message = rendered(subject, body, functions, options.templates);
  const headers = messageHeaders(options.header ?? [], functions);
  return { ...message, headers: headers === undefined ? {} : { headers } };
}

/** Whether to read the body from standard input, which happens only if no body was given. */
function readsStandardInput(body: string | undefined, force: boolean): boolean {
  if (body !== undefined) return false;
  return force || !process.stdin.isTTY || process.stdout.isTTY;
}

/** Yields each body. `fromInput` is the result of `readsStandardInput`. */
async function* bodies(
  body: string | undefined,
  options: BodyOptions,
  fromInput: boolean,
): AsyncGenerator<Uint8Array> {
  if (!fromInput) {
    yield Buffer.from(body ?? "");
  } else if (options.sendOn === "newline") {
    yield* lines(process.stdin);
  } else {
    const chunks: Buffer[] = [];
    for await (const chunk of process.stdin) chunks.push(Buffer.from(chunk));
    yield Buffer.concat(chunks);
  }
}

/** Yields lines without their line endings, including a non-empty unterminated last line. */
async function* lines(input: NodeJS.ReadableStream): AsyncGenerator<Uint8Array> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of input) {
    rest = Buffer.concat([rest, Buffer.from(chunk)]);
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      yield rest.subarray(0, rest[end - 1] === 13 ? end - 1 : end);
      rest = rest.subarray(end + 1);
    }
  }
  if (rest.length > 0) yield rest;
}

/**
 * Expands the templates in the subject and body. An error is logged and leaves the text unchanged.
 */
function rendered(
  subject: string,
  body: Uint8Array,
  functions: TemplateFunctions,
  enabled: boolean,
): { subject: string; body: Uint8Array } {
  if (!enabled) return { subject, body };
  return {
    subject: attempt("subject", subject, () => renderText(subject, functions)),
    body: attempt("body", body, () => renderBytes(body, functions)),
  };
}

/** Returns the result of `render`. If it throws, logs the error and returns `untouched`. */
export function attempt<T>(what: string, untouched: T, render: () => T): T {
  try {
    return render();
  } catch (error) {
    log(`Could not parse ${what} template: ${errorText(error)}`);
    return untouched;
  }
}
