/**
 * The subjects that a consumer listens on: pull requests, resets and acknowledgements.
 *
 * A subscription takes about 1 KB and is announced to every leaf link. In a stream with many
 * consumers, such as MQTT's, further push consumers therefore share wildcard subscriptions for the
 * subjects that they rarely need.
 */
import { type Latin1, utf8ToLatin1 } from "../../core/index.ts";
import { API_PREFIX } from "../base/constants.ts";
import type { Closable, Inbound } from "../base/host.ts";
import { subjectOf } from "../base/messaging.ts";
import type { Stream } from "../stream/stream.ts";
import { prefixesOf } from "./ack-subject.ts";
import { isPush } from "./config.ts";
import type { Consumer } from "./consumer.ts";
import { serveReset } from "./reset.ts";

const MANY_CONSUMERS = 128;

interface Endpoint {
  /** The subject is this, the consumer's name and `tail`. */
  head(stream: Stream): string;
  readonly tail: string;
  mayShare(stream: Stream): boolean;
  /** `nameEnd` is the length of the subject up to `tail`. */
  handle(consumer: Consumer, message: Inbound, nameEnd: number): void;
}

const request = (verb: string, handle: Endpoint["handle"]): Endpoint => ({
  head: ({ name }) => utf8ToLatin1(`${API_PREFIX}CONSUMER.${verb}.${name}.`),
  tail: "",
  mayShare: () => true,
  handle,
});

const acknowledgement = (version: "v1" | "v2", tail: string): Endpoint => ({
  head: (stream) => prefixesOf("ACK", stream, "")[version].slice(0, -1),
  tail,
  // Version 1 names no domain, so a wildcard would attract the acknowledgements of other servers.
  mayShare: ({ options }) => version === "v2" && !options.ackV2,
  handle: ({ acks }, message, nameEnd) => acks.receive(message, nameEnd + 1),
});

const REQUESTS = [
  request("MSG.NEXT", (consumer, message) => consumer.receivePull(message)),
  request("RESET", (consumer, message) => serveReset(consumer, message)),
];
const ALL = [...REQUESTS, acknowledgement("v1", ".*.*.*.*.*"), acknowledgement("v2", ".*.*.*.*.>")];

interface Shared {
  readonly consumers: Map<string, Consumer>;
  readonly subscriptions: readonly Closable[];
}

const sharedOf = new WeakMap<Stream, Shared>();

export class Endpoints implements Closable {
  readonly #consumer: Consumer;
  readonly #own: readonly Closable[];

  constructor(consumer: Consumer) {
    const { stream, config, name } = consumer;
    const hasAcks = config.ack_policy === "explicit" || config.ack_policy === "all";
    const shares = hasAcks && isPush(config) && stream.consumers.size >= MANY_CONSUMERS;
    this.#consumer = consumer;
    this.#own = (hasAcks ? ALL : REQUESTS)
      .filter((endpoint) => !shares || !endpoint.mayShare(stream))
      .map((endpoint) => subscribeOwn(consumer, endpoint));
    if (shares) (sharedOf.get(stream) ?? share(stream)).consumers.set(utf8ToLatin1(name), consumer);
  }

  close(): void {
    const { stream, name } = this.#consumer;
    const shared = sharedOf.get(stream);
    for (const subscription of this.#own) subscription.close();
    if (shared?.consumers.delete(utf8ToLatin1(name)) !== true || shared.consumers.size > 0) return;
    for (const subscription of shared.subscriptions) subscription.close();
    sharedOf.delete(stream);
  }
}

function subscribeOwn(consumer: Consumer, endpoint: Endpoint): Closable {
  const { stream, name } = consumer;
  const start = endpoint.head(stream) + utf8ToLatin1(name);
  const { length } = start;
  return stream.bus.subscribe((start + endpoint.tail) as Latin1, (message) =>
    endpoint.handle(consumer, message, length),
  );
}

function share(stream: Stream): Shared {
  const consumers = new Map<string, Consumer>();
  const subscriptions = ALL.filter((endpoint) => endpoint.mayShare(stream)).map((endpoint) => {
    const head = endpoint.head(stream);
    const nameIn = (subject: Latin1): string => subject.slice(head.length).split(".", 1)[0] ?? "";
    const accepts = (subject: Latin1): boolean => consumers.has(nameIn(subject));
    return stream.bus.subscribeIf(`${head}*${endpoint.tail}` as Latin1, accepts, (message) => {
      const name = nameIn(subjectOf(message));
      const consumer = consumers.get(name);
      if (consumer !== undefined) endpoint.handle(consumer, message, head.length + name.length);
    });
  });
  const shared = { consumers, subscriptions };
  sharedOf.set(stream, shared);
  return shared;
}
