/** An SMTP server for tests, which records everything that it receives. */
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { TLSSocket } from "node:tls";
import type { Certificate } from "../transports/x509.ts";

export class MailServer {
  port = 0;
  /** What arrived before and after STARTTLS. */
  clear = "";
  encrypted = "";
  /** The answer to a whole message; null for none. */
  answer: string | null = "250 accepted";
  readonly #certificate: Certificate | undefined;

  private constructor(certificate?: Certificate) {
    this.#certificate = certificate;
  }

  /** With a certificate, the server offers STARTTLS. */
  static async start(t: TestContext, certificate?: Certificate): Promise<MailServer> {
    const mail = new MailServer(certificate);
    const server = createServer((socket) => {
      socket.write("220 test\r\n");
      mail.#serve(socket);
    }).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
    mail.port = (server.address() as AddressInfo).port;
    return mail;
  }

  #serve(socket: Socket): void {
    const side = socket instanceof TLSSocket ? "encrypted" : "clear";
    const certificate = side === "clear" ? this.#certificate : undefined;
    const reply = (text: string): void => void socket.write(`${text}\r\n`);
    let inData = false;
    socket.on("error", () => undefined);
    socket.on("data", (bytes: Buffer) => {
      const chunk = bytes.toString();
      this[side] += chunk;
      if (inData) {
        inData = !this[side].endsWith("\r\n.\r\n");
        if (!inData && this.answer !== null) reply(this.answer);
      } else if (chunk.startsWith("DATA")) {
        inData = true;
        reply("354 go on");
      } else if (chunk.startsWith("EHLO")) {
        reply(`250-test\r\n${certificate ? "250-STARTTLS\r\n" : ""}250 AUTH PLAIN`);
      } else if (chunk.startsWith("STARTTLS") && certificate) {
        reply("220 go on");
        socket.removeAllListeners("data");
        const { cert, key } = certificate;
        this.#serve(new TLSSocket(socket, { isServer: true, cert, key }));
      } else if (chunk.startsWith("STARTTLS")) reply("502 unknown command");
      else reply(chunk.startsWith("AUTH") ? "235 welcome" : "250 test");
    });
  }
}
