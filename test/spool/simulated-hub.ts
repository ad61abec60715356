/**
 * A nats-server hub on virtual time, with the stream "T" and plain subscribers. As in the real one,
 * a PONG does not wait for the stream's queue, and a stream without a leader is silent.
 */
import { isTextSubset, type Latin1, utf8Bytes } from "../../src/core/index.ts";
import {
  BY_ACK,
  type Confirmation,
  Hub,
  type HubLink,
  type Peer,
  type SpoolRecord,
  type Verdict,
} from "../../src/spool/index.ts";
import { type Harness, type Sent, sentOf } from "./harness.ts";

export interface Arrival extends Sent {
  /** Null without a reply subject. */
  readonly reply: ((body: unknown) => void) | null;
}

export interface ApiError {
  readonly code: number;
  readonly err_code: number;
  readonly description: string;
}

export const FULL: ApiError = {
  code: 503,
  err_code: 10077,
  description: "maximum messages exceeded",
};
const type = "io.nats.jetstream.api.v1.response";

export const idOf = ({ header }: Sent): string => /Nats-Msg-Id: (\w+)/.exec(header)?.[1] ?? "";

export class SimulatedHub {
  /** The stream's subject, or "" without a stream. */
  streamSubject = "t.>";
  hasLeader = true;
  /** `hidden`: the stream is in another account. `silent`: this account has no JetStream. */
  api: "lists" | "hidden" | "silent" = "lists";
  hasJetStream = true;
  hasInbox = true;
  isClustered = true;
  domain: string | undefined;
  noAck = false;
  refuse: (message: Arrival) => ApiError | null = () => null;
  onArrival: (message: Arrival) => void = () => {};
  /** What `CONNZ` reports of the slowest subscriber. */
  pending = 0;
  answersConnz = true;
  readonly subscribed = new Set<string>();
  readonly arrived: Arrival[] = [];
  readonly requests: string[] = [];
  /** By message ID. */
  readonly stream = new Map<string, Arrival>();
  ingest: Arrival[] = [];
  line: Line | null = null;
  readonly h: Harness;

  constructor(h: Harness) {
    this.h = h;
    h.run = () => (this.line === null ? h.spool.run() : this.line.hub.run(h.host.now));
  }

  get stored(): string[] {
    return [...this.stream.values()].map(({ body }) => body);
  }

  get interest(): string[] {
    return [
      ...this.subscribed,
      ...(this.hasLeader && this.streamSubject ? [this.streamSubject] : []),
    ];
  }

  isStored(subject: string): boolean {
    return this.streamSubject !== "" && isTextSubset(subject, this.streamSubject);
  }

  connect(window = 1000): void {
    const line = (this.line = new Line(this, window));
    this.h.spool.connect(() => line);
    this.h.advance();
  }

  cut(): void {
    this.h.spool.disconnect();
    this.line = null;
  }

  subscribe(subject: string): void {
    this.subscribed.add(subject);
    this.announce();
  }

  /** A leader that steps down or shuts down drops its queue. */
  setLeader(hasLeader: boolean): void {
    this.hasLeader = hasLeader;
    if (!hasLeader) this.ingest = [];
    this.announce();
  }

  announce(): void {
    const { line, interest } = this;
    line?.down.push(() => line.setInterest(interest));
  }

  /** Moves so many items through each stage: the line, the stream's queue, and the way back. */
  step(up = Infinity, stored = Infinity, down = Infinity): void {
    for (const item of this.line?.up.splice(0, up) ?? []) item();
    for (const message of this.ingest.splice(0, stored)) this.#store(message);
    for (const item of this.line?.down.splice(0, down) ?? []) item();
    this.h.advance();
  }

  /** Lets time pass in round trips. */
  run(time: number, roundTrip = 20): void {
    for (let left = time; left > 0; left -= roundTrip) {
      this.step();
      this.h.advance(roundTrip);
    }
  }

  receive(message: Arrival): void {
    this.arrived.push(message);
    this.onArrival(message);
    if (this.hasLeader && this.isStored(message.subject)) this.ingest.push(message);
  }

  serve(subject: string): object | null {
    this.requests.push(subject);
    if (subject.endsWith("CONNZ") && !this.answersConnz) return null;
    if (subject.endsWith("CONNZ"))
      return { data: { server_id: "hub", connections: [{ pending_bytes: this.pending }] } };
    if (this.api === "silent") return null;
    if (!this.hasLeader) return { type, error: { err_code: 10008 } };
    if (!subject.endsWith("NAMES"))
      return { type, config: { subjects: [this.streamSubject], no_ack: this.noAck } };
    return { type, streams: this.api === "lists" && this.streamSubject !== "" ? ["T"] : null };
  }

  #store(message: Arrival): void {
    const duplicate = this.stream.has(idOf(message)) || undefined;
    const error = duplicate ? null : this.refuse(message);
    if (error === null) this.stream.set(idOf(message), message);
    if (this.noAck) return;
    message.reply?.(
      error
        ? { error, stream: "T", seq: 0 }
        : { stream: "T", domain: this.domain, seq: this.stream.size, duplicate },
    );
  }
}

/** One connection. Positions count messages. */
class Line implements Peer, HubLink {
  readonly isNatsServer = true;
  readonly isClustered: boolean;
  readonly hasInbox: boolean;
  readonly isReady = true;
  readonly obstacle = "no responders";
  readonly hasJetStream: boolean;
  readonly apiPrefix: string;
  readonly hub: Hub;
  readonly up: (() => void)[] = [];
  readonly down: (() => void)[] = [];
  position = 0;
  confirmed = -1;
  asked = 0;
  answered = 0;
  readonly #server: SimulatedHub;
  readonly #window: number;
  #interest: readonly Latin1[];

  constructor(server: SimulatedHub, window: number) {
    this.#server = server;
    this.#window = window;
    this.#interest = server.interest as Latin1[];
    this.hasInbox = server.hasInbox;
    this.isClustered = server.isClustered;
    this.hasJetStream = server.hasJetStream;
    this.apiPrefix = server.hasJetStream ? "$JS.API." : "";
    this.hub = new Hub(server.h.spool, this, server.h.host.now);
    this.hub.configure(["t.>" as Latin1]);
  }

  get safeRate(): number {
    return this.hub.safeRate;
  }

  setInterest(subjects: readonly string[]): void {
    const before = this.#interest;
    this.#interest = subjects as Latin1[];
    for (const subject of this.#interest.filter((one) => !before.includes(one))) {
      this.hub.subscribed(subject);
      this.#server.h.spool.reconsider(subject);
    }
  }

  interest(): Iterable<Latin1> {
    return this.#interest;
  }

  mayRequest(): boolean {
    return this.hasInbox;
  }

  request(subject: string, _body: string, id: number): void {
    this.up.push(() => {
      const answer = this.#server.serve(subject);
      if (answer !== null)
        this.down.push(() => this.hub.requests.answer(id, JSON.stringify(answer)));
    });
  }

  mark(): () => boolean {
    const { asked } = this;
    return () => {
      if (this.answered <= asked) this.askToConfirm();
      return this.answered > asked;
    };
  }

  log(level: "notice" | "warn", text: string): void {
    this.#server.h.host.log(level, text);
  }

  room(): number {
    const room = this.#window - (this.position - this.confirmed);
    // A link whose window is full sends a PING by itself.
    if (room <= 0) this.askToConfirm();
    return room;
  }

  judge(record: SpoolRecord): Verdict {
    const isWanted = this.#interest.some((one) => isTextSubset(record.subject, one));
    if (this.hub.needsAck(record)) return isWanted ? "wanted" : "blocked";
    if (!isWanted) return "unwanted";
    return this.hub.mustWait(false) ? "wait" : "wanted";
  }

  send(record: SpoolRecord): Confirmation {
    const { hub } = this;
    const { seq } = record;
    const needsAck = hub.needsAck(record);
    const isTrial = !needsAck && hub.isTrial(record);
    const reply = (body: unknown): void => {
      const bytes = utf8Bytes(JSON.stringify(body));
      this.down.push(() => hub.answer(seq, bytes, 0, bytes.length));
    };
    const message = { ...sentOf(record), reply: needsAck || isTrial ? reply : null };
    this.up.push(() => this.#server.receive(message));
    this.position++;
    return needsAck ? BY_ACK : hub.sent(record, isTrial);
  }

  decide(record: SpoolRecord | null): Confirmation {
    return this.hub.decide(record);
  }

  askToConfirm(): void {
    if (this.asked > this.answered) return;
    const { position } = this;
    this.asked++;
    const pong = (): void => {
      this.answered++;
      this.confirmed = position;
    };
    this.up.push(() => this.down.push(pong));
  }

  missedAck(silent: readonly Latin1[]): void {
    this.hub.missedAck(silent);
  }
}
