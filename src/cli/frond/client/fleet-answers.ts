/** Delivers the answers of `frond reply` to a fleet's device, which may restart during a job. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  headers as emptyHeaders,
  type Msg,
  type MsgHdrs,
  type NatsConnection,
} from "@nats-io/transport-node";
import { REQUEST_HEADER, TRUNCATED_HEADER } from "../../../fleet/contract/request.ts";
import { CliError } from "../errors.ts";
import { headerLines, headerPairs } from "../text/headers.ts";

const [MAX_ANSWERS, MAX_BYTES] = [256, 8 * 2 ** 20];
/** The answer itself may be what closes the connection. */
const MAX_SENDS = 3;
const RECONNECT_POLL_MS = 100;
/** A device gives each request its own reply subject, and uses it for all attempts. */
const DEVICE_INBOX = /^_INBOX\.\w+\.\d+\.\w+$/;

export interface Answer {
  readonly data: Uint8Array;
  readonly headers: MsgHdrs | undefined;
}

/** Undefined for an ordinary request. */
export const fleetIdOf = ({ headers }: Msg): string | undefined =>
  [...headerPairs(headers)].find(
    ([name]) => name.toLowerCase() === REQUEST_HEADER.toLowerCase(),
  )?.[1];

export function respond(request: Msg, { data, headers }: Answer): void {
  if (!request.respond(data, headers === undefined ? {} : { headers }))
    throw new CliError("nats: message does not have a reply");
}

export class FleetAnswers {
  readonly #nc: NatsConnection;
  readonly #recent = new Map<string, Answer>();
  #bytes = 0;

  constructor(nc: NatsConnection) {
    this.#nc = nc;
  }

  /** A repeated request gets its earlier answer, without another call of `work`. */
  async answer(request: Msg, work: () => Promise<Answer>): Promise<void> {
    const key = `${request.reply} ${fleetIdOf(request)}`;
    let answer = this.#recent.get(key) ?? (await work());
    // nats.js discards what is published while it reconnects.
    for (let sends = 0; sends < MAX_SENDS; sends++) {
      while (!(await this.#flush()) && !this.#nc.isClosed()) await sleep(RECONNECT_POLL_MS);
      answer = cut(answer, this.#nc.info?.max_payload ?? Infinity);
      respond(request, answer);
      if (await this.#flush()) break;
    }
    if (DEVICE_INBOX.test(request.reply ?? "") && !this.#recent.has(key)) this.#keep(key, answer);
  }

  #flush(): Promise<boolean> {
    return this.#nc.flush().then(
      () => true,
      () => false,
    );
  }

  #keep(key: string, { data, headers }: Answer): void {
    this.#bytes += data.length;
    for (const [oldest, answer] of this.#recent) {
      if (this.#recent.size < MAX_ANSWERS && this.#bytes <= MAX_BYTES) break;
      this.#recent.delete(oldest);
      this.#bytes -= answer.data.length;
    }
    // The copy releases the rest of an output that was cut.
    this.#recent.set(key, { data: new Uint8Array(data), headers });
  }
}

const blockSize = (headers: MsgHdrs | undefined): number =>
  headers === undefined
    ? 0
    : Buffer.byteLength(["NATS/1.0", ...headerLines(headers), "", ""].join("\r\n"));

function cut(answer: Answer, maxPayload: number): Answer {
  if (answer.data.length + blockSize(answer.headers) <= maxPayload) return answer;
  const { data, headers = emptyHeaders() } = answer;
  if (!headers.has(TRUNCATED_HEADER)) headers.set(TRUNCATED_HEADER, `${data.length}`);
  return { data: data.subarray(0, Math.max(0, maxPayload - blockSize(headers))), headers };
}
