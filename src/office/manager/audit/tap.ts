/**
 * HOT PATH. Takes one subscription's deliveries out of a connection's input before the client parses them,
 * because its parser costs twice as much as all the rest of an audit. Anything else, and a frame that spans
 * two reads, still goes through the client. So does everything after a reconnect, which replaces the parser.
 * It uses private members of the client, so it is never applied to a program's connection.
 */
import type { NatsConnection } from "@nats-io/transport-node";

/** The bytes are valid only during the call. */
export type Take = (subject: Uint8Array, reply: Uint8Array, body: Uint8Array) => void;

interface Parser {
  readonly state: number;
  parse(chunk: Uint8Array): void;
}

interface ClientInternals {
  readonly protocol?: { readonly parser?: Parser; inMsgs: number; inBytes: number };
}

/** The parser's state between two frames. */
const BETWEEN_FRAMES = 0;
const [LF, CR, BLANK, ZERO, H, M] = [10, 13, 32, 48, 72, 77];
const VERB_BYTES = "HMSG ".length;
/** The subject, the subscription, the reply subject and two lengths. */
const FIELDS = 5;
const ends = new Int32Array(FIELDS);
const taps = new WeakMap<Parser, Map<number, Take>>();

function numberIn(bytes: Uint8Array, field: number): number {
  let value = 0;
  for (let at = (ends[field - 1] as number) + 1; at < (ends[field] as number); at++)
    value = 10 * value + (bytes[at] as number) - ZERO;
  return value;
}

/** Finds the fields of an `HMSG` with a reply subject. Returns where its body starts, or 0. */
function readLine(bytes: Uint8Array, start: number): number {
  if (bytes[start] !== H || bytes[start + 1] !== M) return 0;
  for (let at = start + VERB_BYTES, field = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte > BLANK) continue;
    ends[field++] = at;
    if (field === FIELDS) return byte === CR ? at + 2 : 0;
    if (byte !== BLANK) break;
  }
  return 0;
}

function install(
  protocol: NonNullable<ClientInternals["protocol"]>,
  parser: Parser,
): Map<number, Take> {
  const [takers, parse] = [new Map<number, Take>(), parser.parse.bind(parser)];
  parser.parse = (chunk) => {
    // A view of a `Buffer` is slow to create.
    const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    for (let at = 0; at < bytes.length;) {
      if (takers.size === 0) return parse(at === 0 ? chunk : chunk.subarray(at));
      const body = parser.state === BETWEEN_FRAMES ? readLine(bytes, at) : 0;
      const size = body === 0 ? Infinity : numberIn(bytes, FIELDS - 1);
      const take = body + size + 2 <= bytes.length ? takers.get(numberIn(bytes, 1)) : undefined;
      if (take === undefined) {
        parse(chunk.subarray(at, (at = bytes.indexOf(LF, at) + 1 || bytes.length)));
        continue;
      }
      protocol.inMsgs++;
      protocol.inBytes += size;
      const subject = bytes.subarray(at + VERB_BYTES, ends[0]);
      at = body + size + 2;
      take(
        subject,
        bytes.subarray((ends[1] as number) + 1, ends[2]),
        bytes.subarray(body, body + size),
      );
    }
  };
  return takers;
}

/** Returns the function that ends the tap. */
export function tap(nc: NatsConnection, sid: number, take: Take): () => void {
  const { protocol } = nc as ClientInternals;
  if (protocol?.parser === undefined) return () => {};
  const takers = taps.getOrInsertComputed(protocol.parser, (parser) => install(protocol, parser));
  takers.set(sid, take);
  return () => void takers.delete(sid);
}
