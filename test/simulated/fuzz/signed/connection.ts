/** A raw client or leaf connection that checks the framing of all it receives. */
import { connect, type Socket } from "node:net";
import type { Signer } from "./keys.ts";

/** A server that is silent for this long has hung, however busy the machine is. */
const TIMEOUT = 120_000;

const WORD = String.raw`[^ \t\r\n]+`;
const CLIENT_MESSAGE = new RegExp(
  String.raw`^H?MSG (${WORD}) \d+ (?:(${WORD}) | )??(?:\d+ )?(\d+)$`,
);
const LEAF_MESSAGE = new RegExp(String.raw`^[LH]MSG (${WORD}) ()[^\r\n]*?(\d+)$`);
const OTHER_LINE = new RegExp(
  String.raw`^(?:PING|PONG|\+OK|-ERR '[^\r\n]*'|INFO \{[^\r\n]*\} ?|LS[+-](?: ${WORD}){1,3})$`,
);

export interface Message {
  readonly subject: string;
  readonly reply: string;
  readonly payload: string;
}

export class Connection {
  onMessage: (message: Message) => void = () => {};
  /** The text of each `-ERR`. */
  readonly errors: string[] = [];
  readonly #socket: Socket;
  readonly #isLeaf: boolean;
  readonly #replies = new Map<string, string | null>();
  #input = "";
  #info = "";
  #pongs = 0;
  #requests = 0;
  #fault: string | null = null;
  #wake: () => void = () => {};

  constructor(port: number, isLeaf = false) {
    this.#isLeaf = isLeaf;
    this.#socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
    this.#socket.on("error", () => {}).on("close", () => this.#wake());
    this.#socket.on("data", (chunk: string) => {
      this.#input += chunk;
      while (this.#fault === null && this.#readFrame());
      this.#wake();
    });
  }

  /** Returns whether the server accepted the login. */
  async login(credentials: object, key: Signer): Promise<boolean> {
    if (!(await this.#until("INFO", () => this.#info !== ""))) return false;
    const { nonce = "" } = JSON.parse(this.#info) as { nonce?: string };
    const options = {
      verbose: false,
      protocol: 1,
      headers: true,
      name: "peer",
      sig: key.sign(nonce),
    };
    return this.sync(`CONNECT ${JSON.stringify({ ...options, ...credentials })}\r\n`);
  }

  send(text: string): void {
    this.#socket.write(text, "latin1");
  }

  publish(subject: string, payload: string, reply = ""): void {
    const words = [this.#isLeaf ? "LMSG" : "PUB", subject, reply, payload.length];
    this.send(`${words.filter((word) => word !== "").join(" ")}\r\n${payload}\r\n`);
  }

  /** Sends the text and a PING. Returns false if the server closes the connection instead of answering. */
  sync(text = ""): Promise<boolean> {
    const before = this.#pongs;
    this.send(`${text}PING\r\n`);
    return this.#until("PONG", () => this.#pongs > before);
  }

  /** The connection must have a subscription that covers `reply.*`. */
  async request(subject: string, payload: string): Promise<string> {
    const reply = `reply.${++this.#requests}`;
    this.#replies.set(reply, null);
    this.publish(subject, payload, reply);
    await this.#until(`reply to ${subject}`, () => this.#replies.get(reply) !== null);
    const answer = this.#replies.get(reply);
    this.#replies.delete(reply);
    if (typeof answer !== "string") throw new Error(`closed during a request to ${subject}`);
    return answer;
  }

  close(): void {
    this.#socket.destroy();
  }

  async #until(what: string, isDone: () => boolean): Promise<boolean> {
    const timer = setTimeout(() => {
      this.#fault = `the server sent no ${what}`;
      this.#wake();
    }, TIMEOUT);
    while (this.#fault === null && !isDone() && !this.#socket.closed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    clearTimeout(timer);
    if (this.#fault !== null) throw new Error(this.#fault);
    return isDone();
  }

  #readFrame(): boolean {
    const input = this.#input;
    const start = input.indexOf("\r\n") + 2;
    if (start < 2) return false;
    const line = input.slice(0, start - 2);
    const [, subject, reply = "", size] =
      (this.#isLeaf ? LEAF_MESSAGE : CLIENT_MESSAGE).exec(line) ?? [];
    const end = subject === undefined ? start : start + Number(size) + 2;
    if (input.length < end) return false;
    this.#input = input.slice(end);
    if (subject === undefined ? !OTHER_LINE.test(line) : !input.endsWith("\r\n", end)) {
      this.#fault = `malformed frame ${JSON.stringify(input.slice(0, 300))}`;
    } else if (subject !== undefined) {
      const payload = input.slice(start, end - 2);
      if (this.#replies.has(subject)) this.#replies.set(subject, payload);
      else this.onMessage({ subject, reply, payload });
    } else if (line === "PING") this.send("PONG\r\n");
    else if (line === "PONG") this.#pongs++;
    else if (line.startsWith("-ERR")) this.errors.push(line.slice(6, -1));
    else if (line.startsWith("INFO")) this.#info = line.slice(5);
    return true;
  }
}
