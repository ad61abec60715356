/** Publishes a copy of each stored message under the stream's `republish` rule. */
import { isValidLiteral, latin1Bytes } from "../../../core/index.ts";
import { Outbound } from "../../base/host.ts";
import { isReservedDestination } from "../../base/names.ts";
import type { MessageView } from "../../store/index.ts";
import type { CommitGate } from "../commit-gate.ts";
import type { StreamConfig } from "../config.ts";
import type { StreamContext } from "../context.ts";
import { OriginHeaders } from "../location-headers.ts";
import { Transform } from "../transform.ts";

export interface RepublishingStream extends StreamContext {
  readonly gate: CommitGate;
}

export class Republisher {
  readonly #stream: RepublishingStream;
  readonly #transform: Transform;
  readonly #headersOnly: boolean;
  readonly #headers: OriginHeaders;
  readonly #message = new Outbound();

  constructor(stream: RepublishingStream, rule: NonNullable<StreamConfig["republish"]>) {
    this.#stream = stream;
    this.#transform = new Transform(rule, stream.host);
    this.#headersOnly = rule.headers_only;
    this.#headers = new OriginHeaders(stream.name);
  }

  /** `previousSeq` is the last sequence of the subject before this message. */
  publish(view: MessageView, previousSeq: number): void {
    const subject = this.#transform.apply(view.subject());
    if (subject === null) return;
    const { bus, gate, label, options } = this.#stream;
    if (!isValidLiteral(subject) || isReservedDestination(subject)) {
      this.#stream.warnRarely(
        `Stream '${label}' suppressing republish with an invalid or reserved subject`,
      );
      return;
    }
    const message = this.#message.setSubject(latin1Bytes(subject));
    const headers = this.#headers.begin(view).add("Nats-Last-Sequence", previousSeq);
    if (this.#headersOnly) headers.add("Nats-Msg-Size", view.payloadEnd - view.payloadStart);
    else message.setBody(view.payloadBytes, view.payloadStart, view.payloadEnd);
    headers.finish(message);
    if (options.syncsFirst) gate.republish(message, view.seq);
    else bus.publish(message);
  }
}
