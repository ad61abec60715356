/** The streams whose state belongs to a leaf link's health: outboxes, and mirrors that have diverged. */
import { formatDuration } from "../core/index.ts";
import type { StreamView } from "./jetstream-view.ts";
import type { LinkStreams, OutboxEntry } from "./link-status.ts";

interface Found {
  /** The JetStream domain at the other end; "" if it is not known. */
  readonly domain: string;
  readonly outbox?: OutboxEntry;
  readonly diverged?: { readonly stream: string; readonly error: string };
}

/** Collects them for one account. */
export class StreamsOfLinks {
  readonly #found: Found[] = [];

  add(stream: StreamView): void {
    const { name, messages: msgs, bytes } = stream;
    const copied = stream.outbox();
    if (copied !== null) {
      const oldest_age = formatDuration(Math.ceil(copied.oldestAge));
      this.#found.push({
        domain: copied.domain,
        outbox: { stream: name, msgs, bytes, oldest_age },
      });
    }
    if (!stream.isMirror) return;
    for (const { domain, divergence: error } of stream.sourcing())
      if (error !== "") this.#found.push({ domain, diverged: { stream: name, error } });
  }

  /** A remote may lead to any domain, and an incoming link is known by its own. */
  of(domain: string | null): LinkStreams {
    if (domain === "") return {};
    const found = this.#found.filter((one) => domain === null || one.domain === domain);
    const outboxes = found.flatMap(({ outbox }) => outbox ?? []);
    const diverged = found.flatMap((one) => one.diverged ?? []);
    return {
      ...(outboxes.length > 0 && { outboxes }),
      ...(diverged.length > 0 && { diverged_mirrors: diverged }),
    };
  }
}
