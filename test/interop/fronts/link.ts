/** A leaf link with a device's real login, for what no real device would send, and for many links at little cost. */
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { credsAuthenticator } from "@nats-io/transport-node";
import { DEVICE_CREDS, readArchive } from "../../../src/office/setup/archive.ts";
import type { Site } from "../generated/site.ts";
import type { Machine } from "./site.ts";

async function credsOf(site: Site, user: string): Promise<Uint8Array> {
  const { files } = await readArchive(join(site.dir, `acme/devices/${user}.tar`));
  return Buffer.from(files[DEVICE_CREDS] ?? "");
}

export class RawLink {
  received = "";
  readonly socket: TLSSocket;
  readonly #waiting: (() => void)[] = [];
  #unfinishedLine = "";

  /** Resolves when the front has accepted the login, or has closed the link. */
  static async open(t: TestContext, front: Machine, user: string, name = user): Promise<RawLink> {
    const { site, host } = front;
    const authenticate = credsAuthenticator(await credsOf(site, user));
    const plain = connectTcp(site.ports.leafPort, host);
    const [info] = await once(plain, "data");
    const { nonce } = JSON.parse(String(info).slice("INFO ".length));
    const link = new RawLink(connectTls({ socket: plain, host, ca: site.read("acme/ca.pem") }));
    t.after(() => link.socket.destroy());
    const login = { ...(await authenticate(nonce)), name, remote_account: "$G", headers: true };
    await link.send(`CONNECT ${JSON.stringify({ ...login, isolate: true })}\r\n`);
    return link;
  }

  private constructor(socket: TLSSocket) {
    this.socket = socket;
    socket.setEncoding("latin1").setNoDelay(true);
    socket.on("data", (text: string) => this.#read(text));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#waiting.splice(0).forEach((resolve) => resolve()));
  }

  get isClosed(): boolean {
    return this.socket.destroyed;
  }

  /** Sends the text and a PING. Resolves at the PONG, or when the link is closed. */
  send(text = ""): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    this.socket.write(`${text}PING\r\n`);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #read(text: string): void {
    this.received += text;
    const lines = (this.#unfinishedLine + text).split("\r\n");
    this.#unfinishedLine = lines.pop() ?? "";
    for (const line of lines) {
      if (line === "PING") this.socket.write("PONG\r\n");
      if (line === "PONG") this.#waiting.shift()?.();
    }
  }
}
