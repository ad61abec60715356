/** Mails over SMTP: what reaches the mail server, and what happens when it fails. */
import { doesNotMatch, equal, match, ok } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { accountJwt, crypto } from "./registry.ts";
import { issue, saved } from "../transports/x509.ts";
import { MailServer } from "./mail-server.ts";
import { Person, TestService } from "./rig.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";
import { newKey } from "../../../src/auth/index.ts";

/** A service that sends through this mail server. */
async function rigWith(t: TestContext, smtp: string, from = "us@example.com"): Promise<Rig> {
  const rig = await Rig.start(t);
  const mail = `mail { smtp: "${smtp}", from: "${from}" }`;
  await rig.reload((text) => text.replace(/\n {2}mail \{.*/, `\n  ${mail}`));
  return rig;
}

slowTest("the installed command logs in after STARTTLS, and mails a link that works", async (t) => {
  const certificate = issue({ subject: "/CN=mail", altNames: ["IP:127.0.0.1"] });
  const smtp = await MailServer.start(t, certificate);
  const person = new Person();
  await person.frond("service init ngs --nats -1 --leafnodes -1 --http -1");
  const conf = join(person.home, "ngs/service.conf");
  const mail = `mail { smtp: "smtp://me:s%40fe@127.0.0.1:${smtp.port}", from: "Us <us@example.com>" }`;
  writeFileSync(conf, readFileSync(conf, "utf8").replace(/\n {2}mail \{.*/, `\n  ${mail}`));
  const env = { SSL_CERT_FILE: saved(certificate).certFile };
  const service = await TestService.start(t, join(person.home, "ngs"), [], env);
  const url = await service.url();
  const account = newKey(crypto, "account");
  const body = accountJwt(account, { iat: Math.floor(Date.now() / 1000) });
  const pushed = await fetch(`${url}/jwt/v1/accounts/${account.key}`, { method: "POST", body });
  equal(pushed.status, 200);
  writeFileSync(join(person.home, "key"), account.seed);
  const flags = `--service ${url} --key key --plan Developer --email ann@example.com`;
  match(await person.frond(`plan edit ${flags}`), /verification mail sent to ann@example\.com/);
  const login = Buffer.from("\0me\0s@fe").toString("base64");
  ok(smtp.encrypted.includes(`AUTH PLAIN ${login}`));
  doesNotMatch(smtp.clear, /AUTH/);
  match(smtp.encrypted, /MAIL FROM:<us@example\.com>/);
  match(smtp.encrypted, /RCPT TO:<ann@example\.com>/);
  const token = /^\S+\/verify\?token=([\w-]+)\r$/m.exec(smtp.encrypted)?.[1];
  const confirmed = await fetch(`${url}/api/v1/verify`, {
    method: "POST",
    body: JSON.stringify({ token }),
  });
  equal(confirmed.status, 200);
  match(await person.frond(`plan show --service ${url} --key key`), /Plan: Developer/);
});

for (const query of ["", "?ignoreTLS=true&requireTLS=false&opportunisticTLS=true"]) {
  test(`a password is not sent without STARTTLS${query}`, async (t) => {
    const smtp = await MailServer.start(t);
    const rig = await rigWith(t, `smtp://me:secret@127.0.0.1:${smtp.port}${query}`);
    equal((await rig.edit(await rig.account(), "Developer", "ann@example.com")).status, 503);
    doesNotMatch(smtp.clear, /AUTH|MAIL/);
    match(rig.lines.join("\n"), /did not start TLS.*password was not sent/);
  });
}

slowTest("a password is not sent to a server with an unknown certificate", async (t) => {
  const smtp = await MailServer.start(t, issue({ subject: "/CN=x", altNames: ["IP:127.0.0.1"] }));
  const rig = await rigWith(t, `smtp://me:secret@127.0.0.1:${smtp.port}`);
  equal((await rig.edit(await rig.account(), "Developer", "ann@example.com")).status, 503);
  doesNotMatch(smtp.clear + smtp.encrypted, /AUTH/);
});

slowTest("names and domains are encoded, and headers hold no control character", async (t) => {
  const smtp = await MailServer.start(t);
  const from = String.raw`Grün,\x07 GmbH\r\nBcc: x <post@grün.example>`;
  const rig = await rigWith(t, `smtp://127.0.0.1:${smtp.port}`, from);
  equal((await rig.edit(await rig.account(), "Developer", "ann@Bücher.example")).status, 202);
  const headers = smtp.clear.slice(0, smtp.clear.indexOf("\r\n\r\n"));
  match(headers, /^[ -~\r\n]+$/);
  match(headers, /MAIL FROM:<post@xn--grn-ioa\.example>/);
  match(headers, /RCPT TO:<ann@xn--bcher-kva\.example>/);
  match(headers, /^From: =\?UTF-8\?Q\?Gr=C3=BCn=2C_+GmbH_Bcc=3A_x\?=\s+<post@xn--grn-ioa/m);
  match(headers, /^To: ann@xn--bcher-kva\.example/m);
});

slowTest("an address with a control or invisible character is refused", async (t) => {
  const rig = await Rig.start(t);
  const account = await rig.account();
  for (const odd of ["\0", "\x1b", "\x7f", "\x85", "\u202e", "\u200b", "\r\n"]) {
    for (const email of [`a${odd}n@example.com`, `ann@exam${odd}ple.com`]) {
      equal((await rig.edit(account, "Developer", email)).status, 400, JSON.stringify(email));
    }
  }
});

slowTest("a link stays valid when the mail server does not acknowledge in time", async (t) => {
  const smtp = await MailServer.start(t);
  smtp.answer = null;
  const rig = await rigWith(t, `smtp://127.0.0.1:${smtp.port}?socketTimeout=1000`);
  const account = await rig.account();
  equal((await rig.edit(account, "Developer", "ann@example.com")).status, 202);
  equal((await rig.verify(smtp.clear)).status, 200);
  equal(await rig.planOf(account), "Developer");
});

slowTest("a mail that the server refuses changes nothing", async (t) => {
  const smtp = await MailServer.start(t);
  smtp.answer = "554 no";
  const rig = await rigWith(t, `smtp://127.0.0.1:${smtp.port}`);
  equal((await rig.edit(await rig.account(), "Developer", "ann@example.com")).status, 503);
  equal((await rig.verify(smtp.clear)).status, 400);
});

for (const [url, isSent] of [
  ["smtp://127.0.0.1:PORT", true],
  ["smtp://127.0.0.1:PORT?requireTLS=true", false],
  ["smtp://me:secret@127.0.0.1:PORT", false],
] as const)
  test(`a relay with an untrusted certificate ${isSent ? "gets" : "gets no"} mail at ${url}`, async (t) => {
    const smtp = await MailServer.start(t, issue({ subject: "/CN=relay" }));
    const rig = await rigWith(t, url.replace("PORT", `${smtp.port}`));
    await rig.edit(await rig.account(), "Developer", "ann@example.com");
    equal(smtp.encrypted.includes("RCPT TO:<ann@example.com>"), isSent);
    doesNotMatch(smtp.clear + smtp.encrypted, /AUTH/);
  });
