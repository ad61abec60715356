/** JetStream on an in-memory host with a simulated disk and virtual time, and a client for it. */
import { equal } from "node:assert/strict";
import {
  effort,
  FeatureMemory,
  type Latin1,
  latin1,
  latin1Bytes,
  latin1ToUtf8,
  utf8ToLatin1,
  wallTime,
} from "../../../src/core/index.ts";
import {
  DEFAULT_OPTIONS,
  type AccountLimits,
  type Host,
  JetStream,
  type JetStreamOptions,
  NO_ACCOUNT_LIMITS,
  type Timer,
} from "../../../src/jetstream/index.ts";
import { StreamCatalog } from "../../../src/jetstream/store/index.ts";
import { SimulatedDisk, TableCache } from "../../../src/storage/index.ts";
import { VirtualHost } from "../storage/virtual-host.ts";
import { MemoryBus, type Routed } from "./memory-bus.ts";

/** The wall clock when a harness starts. */
export const START = Date.UTC(2027, 0, 15, 12);
/** A second in the nanoseconds of configs. */
export const SECOND = 1e9;

/** Parsed JSON, which tests read without declaring its shape. */
export type Loose = ReturnType<typeof JSON.parse>;
export type Headers = Readonly<Record<string, string | number>>;

export interface HarnessOptions extends Partial<JetStreamOptions> {
  /** The accounts with JetStream. By default there is one, `A`, without limits. */
  readonly accounts?: Readonly<Record<string, Partial<AccountLimits>>>;
  readonly syncInterval?: number | "always";
  readonly segmentBytes?: number;
  /** The memory for index files that the disk has no room for. */
  readonly indexMemory?: number;
}

export class Received {
  readonly subject: string;
  readonly reply: string;
  readonly header: string;
  readonly body: string;

  constructor(message: Routed) {
    this.subject = latin1ToUtf8(message.subject as Latin1);
    this.reply = latin1ToUtf8(message.reply as Latin1);
    this.header = latin1ToUtf8(message.header as Latin1);
    this.body = latin1ToUtf8(message.body as Latin1);
  }

  get json(): Loose {
    return JSON.parse(this.body);
  }

  /** Such as `404 No Messages`; empty for an ordinary message. */
  get status(): string {
    return /^NATS\/1\.0 (.*)/.exec(this.header)?.[1] ?? "";
  }

  get headers(): Record<string, string> {
    const lines = [...this.header.matchAll(/\r\n([^:\r]+): ?([^\r]*)/g)];
    return Object.fromEntries(lines.map((match) => [match[1], match[2]]));
  }
}

/** Records the most counted work that one call into JetStream has done without yielding. */
class MeteredHost extends VirtualHost {
  peakEffort = 0;

  override defer(task: () => void): void {
    super.defer(() => this.#measure(task));
  }

  override after(delay: number, task: () => void): () => void {
    return super.after(delay, () => this.#measure(task));
  }

  #measure(task: () => void): void {
    const before = effort.steps;
    task();
    this.peakEffort = Math.max(this.peakEffort, effort.steps - before);
  }
}

export class Harness {
  readonly disk: SimulatedDisk;
  /** `max_feature_memory`. */
  memoryLimit = Infinity;
  readonly memory = new FeatureMemory(
    () => this.memoryLimit,
    (account) => this.bus(account).reportLimit("max_feature_memory"),
  );
  readonly #options: HarnessOptions;
  /** Replaced by a restart, like `js` and the buses. */
  clock = new MeteredHost();
  js: JetStream;
  #buses = new Map<string, MemoryBus>();
  #startedAt = START;
  #inboxes = 0;

  constructor(options: HarnessOptions = {}) {
    this.#options = options;
    this.disk = new SimulatedDisk(this.clock);
    this.js = this.#start();
  }

  /** The wall clock. */
  get date(): number {
    return this.#startedAt + this.clock.now;
  }

  bus(account = "A"): MemoryBus {
    let bus = this.#buses.get(account);
    if (bus === undefined) {
      const { clock } = this;
      this.#buses.set(
        account,
        (bus = new MemoryBus(account, (task) => clock.defer(task), this.memory)),
      );
      this.#serveApi(bus);
    }
    return bus;
  }

  /** Lets this many milliseconds pass. */
  advance(duration = 0): void {
    this.clock.run(duration);
  }

  /** Moves the wall clock by this many milliseconds while the server runs. */
  setClock(jump: number, { isSleep = false } = {}): void {
    this.#startedAt += jump;
    this.js.clockSet(isSleep ? jump : 0);
    this.advance();
  }

  /** Starts again on the same disk, after an orderly stop or a `kill -9`. Subscriptions end. */
  restart({ downFor = 0, kill = false } = {}): void {
    if (!kill) this.clock.wait((done) => this.js.stop(done));
    this.#startedAt = this.date + downFor;
    this.clock = new MeteredHost();
    this.disk.kill(this.clock);
    this.#buses = new Map();
    this.js = this.#start();
  }

  /** Returns the list that the subscription's messages are added to. */
  subscribe(subject: string, account = "A", queue = ""): Received[] & { close(): void } {
    const received: Received[] = [];
    const receive = (message: Routed): void => void received.push(new Received(message));
    const subscription = this.bus(account).listen(utf8ToLatin1(subject), receive, queue);
    return Object.defineProperty(received, "close", { value: () => subscription.close() }) as Loose;
  }

  /** Queues a message, which is handled by the next `advance`. False if nobody subscribes. */
  send(
    subject: string,
    body = "",
    headers: Headers | string = "",
    reply = "",
    account = "A",
  ): boolean {
    return this.bus(account).route({
      subject: utf8ToLatin1(subject),
      reply: utf8ToLatin1(reply),
      header: utf8ToLatin1(headerBlock(headers)),
      body: utf8ToLatin1(body),
    });
  }

  /** Returns the responses that have come when the first one has, or after 50 ms. */
  requestMany(
    subject: string,
    body: unknown = "",
    headers: Headers | string = "",
    account = "A",
  ): Received[] {
    const inbox = `_INBOX.${++this.#inboxes}`;
    const responses = this.subscribe(inbox, account);
    this.send(
      subject,
      typeof body === "string" ? body : JSON.stringify(body),
      headers,
      inbox,
      account,
    );
    this.advance();
    for (let waited = 0; responses.length === 0 && waited < 50; waited++) this.advance(1);
    responses.close();
    return responses;
  }

  request(subject: string, body?: unknown, headers?: Headers | string, account?: string): Received {
    const [response] = this.requestMany(subject, body, headers, account);
    if (response === undefined) throw new Error(`no response on ${subject}`);
    return response;
  }

  /** `subject` is the part after `$JS.API.`. */
  api(subject: string, body?: unknown, account?: string): Loose {
    return this.request(`$JS.API.${subject}`, body, "", account).json;
  }

  /** Returns the acknowledgement. */
  publish(subject: string, body = "", headers: Headers | string = ""): Loose {
    return this.request(subject, body, headers).json;
  }

  /** Creates the file stream `S` on `s.>`, unless the config says otherwise. */
  addStream(config: Loose = {}): Loose {
    const full = { name: "S", subjects: ["s.>"], ...config };
    const response = this.api(`STREAM.CREATE.${full.name}`, full);
    equal(response.error, undefined);
    return response;
  }

  /** Changes some members of a stream's config, and returns the response. */
  updateStream(changes: Loose, name = "S"): Loose {
    return this.api(`STREAM.UPDATE.${name}`, {
      ...this.api(`STREAM.INFO.${name}`).config,
      ...changes,
    });
  }

  state(name = "S"): Loose {
    return this.api(`STREAM.INFO.${name}`).state;
  }

  /** All stored messages, with their sequences. */
  messages(name = "S"): (Received & { seq: number })[] {
    const all = [];
    for (let seq = 1; ;) {
      const { message } = this.api(`STREAM.MSG.GET.${name}`, { seq, next_by_subj: ">" });
      if (message === undefined) return all;
      const [header, body] = [atob(message.hdrs ?? ""), atob(message.data ?? "")];
      const received = new Received({
        subject: utf8ToLatin1(message.subject),
        reply: "",
        header,
        body,
      });
      all.push(Object.assign(received, { seq: message.seq }));
      seq = message.seq + 1;
    }
  }

  seqs(name = "S"): number[] {
    return this.messages(name).map((message) => message.seq);
  }

  #start(): JetStream {
    const {
      accounts = { A: {} },
      syncInterval = 120_000,
      segmentBytes,
      indexMemory,
      ...options
    } = this.#options;
    const storage = new StreamCatalog({
      host: this.clock,
      disk: this.disk,
      syncInterval,
      tables: new TableCache(undefined, indexMemory),
      ...(segmentBytes !== undefined && { segmentBytes }),
    });
    const js = new JetStream(this.#host(), storage, {
      ...DEFAULT_OPTIONS,
      serverName: "test",
      ...options,
    });
    for (const [name, limits] of Object.entries(accounts)) {
      js.enableAccount(this.bus(name), new Map([["", { ...NO_ACCOUNT_LIMITS, ...limits }]]));
    }
    return js;
  }

  #host(): Host {
    const { clock } = this;
    return {
      now: () => clock.now,
      date: () => wallTime(this.date),
      random: () => clock.random(),
      randomBytes: (length) => Uint8Array.from({ length }, () => clock.random() * 256),
      log: (level, text) => clock.log(level, text),
      defer: (task) => clock.defer(task),
      timer: (callback) => virtualTimer(clock, callback),
      systemBus: this.bus("$SYS"),
    };
  }

  #serveApi(bus: MemoryBus): void {
    bus.listen("$JS.API.>", ({ subject, reply, header, body }) => {
      this.js.api.submit({
        bus,
        subject: subject as Latin1,
        header: header as Latin1,
        body: latin1Bytes(body),
        size: subject.length + header.length + body.length,
        client: () => JSON.stringify({ acc: bus.accountName }),
        respond: (response, responseHeader) => {
          bus.route({
            subject: reply,
            reply: "",
            header: responseHeader,
            body: latin1(response, 0, response.length),
          });
        },
      });
    });
  }
}

function headerBlock(headers: Headers | string): string {
  if (typeof headers === "string") return headers;
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return lines.length === 0 ? "" : `NATS/1.0\r\n${lines.join("")}\r\n`;
}

function virtualTimer(clock: VirtualHost, callback: () => void): Timer {
  let cancel: (() => void) | null = null;
  const clear = (): void => {
    cancel?.();
    cancel = null;
  };
  return {
    get isSet() {
      return cancel !== null;
    },
    clear,
    set(delay) {
      clear();
      cancel = clock.after(Math.max(delay, 0), () => {
        cancel = null;
        callback();
      });
    },
  };
}
