/** A NATS client inside the process of a simulated server. Its messages are numbered. */
import type { FrondServer } from "../../../src/server/server.ts";
import { memoryPair, type MemoryWire } from "../../../src/transports/memory/index.ts";
import { clock, runUntil } from "./virtual-time.ts";

export interface Received {
  readonly subject: string;
  readonly body: string;
  readonly at: number;
}

/** The messages of one subscription. */
export class Tally {
  readonly messages: Received[] = [];
  /** The time at which each number arrived first. */
  readonly arrivals = new Map<number, number>();

  get count(): number {
    return this.arrivals.size;
  }

  get repeats(): number {
    return this.messages.length - this.count;
  }

  add(subject: string, body: string): void {
    this.messages.push({ subject, body, at: clock.now });
    const number = Number(/^\{"n":(\d+)/.exec(body)?.[1]);
    if (!this.arrivals.has(number)) this.arrivals.set(number, clock.now);
  }
}

export class Client {
  readonly #wire: MemoryWire;
  readonly #tallies: Tally[] = [];
  readonly #flushes: (() => void)[] = [];
  #input = "";

  constructor(server: FrondServer, login: object = {}) {
    const ignore = (): void => {};
    const own = { data: (chunk: Uint8Array) => this.#read(chunk), drained: ignore, closed: ignore };
    const schedule = (task: () => void): void => void clock.after(0, task);
    const pair = memoryPair({ schedule }, own, { ...own, data: ignore });
    this.#wire = pair.a;
    pair.a.resume();
    server.openInProcess(pair.b);
    this.#send(`CONNECT ${JSON.stringify({ verbose: false, headers: true, ...login })}\r\n`);
  }

  subscribe(subject: string, tally = new Tally()): Tally {
    this.#send(`SUB ${subject} ${this.#tallies.push(tally) - 1}\r\n`);
    return tally;
  }

  /** Subscriptions are numbered from 0. */
  unsubscribe(number: number): void {
    this.#send(`UNSUB ${number}\r\n`);
  }

  publish(subject: string, body: string, reply = ""): void {
    this.#send(`PUB ${subject} ${reply} ${body.length}\r\n${body}\r\n`);
  }

  /** `header` is one line, such as `Name: value`. */
  publishWithHeader(subject: string, header: string, reply: string, body = ""): void {
    const block = `NATS/1.0\r\n${header}\r\n\r\n`;
    this.#send(
      `HPUB ${subject} ${reply} ${block.length} ${block.length + body.length}\r\n${block}${body}\r\n`,
    );
  }

  flush(done: () => void): void {
    this.#flushes.push(done);
    this.#send("PING\r\n");
  }

  /** Calls the JetStream API. */
  async api(
    subject: string,
    body?: object,
  ): Promise<{ state: { messages: number; last_seq: number } }> {
    const inbox = `_INBOX.test.${this.#tallies.length}`;
    const answers = this.subscribe(inbox);
    this.publish(`$JS.API.${subject}`, body === undefined ? "" : JSON.stringify(body), inbox);
    await runUntil(() => answers.count > 0, 5000);
    const text = answers.messages[0]?.body ?? '{"error":"no answer"}';
    if (text.includes('"error"')) throw new Error(`${subject}: ${text}`);
    return JSON.parse(text) as { state: { messages: number; last_seq: number } };
  }

  #send(text: string): void {
    this.#wire.write(Buffer.from(text, "latin1"));
  }

  #read(chunk: Uint8Array): void {
    const input = this.#input + Buffer.from(chunk).toString("latin1");
    let at = 0;
    for (let end = input.indexOf("\r\n"); end >= 0; end = input.indexOf("\r\n", at)) {
      const [verb = "", subject = "", sid = "", ...rest] = input.slice(at, end).split(" ");
      if (verb === "PING") this.#send("PONG\r\n");
      if (verb === "PONG") this.#flushes.shift()?.();
      if (verb === "MSG" || verb === "HMSG") {
        const bodyEnd = end + 2 + Number(rest.at(-1));
        if (bodyEnd + 2 > input.length) break;
        const bodyStart = end + 2 + (verb === "HMSG" ? Number(rest.at(-2)) : 0);
        this.#tallies[Number(sid)]?.add(subject, input.slice(bodyStart, bodyEnd));
        end = bodyEnd;
      }
      at = end + 2;
    }
    this.#input = input.slice(at);
  }
}
