/** Finds the lasting faults of a device's link, queue and programs, and logs each when it begins. */
import { counted, goQuote, type Millis } from "../../core/index.ts";
import { ACK_WAIT } from "../contract/names.ts";
import type { ProblemCode } from "../contract/problems.ts";
import type { DeviceProblem } from "../contract/status.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { DeviceHost } from "./host.ts";
import type { HubLink } from "./hub-link.ts";
import { hasConsumer, isCluster } from "./link-checks.ts";
import type { CommandQueue } from "./queue.ts";

/** A consumer that the hub has stopped announcing is missing after this time. */
const MISSING_TIME: Millis = 30_000;
/** A cluster announces no consumer while that elects a leader, which takes nats-server up to 9 s a round. */
const ELECTION_TIME: Millis = 10_000;
/** While the status stream sends no receipt either, an election is assumed for this long. */
const MAX_OUTAGE: Millis = 60_000;
/** The hub repeats an oversized command within this time, unless the command was deleted or has expired. */
const OVERSIZE_TIME: Millis = 3 * ACK_WAIT;

const DISCARDS = [
  ["expired command", ["discarded_max_age", "discarded_ttl"], ""],
  ["plain command", ["discarded_plain"], ", because of requests_only"],
  ["request", ["discarded_invalid"], " with an invalid ID or subject"],
  ["result", ["discarded_result"], " that the hub did not take"],
] as const;

export class Problems {
  /** A message above `max_payload` has closed a link, and the hub may still repeat it. */
  hasSeenOversize = false;
  #linkUpAt: Millis = 0;
  #consumerMissingAt: Millis = Infinity;
  /** When the link came up, or last showed the consumer. */
  #absentSince: Millis = 0;
  readonly #host: DeviceHost;
  readonly #queue: CommandQueue;
  readonly #dispatcher: Dispatcher;
  #hasSeenConsumer = false;
  #logged: { readonly texts: readonly string[]; readonly discards: readonly number[] };

  constructor(host: DeviceHost, queue: CommandQueue, dispatcher: Dispatcher) {
    this.#host = host;
    this.#queue = queue;
    this.#dispatcher = dispatcher;
    this.#logged = { texts: [], discards: this.#discards };
  }

  linkUp(hub: HubLink): void {
    this.#linkUpAt = this.#absentSince = this.#host.now();
    this.#consumerMissingAt =
      this.#absentSince + hub.answerTime + (isCluster(hub.link) ? ELECTION_TIME : 0);
  }

  /** The most serious comes first. */
  list(hub: HubLink | null): DeviceProblem[] {
    const [host, queue] = [this.#host, this.#queue];
    const missing = hub?.missingPermissions ?? [];
    // Isolation hides a consumer that works.
    const isProven = hub?.hasDelivered === true && !this.#hasSeenConsumer;
    const lacksConsumer =
      hub !== null && missing.length === 0 && host.now() > this.#consumerMissingAt && !isProven;
    const isolation = host.isIsolated() ? ", or request_isolation cuts it off from the hub" : "";
    // A link does not show whether a consumer is missing or offline.
    const advice =
      this.#hasSeenConsumer || queue.state.stream !== ""
        ? '"frond fleet" shows whether it is offline or deleted'
        : 'unless it is offline, it needs "frond fleet add"';
    const member =
      hub !== null && isCluster(hub.link) ? ", or the consumer's cluster member is down" : "";
    const { failing, waiting } = this.#dispatcher;
    const [[refused], { unanswerable }] = [waiting.refused, waiting];
    const twin = host.twin();
    const found: (readonly [ProblemCode, string | false | undefined])[] = [
      ["missing_permission", missing.length > 0 && `may not ${missing.join(", or ")}`],
      [
        "oversized_command",
        this.hasSeenOversize &&
          `loses its link to a message above its max_payload of ${host.maxPayload()}`,
      ],
      [
        "not_added",
        lacksConsumer && `finds no consumer at the hub${member}: ${advice}${isolation}`,
      ],
      ["store_failed", queue.error && `cannot store commands: ${queue.error}`],
      ["queue_full", queue.isFull && "has a full command queue"],
      [
        "excluded_subject",
        refused &&
          `keeps a command on ${goQuote(refused)}, which fleet.subjects or the remote's imports exclude`,
      ],
      [
        "failing_command",
        failing &&
          `keeps a command on ${goQuote(failing.subject)} that its program does not finish`,
      ],
      [
        "unanswerable_request",
        unanswerable &&
          `keeps a request on ${goQuote(unanswerable.subject)}, which an MQTT 3 client cannot answer at QoS 0`,
      ],
      [
        "duplicate_device",
        twin && `gets each command twice, because the cluster member ${twin} has fleet too`,
      ],
    ];
    const problems = found.flatMap(([code, text]) => (text ? { code, text } : []));
    return problems.concat(hub?.results.problem ?? []);
  }

  /** Call it every few seconds. */
  check(hub: HubLink | null): void {
    const [host, logged, discards] = [this.#host, this.#logged, this.#discards];
    if (hub !== null) this.#lookForConsumer(hub);
    if (hub !== null && host.now() > this.#linkUpAt + OVERSIZE_TIME) this.hasSeenOversize = false;
    const warn = (text: string): void => host.log("warn", `The device ${host.name} ${text}`);
    const texts = this.list(hub).map(({ text }) => text);
    for (const text of texts) if (!logged.texts.includes(text)) warn(text);
    for (const [i, [what, , why]] of DISCARDS.entries()) {
      const count = (discards[i] ?? 0) - (logged.discards[i] ?? 0);
      if (count > 0) warn(`has discarded ${counted(count, what, String)}${why}`);
    }
    this.#logged = { texts, discards };
  }

  #lookForConsumer(hub: HubLink): void {
    const [{ name }, now] = [this.#host, this.#host.now()];
    if (hasConsumer(hub.link, name, this.#queue.state.stream || undefined)) {
      this.#hasSeenConsumer = true;
      this.#absentSince = now;
      this.#consumerMissingAt = now + MISSING_TIME;
    } else if (
      isCluster(hub.link) &&
      now < this.#absentSince + MAX_OUTAGE &&
      this.#queue.state.unconfirmed_statuses > 0
    )
      this.#consumerMissingAt = Math.max(
        this.#consumerMissingAt,
        now + hub.answerTime + ELECTION_TIME,
      );
  }

  get #discards(): number[] {
    const { state } = this.#queue;
    return DISCARDS.map(([, counters]) => counters.reduce((sum, one) => sum + state[one], 0));
  }
}
