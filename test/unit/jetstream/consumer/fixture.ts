/** A harness with the stream `S`, and shorthands for a consumer's requests. */
import { equal } from "node:assert/strict";
import { Harness, type HarnessOptions, type Loose, type Received } from "../harness.ts";

/** A millisecond in the nanoseconds of configs. */
export const MS = 1e6;

export type Inbox = Received[] & { close(): void };

export class Fixture extends Harness {
  #pulls = 0;

  constructor(stream: Loose = {}, options: HarnessOptions = {}) {
    super(options);
    this.addStream(stream);
  }

  /** Publishes `count` messages, each with its subject as the body. */
  fill(count: number, subjects: readonly string[] = ["s.x"]): this {
    for (let i = 0; i < count; i++) {
      const subject = subjects[i % subjects.length] as string;
      this.send(subject, subject);
    }
    this.advance();
    return this;
  }

  /** The response to creating or updating a durable consumer with explicit acks. */
  put(config: Loose = {}, name = "C", request: Loose = {}): Loose {
    const full = { durable_name: name, ack_policy: "explicit", ...config };
    return this.api(`CONSUMER.CREATE.S.${name}`, { stream_name: "S", config: full, ...request });
  }

  add(config: Loose = {}, name = "C"): this {
    equal(this.put(config, name).error, undefined);
    return this;
  }

  info(name = "C"): Loose {
    return this.api(`CONSUMER.INFO.S.${name}`);
  }

  /** `delivered`, `floor`: consumer and stream sequence. */
  counts(name = "C"): Loose {
    const { delivered, ack_floor, num_ack_pending, num_redelivered, num_pending } = this.info(name);
    return {
      delivered: [delivered.consumer_seq, delivered.stream_seq],
      floor: [ack_floor.consumer_seq, ack_floor.stream_seq],
      unacked: num_ack_pending,
      redelivered: num_redelivered,
      left: num_pending,
    };
  }

  /** Sends a pull request and returns its inbox, which stays subscribed. */
  pull(request: Loose, name = "C"): Inbox {
    const subject = `_PULL.${++this.#pulls}`;
    const inbox = this.subscribe(subject);
    const body = typeof request === "string" ? request : JSON.stringify(request);
    this.send(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, body, "", subject);
    this.advance();
    return inbox;
  }

  /** The messages that are available now, at most `batch`. */
  fetch(batch: number, name = "C"): Received[] {
    const inbox = this.pull({ batch, no_wait: true }, name);
    inbox.close();
    return inbox.filter((message) => message.status === "");
  }

  ack(message: Received | undefined, verb = "+ACK"): void {
    this.send(message?.reply ?? "", verb);
    this.advance();
  }

  /** Acknowledges and waits for the confirmation. */
  ackSync(message: Received | undefined, verb = "+ACK"): void {
    equal(this.request(message?.reply ?? "", verb).body, "");
  }

  /** The advisories of this kind for the consumer `C`, as they arrive. */
  advisories(event: string): Inbox {
    return this.subscribe(`$JS.EVENT.ADVISORY.CONSUMER.${event}.S.C`);
  }
}

export function tokensOf({
  reply,
}: Received): Record<"deliveries" | "seq" | "consumerSeq" | "left", number> {
  const [deliveries = 0, seq = 0, consumerSeq = 0, , left = 0] = reply
    .split(".")
    .slice(-5)
    .map(Number);
  return { deliveries, seq, consumerSeq, left };
}

/** The stream sequence of each message, or its status. */
export function seen(messages: readonly Received[]): (number | string)[] {
  return messages.map((message) => message.status || tokensOf(message).seq);
}
