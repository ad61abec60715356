/** A spool on virtual time and a simulated disk, with a scripted peer. */
import { latin1, latin1Bytes, type Latin1 } from "../../../src/core/index.ts";
import {
  type Connection,
  type LaneOutput,
  Spool,
  type SpoolEvent,
  type SpoolRecord,
  type SpoolSettings,
  type Verdict,
} from "../../../src/spool/index.ts";
import { SimulatedDisk } from "../../../src/storage/index.ts";
import { Random, VirtualHost } from "../storage/virtual-host.ts";

const DEFAULTS: SpoolSettings = {
  maxBytes: 0,
  maxMsgs: 0,
  maxAge: 0,
  discard: "old",
  sync: 120_000,
  rate: 0,
  noInterest: "keep",
  confirm: "auto",
  urgent: [],
  latest: [],
  keepDelivered: 0,
  batch: false,
  timestamp: "off",
  timeKey: "time",
};

export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from + 1 }, (_, i) => String(from + i));

export interface Sent {
  subject: string;
  header: string;
  body: string;
}

export function sentOf({ subject, bytes, payloadStart, headerLength, size }: SpoolRecord): Sent {
  const header = latin1(bytes, payloadStart, payloadStart + headerLength);
  return { subject, header, body: latin1(bytes, payloadStart + headerLength, payloadStart + size) };
}

/** A link to a Frond hub without JetStream, which answers no requests. */
export class PlainLink implements Connection {
  isNatsServer = false;
  hasJetStream = false;
  isClustered = false;
  isSite = false;
  reachesJetStream = false;
  mayHideJetStream = false;
  isInboxDirect = false;
  hasInbox = false;
  interestKey = 0;
  pace = 1000;
  readonly keepsHeaders = true;
  apiPrefix = "";
  readonly serverFilter = { server_name: "hub" };
  readonly inboxProblem = "";
  readonly maxPayload = Infinity;
  readonly roundTrip = 0;
  readonly answerTime = 0;
  readonly bytesAheadOfAnswers = 0;
  readonly mayClose = true;
  heldUpUntil = -Infinity;
  bytesWritten = 0;
  readonly #problems = new Set<string>();

  interest(): Iterable<Latin1> {
    return [];
  }

  mayRequest(): boolean {
    return this.hasInbox;
  }

  request(_subject: string, _body: string, _id: number): void {}

  mark(): () => boolean {
    return () => true;
  }

  needsInbox(): void {}

  isNews(problem: string): boolean {
    return this.#problems.size < this.#problems.add(problem).size;
  }

  log(_level: "notice" | "warn" | "error", _text: string): void {}
}

/** A hub without streams. Positions count messages, and `Harness.confirm` plays its PONG. */
export class ScriptedPeer extends PlainLink implements LaneOutput {
  readonly isReady = true;
  readonly obstacle = "";
  readonly sent: Sent[] = [];
  readonly wanted = new Set<string>();
  confirmed = -1;
  asked = 0;
  answered = 0;
  window = 1000;
  isAsked = false;

  get position(): number {
    return this.sent.length;
  }

  get passedOn(): number {
    return this.confirmed;
  }

  get written(): number {
    return this.position;
  }

  get bodies(): string[] {
    return this.sent.map(({ body }) => body);
  }

  room(): number {
    return this.window - (this.position - this.confirmed);
  }

  judge(record: SpoolRecord): Verdict {
    return this.wanted.has(record.subject) ? "wanted" : "unwanted";
  }

  send(record: SpoolRecord): boolean {
    this.sent.push(sentOf(record));
    return true;
  }

  askToConfirm(): void {
    this.isAsked = true;
  }
}

export class Harness {
  readonly random: Random;
  readonly disk: SimulatedDisk;
  readonly events: SpoolEvent[] = [];
  settings: SpoolSettings;
  host: VirtualHost;
  spool: Spool;
  peer = new ScriptedPeer();
  readonly #segmentBytes: number;
  /** The date at the host's time 0. */
  epoch = 1_800_000_000_000;
  /** The machine's uptime at the host's time 0, or null as in a page. */
  uptime: number | null = 10_000;

  constructor(
    settings: Partial<SpoolSettings> = {},
    seed = 1,
    segmentBytes = 2048,
    clockError = 0,
  ) {
    this.epoch += clockError;
    this.#segmentBytes = segmentBytes;
    this.random = new Random(seed);
    this.settings = { ...DEFAULTS, ...settings };
    this.host = new VirtualHost(this.random);
    this.disk = new SimulatedDisk(this.host);
    this.spool = this.#open();
  }

  publish(subject: string, body: string, header = "", reply = ""): boolean {
    const bytes = latin1Bytes(reply + subject + header + body);
    const end = reply.length + subject.length;
    const ranges = {
      subjectStart: reply.length,
      subjectEnd: end,
      replyStart: 0,
      replyEnd: reply.length,
    };
    const payload = { payloadStart: end, headerLength: header.length, size: bytes.length - end };
    return this.spool.add({ bytes, ...ranges, ...payload }, "");
  }

  connect(...wanted: string[]): ScriptedPeer {
    this.peer = new ScriptedPeer();
    for (const subject of wanted) this.peer.wanted.add(subject);
    this.spool.connect(this.peer, () => this.peer);
    this.advance();
    return this.peer;
  }

  subscribe(subject: string): void {
    this.peer.wanted.add(subject);
    this.spool.reconsider(subject as Latin1);
    this.advance();
  }

  /** Answers the spool's PING, if it has sent one. */
  confirm(position = this.peer.position): void {
    this.advance();
    if (this.peer.isAsked) this.peer.confirmed = position;
    this.peer.isAsked = false;
    this.advance();
  }

  reload(settings: Partial<SpoolSettings>): void {
    this.spool.configure((this.settings = { ...this.settings, ...settings }));
    this.advance();
  }

  advance(time = 0): void {
    this.spool.run();
    this.host.run(time);
  }

  restart(how: "stop" | "kill" | "powerOff", downFor = 0, meanwhile = (): void => {}): void {
    if (how === "stop") this.host.wait((done) => this.spool.close(done));
    this.epoch += this.host.now + downFor;
    if (this.uptime !== null)
      this.uptime = how === "powerOff" ? 10_000 : this.uptime + this.host.now + downFor;
    this.host = new VirtualHost(this.random);
    if (how === "powerOff") this.disk.powerOff(this.host);
    else this.disk.kill(this.host);
    meanwhile();
    this.spool = this.#open();
    this.advance();
  }

  #open(): Spool {
    const { host, disk } = this;
    const andRun = (task: () => void) => (): void => {
      task();
      this.spool.run();
    };
    return new Spool(
      {
        defer: (task) => host.defer(andRun(task)),
        after: (delay, task) => host.after(delay, andRun(task)),
        random: () => host.random(),
        log: (level, text) => host.log(level, text),
        now: () => host.now,
        date: () => this.epoch + host.now,
        uptime: () => (this.uptime === null ? 0 : this.uptime + host.now),
      },
      { disk, folder: "s", label: "the spool", segmentBytes: this.#segmentBytes },
      this.settings,
      (event) => this.events.push(event),
    );
  }
}
