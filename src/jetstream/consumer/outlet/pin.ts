/** The pin of the priority policy `pinned_client`: which client gets the messages. */
import { ByteWriter, type JsonObject, omitEmpty, rfc3339 } from "../../../core/index.ts";
import { newNuid } from "../../base/advisories.ts";
import { NANOS_PER_MILLI } from "../../base/constants.ts";
import type { Outbound, Timer } from "../../base/host.ts";
import { ZERO_TIME } from "../../base/time.ts";
import type { Consumer } from "../consumer.ts";
import { beginExtraHeader, endExtraHeader } from "./outlet.ts";

export class Pin {
  /** Empty while no client is pinned. */
  id = "";
  readonly #consumer: Consumer;
  readonly #timeout: Timer;
  #headers: ByteWriter | null = null;
  #group = "";
  #since = ZERO_TIME;

  constructor(consumer: Consumer) {
    this.#consumer = consumer;
    this.#timeout = consumer.stream.host.timer(() => this.release("timeout"));
  }

  assign(group: string): void {
    const { host } = this.#consumer.stream;
    this.id = newNuid(host);
    this.#group = group;
    this.#since = rfc3339(host.date());
    this.renew();
    this.#advise("PINNED", "consumer_group_pinned", { group, pinned_id: this.id });
  }

  /** The pinned client has sent a request. */
  renew(): void {
    this.#timeout.set(this.#consumer.config.priority_timeout / NANOS_PER_MILLI);
  }

  release(reason: "timeout" | "admin", group = this.#group): void {
    this.clear();
    this.#advise("UNPINNED", "consumer_group_unpinned", { group, reason });
    this.#consumer.delivery.wake();
  }

  clear(): void {
    this.id = "";
    this.#since = ZERO_TIME;
    this.#timeout.clear();
  }

  /** Appends the header `Nats-Pin-Id`. */
  mark(message: Outbound): void {
    this.#headers ??= new ByteWriter();
    beginExtraHeader(this.#headers, message, "Nats-Pin-Id").text(this.id);
    endExtraHeader(this.#headers, message);
  }

  info(): JsonObject {
    return { pinned_client_id: omitEmpty(this.id), pinned_ts: this.#since };
  }

  #advise(event: string, type: string, members: JsonObject): void {
    const account = this.#consumer.stream.account.name;
    this.#consumer.advise(event, type, () => ({ account, ...members }));
  }
}
