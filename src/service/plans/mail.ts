/** Formats the service's mails, and hands them to a mail server or writes them into a folder. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import MimeNode from "nodemailer/lib/mime-node";
import type { MailOptions } from "../options.ts";
import { mailboxOf, oneLine, readAddress } from "./mail-address.ts";
import { type Delivery, deliver } from "./smtp.ts";
import { makeFoldersDurably } from "../../platform/files/durable-folders.ts";
import { writeAtomically } from "../../platform/files/atomic-write.ts";

export interface Mail {
  readonly to: string;
  readonly subject: string;
  readonly text: string;
}

/** Rejects only if the mail cannot arrive. `fallbackDir` takes it when no destination is set. */
export async function sendMail(
  { smtp, from, dir }: MailOptions,
  fallbackDir: string,
  mail: Mail,
): Promise<Delivery> {
  const to = readAddress(mail.to);
  if (to === null) throw new Error(`${JSON.stringify(mail.to)} is not an e-mail address`);
  const sender = mailboxOf(from);
  const headers = new MimeNode("text/plain; charset=utf-8")
    .setHeader("From", sender)
    .setHeader("To", { name: "", address: to })
    .setHeader("Subject", oneLine(mail.subject))
    // Not quoted-printable, so that a link can be copied from the file as it is.
    .setHeader("Content-Transfer-Encoding", "8bit")
    .buildHeaders();
  const message = [headers, "", ...mail.text.split(/\r\n?|\n/)].join("\r\n");
  if (smtp !== null) return deliver(smtp, { from: sender.address, to: [to] }, message);
  await writeMail(dir ?? fallbackDir, message);
  return "accepted";
}

async function writeMail(dir: string, message: string): Promise<void> {
  makeFoldersDurably(dir, { keepsOwner: false });
  const path = join(dir, `${Date.now()}-${randomUUID().slice(0, 8)}.eml`);
  await writeAtomically(path, message);
}
