/** Mails of the service: handed to a mail server, or written into a folder, a file each. */
import { randomUUID } from "node:crypto";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { MailOptions } from "../options.ts";
import type { Mail } from "./plan-changes.ts";

interface Envelope {
  readonly from: string;
  readonly to: string[];
}

const PATIENCE = 10_000;

/** Resolves when a mail server has taken the mail, or it is in the folder: `fallbackDir` if none is named. */
export async function sendMail(
  { smtp, from, dir }: MailOptions,
  fallbackDir: string,
  mail: Mail,
): Promise<void> {
  const text = messageText(mail, from);
  if (smtp === null) return writeMail(dir ?? fallbackDir, text);
  await deliver(smtp, { from: addressOf(from), to: [mail.to] }, text);
}

/** The one part of `nodemailer` that this takes; only services with a mail server load it. */
async function deliver(url: string, envelope: Envelope, text: string): Promise<void> {
  const { default: Connection } = await import("nodemailer/lib/smtp-connection");
  const { parseConnectionUrl } = await import("nodemailer/lib/shared");
  const { auth, ...server } = parseConnectionUrl(url);
  const connection = new Connection({
    ...server,
    connectionTimeout: PATIENCE,
    greetingTimeout: PATIENCE,
    socketTimeout: PATIENCE,
  });
  try {
    await new Promise<void>((resolve, reject) => {
      const then =
        (next: () => void) =>
        (error?: Error | null): void =>
          error ? reject(error) : next();
      const send = (): void => connection.send(envelope, text, then(resolve));
      connection.once("error", reject);
      connection.connect(
        then(() => (auth && connection.allowsAuth ? connection.login(auth, then(send)) : send())),
      );
    });
  } finally {
    connection.close();
  }
}

async function writeMail(dir: string, text: string): Promise<void> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const path = join(dir, `${Date.now()}-${randomUUID().slice(0, 8)}.eml`);
  // Whoever watches the folder finds whole mails only.
  await writeFile(`${path}.part`, text, { mode: 0o600 });
  await rename(`${path}.part`, path);
}

const addressOf = (from: string): string => /<([^<>]*)>\s*$/.exec(from)?.[1] ?? from.trim();

/** RFC 5322, with lines that programs and people can copy as they are. */
function messageText({ to, subject, text }: Mail, from: string): string {
  const domain = addressOf(from).split("@")[1] ?? "localhost";
  const headers = [
    `From: ${oneLine(from)}`,
    `To: ${oneLine(to)}`,
    `Subject: ${encodedWord(oneLine(subject))}`,
    `Date: ${new Date().toUTCString().replace("GMT", "+0000")}`,
    `Message-ID: <${randomUUID()}@${oneLine(domain)}>`,
    "MIME-Version: 1.0",
    "Content-Type: text/plain; charset=utf-8",
    "Content-Transfer-Encoding: 8bit",
  ];
  return [...headers, "", ...text.split(/\r?\n/)].join("\r\n");
}

const oneLine = (text: string): string => text.replaceAll(/[\r\n]+/g, " ");

function encodedWord(text: string): string {
  if (/^[\x20-\x7e]*$/.test(text)) return text;
  return `=?utf-8?B?${Buffer.from(text).toString("base64")}?=`;
}
