/**
 * A nats-server hub on virtual time, with the stream "T" and plain subscribers. As in the real one,
 * a PONG does not wait for the stream's queue, and a stream without a leader is silent. It supplies
 * only transport and interest, and the spool makes all decisions.
 */
import { collide, isTextSubset, type Latin1, utf8Bytes } from "../../../src/core/index.ts";
import type {
  BatchPlace,
  Hub,
  LaneOutput,
  Reply,
  SpoolRecord,
  Verdict,
} from "../../../src/spool/index.ts";
import { type Harness, PlainLink, type Sent, sentOf } from "./harness.ts";

export interface Arrival extends Sent {
  /** Null without a reply subject. */
  readonly reply: ((body: unknown) => void) | null;
  /** The spool has marked it as possibly sent before, in a form that reaches the stream. */
  readonly isMarked?: boolean;
  readonly batch?: (BatchPlace & { readonly name: string }) | undefined;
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
const BUSY: ApiError = { code: 429, err_code: 10167, description: "too many requests" };
const UNKNOWN_BATCH: ApiError = { code: 400, err_code: 10208, description: "unknown batch" };
const type = "io.nats.jetstream.api.v1.response";

export const idOf = ({ header }: Sent): string => /Nats-Msg-Id: ([\w~-]+)/.exec(header)?.[1] ?? "";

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
  maxMessageSize = -1;
  /** The number of messages in each open batch, and the last sequence that it has stored. */
  readonly #batches = new Map<string, { count: number; seq: number }>();
  links = 0;
  /** Acknowledges each message of a batch, as a stream with hundreds of open batches does. */
  isCrowded = false;
  /** Whether a message is lost between the hub and its stream. */
  drops: (message: Arrival) => boolean = () => false;
  /** The length of the stream's queue. */
  queueLimit = Infinity;
  /** The subject of another stream, which exists but does not answer. */
  offlineSubject = "";
  /** As nats-server 2.10 does for a replicated stream. */
  remembersRefusedIds = false;
  readonly #refusedIds = new Set<string>();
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
    this.links++;
    this.line = new Line(this, window);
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

  /** The line stands still for so long that the stream forgets its open batches. */
  stall(): void {
    this.step(0, Infinity, 0);
    this.h.advance(12_000);
    this.#batches.clear();
  }

  receive(message: Arrival): void {
    this.arrived.push(message);
    this.onArrival(message);
    if (!this.hasLeader || !this.isStored(message.subject) || this.drops(message)) return;
    if (this.ingest.length < this.queueLimit) this.ingest.push(message);
    else message.reply?.({ error: BUSY, stream: "T", seq: 0 });
  }

  serve(subject: string, body: string): object | null {
    this.requests.push(subject);
    if (subject.endsWith("CONNZ") && !this.answersConnz) return null;
    if (subject.endsWith("CONNZ"))
      return { data: { server_id: "hub", connections: [{ pending_bytes: this.pending }] } };
    if (this.api === "silent" || subject.endsWith("OFFLINE")) return null;
    if (!this.hasLeader) return { type, error: { err_code: 10008 } };
    const own = this.api === "lists" ? this.streamSubject : "";
    if (!subject.endsWith("NAMES")) {
      if (own === "") return { type, error: { err_code: 10059 } };
      return {
        type,
        config: { subjects: [own], no_ack: this.noAck, max_msg_size: this.maxMessageSize },
      };
    }
    const asked = (JSON.parse(body) as { subject: Latin1 }).subject;
    const streams = Object.entries({ T: own, OFFLINE: this.offlineSubject })
      .filter(([, one]) => one !== "" && collide(one as Latin1, asked))
      .map(([name]) => name);
    return { type, total: streams.length, streams };
  }

  /** A gap or a refusal ends a batch with a short count. */
  #storeInBatch(
    message: Arrival,
    { name: id, flow, count, isClosed }: NonNullable<Arrival["batch"]>,
  ): void {
    if (count === 1) this.#batches.set(id, { count: 0, seq: 0 });
    const batch = this.#batches.get(id);
    if (batch === undefined) return message.reply?.({ error: UNKNOWN_BATCH, stream: "T", seq: 0 });
    const isDuplicate = this.stream.has(idOf(message));
    const isTaken = count === batch.count + 1 && (isDuplicate || this.refuse(message) === null);
    if (isTaken) batch.count++;
    if (isTaken && !isDuplicate) batch.seq = this.stream.set(idOf(message), message).size;
    if (isTaken && !isClosed) {
      const msgs = this.isCrowded ? 1 : flow;
      if (count % msgs === 0) message.reply?.({ type: "ack", seq: count, msgs });
      return;
    }
    this.#batches.delete(id);
    if (count === 1 && !isTaken)
      return message.reply?.({ error: this.refuse(message), stream: "T", seq: 0 });
    const repeat = count === 1 && isDuplicate && { seq: this.stream.size, duplicate: true };
    message.reply?.({ stream: "T", batch: id, ...batch, ...repeat });
  }

  #store(message: Arrival): void {
    if (message.batch !== undefined) return this.#storeInBatch(message, message.batch);
    if (this.#refusedIds.has(idOf(message)))
      return message.reply?.({ stream: "T", seq: 0, duplicate: true });
    const duplicate = this.stream.has(idOf(message)) || undefined;
    const error = duplicate ? null : this.refuse(message);
    if (error === null) this.stream.set(idOf(message), message);
    else if (this.remembersRefusedIds) this.#refusedIds.add(idOf(message));
    if (this.noAck) return;
    message.reply?.(
      error
        ? { error, stream: "T", seq: 0 }
        : { stream: "T", domain: this.domain, seq: this.stream.size, duplicate },
    );
  }
}

/** One connection. Positions count messages. */
class Line extends PlainLink implements LaneOutput {
  readonly isReady = true;
  readonly obstacle = "";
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
    super();
    this.isNatsServer = true;
    this.#server = server;
    this.#window = window;
    this.#interest = server.interest as Latin1[];
    this.hasInbox = server.hasInbox;
    this.isClustered = server.isClustered;
    this.hasJetStream = server.hasJetStream;
    this.apiPrefix = server.hasJetStream ? "$JS.API." : "";
    this.hub = server.h.spool.connect(this, () => this);
    this.hub.configure(["t.>" as Latin1]);
  }

  get passedOn(): number {
    return this.confirmed;
  }

  get written(): number {
    return this.position;
  }

  setInterest(subjects: readonly string[]): void {
    const before = this.#interest;
    this.#interest = subjects as Latin1[];
    for (const subject of this.#interest.filter((one) => !before.includes(one))) {
      this.hub.auto?.subscribed(subject);
      this.#server.h.spool.reconsider(subject);
    }
  }

  override interest(): Iterable<Latin1> {
    return this.#interest;
  }

  override request(subject: string, body: string, id: number): void {
    this.up.push(() => {
      const answer = this.#server.serve(subject, body);
      if (answer !== null)
        this.down.push(() => this.hub.requests.answer(id, JSON.stringify(answer)));
    });
  }

  override mark(): () => boolean {
    const { asked } = this;
    return () => {
      if (this.answered <= asked) this.askToConfirm();
      return this.answered > asked;
    };
  }

  override log(level: "notice" | "warn" | "error", text: string): void {
    this.#server.h.host.log(level, text);
  }

  room(): number {
    const room = this.#window - (this.position - this.confirmed);
    // A link whose window is full sends a PING by itself.
    if (room <= 0) this.askToConfirm();
    return room;
  }

  judge(record: SpoolRecord): Verdict {
    return this.#interest.some((one) => isTextSubset(record.subject, one)) ? "wanted" : "unwanted";
  }

  send(record: SpoolRecord, kind: Reply, mark = ""): boolean {
    const { seq } = record;
    const batch =
      typeof kind === "string" ? undefined : { ...kind, name: `${this.#server.links} ${kind.id}` };
    const reply = (body: unknown): void => {
      const bytes = utf8Bytes(JSON.stringify(body));
      this.down.push(() =>
        batch
          ? this.#server.h.spool.batches?.answer(batch.id, batch.count, bytes, 0, bytes.length)
          : this.#server.h.spool.readAnswer(seq, kind === "retry", bytes, 0, bytes.length),
      );
    };
    const isMarked = (batch?.id ?? 0) < 0 ? mark === "000" : mark !== "";
    const message = { ...sentOf(record), batch, isMarked, reply: kind === "none" ? null : reply };
    this.up.push(() => this.#server.receive(message));
    this.position++;
    this.bytesWritten += record.size;
    return true;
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
}
