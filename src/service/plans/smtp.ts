/** Hands one message to a mail server. A password is sent only over TLS. */
import { Readable } from "node:stream";
import { parseConnectionUrl } from "nodemailer/lib/shared";
import SmtpConnection from "nodemailer/lib/smtp-connection";
import { dialOptions, systemRoots } from "../../transports/node/index.ts";

/** `unconfirmed`: the server got the whole message but did not answer, so it may still arrive. */
export type Delivery = "accepted" | "unconfirmed";

interface Envelope {
  readonly from: string;
  readonly to: string[];
}

const TIMEOUT = 10_000;

export async function deliver(url: string, envelope: Envelope, text: string): Promise<Delivery> {
  const { auth, ...server } = parseConnectionUrl(url);
  // Whoever could present a false certificate could also remove the offer of STARTTLS.
  const rejectUnauthorized = Boolean(auth ?? (server.secure || server["requireTLS"]));
  const connection = new SmtpConnection({
    connectionTimeout: TIMEOUT,
    greetingTimeout: TIMEOUT,
    socketTimeout: TIMEOUT,
    ...server,
    tls: {
      ...dialOptions(server.host ?? ""),
      ca: systemRoots(),
      rejectUnauthorized,
      ...server.tls,
    },
    // After the URL's own parameters, which must not turn this off.
    ...(auth && { requireTLS: true, ignoreTLS: false, opportunisticTLS: false }),
  });
  const message = Readable.from([Buffer.from(text)]);
  try {
    return await new Promise<Delivery>((resolve, reject) => {
      const failed = (error: Error): void => {
        const wasRefused = "responseCode" in error;
        if (message.readableEnded && !wasRefused) resolve("unconfirmed");
        else reject(auth && wasRefused && !connection.secure ? withoutTls(error) : error);
      };
      const then =
        (next: () => void) =>
        (error?: Error | null): void =>
          error ? failed(error) : next();
      const accepted = then(() => resolve("accepted"));
      const send = (): void => connection.send(envelope, message, accepted);
      connection.on("error", failed);
      connection.connect(
        then(() => (auth && connection.allowsAuth ? connection.login(auth, then(send)) : send())),
      );
    });
  } finally {
    connection.close();
  }
}

function withoutTls(cause: Error): Error {
  const text =
    "the mail server did not start TLS (STARTTLS), so the password was not sent: " +
    "use smtps://, or a URL without a password";
  return new Error(`${text} (${cause.message})`, { cause });
}
