/** Mails over SMTP, from the program as it is installed to a mail server of the test's. */
import { equal, match, ok } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { newKey } from "../../src/service/setup/init.ts";
import { accountJwt, crypto } from "./book.ts";
import { Person, TestService } from "./rig.ts";

/** Takes every mail, and keeps all that it was told. */
async function mailServer(t: TestContext): Promise<{ port: number; heard: () => string }> {
  let heard = "";
  const serve = (socket: Socket): void => {
    let inData = false;
    socket.write("220 test\r\n");
    socket.setEncoding("utf8").on("error", () => undefined);
    socket.on("data", (chunk: string) => {
      heard += chunk;
      if (inData) {
        if (!heard.endsWith("\r\n.\r\n")) return;
        inData = false;
        socket.write("250 taken\r\n");
      } else if (/^DATA/im.test(chunk)) {
        inData = true;
        socket.write("354 go on\r\n");
      } else if (chunk.startsWith("EHLO")) socket.write("250-test\r\n250 AUTH PLAIN\r\n");
      else if (chunk.startsWith("AUTH")) socket.write("235 welcome\r\n");
      else socket.write("250 test\r\n");
    });
  };
  const server = createServer(serve).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return { port: (server.address() as AddressInfo).port, heard: () => heard };
}

test("a mail goes out through the mail server, with a link that is whole", async (t) => {
  const smtp = await mailServer(t);
  const person = new Person();
  await person.frond("service init ngs --nats -1 --leafnodes -1 --http -1");
  const conf = join(person.home, "ngs/service.conf");
  const mail = `mail { smtp: "smtp://me:s%40fe@127.0.0.1:${smtp.port}", from: "Us <us@example.com>" }`;
  writeFileSync(conf, readFileSync(conf, "utf8").replace(/\n {2}mail \{.*/, `\n  ${mail}`));
  const service = await TestService.start(t, join(person.home, "ngs"));
  const url = await service.url();
  const account = newKey(crypto, "account");
  const body = accountJwt(account, { iat: Math.floor(Date.now() / 1000) });
  const pushed = await fetch(`${url}/jwt/v1/accounts/${account.key}`, { method: "POST", body });
  equal(pushed.status, 200);
  writeFileSync(join(person.home, "key"), account.seed);
  const flags = `--service ${url} --key key --plan Developer --email ann@example.com`;
  match(await person.frond(`plan edit ${flags}`), /verification mail sent to ann@example\.com/);
  const login = Buffer.from("\0me\0s@fe").toString("base64");
  ok(smtp.heard().includes(`AUTH PLAIN ${login}`));
  match(smtp.heard(), /MAIL FROM:<us@example\.com>/);
  match(smtp.heard(), /RCPT TO:<ann@example\.com>/);
  const token = /^\S+\/verify\?token=([\w-]+)\r$/m.exec(smtp.heard())?.[1];
  const confirmed = await fetch(`${url}/api/v1/verify`, {
    method: "POST",
    body: JSON.stringify({ token }),
  });
  equal(confirmed.status, 200);
  match(await person.frond(`plan show --service ${url} --key key`), /Plan: Developer/);
});
