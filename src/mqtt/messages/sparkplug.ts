/** The two duties of a Sparkplug B aware broker: birth certificates and the time of deaths. */
import { isText, latin1, latin1Bytes } from "../../core/index.ts";

export const CERTIFICATES = "$sparkplug.certificates.";

const BIRTH = /^spBv1\/\/0\.[^.]+\.[ND]BIRTH(\.[^.]+){1,2}$/;
const DEATH = /^spBv1\/\/0\.[^.]+\.[ND]DEATH(\.[^.]+){1,2}$/;
const [DOLLAR, LOWER_S, UPPER_B] = [36, 115, 66];
/** The protobuf key of field 1 as a varint. */
const TIMESTAMP = 8;
/** The bytes that follow a key, by wire type. A varint has been read by then. */
const FIXED_SIZES: ReadonlyMap<number, number> = new Map([
  [0, 0],
  [1, 8],
  [5, 4],
]);

/** HOT PATH. Only a subject that begins like `spBv1` is made into a string. */
function matches(pattern: RegExp, bytes: Uint8Array, start: number, end: number): boolean {
  return (
    bytes[start] === LOWER_S &&
    bytes[start + 2] === UPPER_B &&
    pattern.test(latin1(bytes, start, end))
  );
}

export const isBirth = (bytes: Uint8Array, start: number, end: number): boolean =>
  matches(BIRTH, bytes, start, end);

/** HOT PATH. Sparkplug requires the retain flag on a certificate, also for present subscribers. */
export function isCertificate(bytes: Uint8Array, start: number, end: number): boolean {
  const birth = start + CERTIFICATES.length;
  if (bytes[start] !== DOLLAR || birth >= end) return false;
  return isText(CERTIFICATES, bytes, start, birth) && isBirth(bytes, birth, end);
}

export const isDeath = (bytes: Uint8Array, start: number, end: number): boolean =>
  matches(DEATH, bytes, start, end);

/** Sets field 1 of a protobuf message. Returns any other payload unchanged. */
export function withTimestamp(payload: Uint8Array, time: number): Uint8Array {
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; at < payload.length; scale *= 128) {
      const next = payload[at++] as number;
      value += (next & 127) * scale;
      if (next < 128) return value;
    }
    return Number.NaN;
  };
  let start = payload.length;
  while (at < payload.length && start === payload.length) {
    const fieldStart = at;
    const key = varint();
    const type = key % 8;
    const value = type === 0 || type === 2 ? varint() : 0;
    at += type === 2 ? value : (FIXED_SIZES.get(type) ?? Number.NaN);
    if (Number.isNaN(value + at) || at > payload.length || key < TIMESTAMP) return payload;
    if (key === TIMESTAMP) start = fieldStart;
  }
  const stamp = [TIMESTAMP];
  let rest = Math.floor(time);
  for (; rest > 127; rest = Math.floor(rest / 128)) stamp.push((rest % 128) | 128);
  const middle = String.fromCharCode(...stamp, rest);
  return latin1Bytes(latin1(payload, 0, start) + middle + latin1(payload, at, payload.length));
}
