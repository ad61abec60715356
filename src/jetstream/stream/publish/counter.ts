/** Turns an increment into the message that a counter stream stores (ADR-49). */
import {
  effort,
  getHeader,
  json,
  type Latin1,
  latin1,
  latin1Bytes,
  latin1ToUtf8,
  setHeader,
  utf8ToLatin1,
  writeJson,
} from "../../../core/index.ts";
import { decode, mapOf, record, text } from "../../base/codec.ts";
import { ApiError, apiError } from "../../base/errors.ts";
import type { MessageView } from "../../store/index.ts";
import { headerText, type Publication } from "./publication.ts";

const SOURCES_HEADER = "Nats-Counter-Sources";
const VALUE = record("CounterValue", { val: text });
/** The last total by origin stream and origin subject. */
const SOURCES = mapOf(mapOf(text));

export function isInteger(value: string): boolean {
  return /^[+-]?\d+$/.test(value);
}

/** Adds the increment to the total in `previous`, the last message of the subject, if any. */
export function applyIncrement(pub: Publication, previous: MessageView | null): ApiError | null {
  try {
    const stored = previous === null ? "" : (getHeader(headerText(previous), SOURCES_HEADER) ?? "");
    const sources = new Map(stored === "" ? [] : decode(latin1ToUtf8(stored), SOURCES));
    let increment = integerOf(pub.headers.increment);
    if (pub.headers.streamSource !== "") {
      // The body is the origin's total, so a lost message of the origin is made up for.
      const fields = latin1ToUtf8(pub.headers.streamSource).split(" ");
      const [origin = "", subject] = [fields[0], fields[4] ?? latin1ToUtf8(pub.view.subject())];
      const total = totalOf(pub.view);
      increment = total - integerOf(sources.get(origin)?.get(subject) ?? "");
      sources.set(origin, new Map(sources.get(origin)).set(subject, String(total)));
      pub.editHeader((block) => setHeader(block, "Nats-Incr", String(increment)));
    }
    pub.counter = String((previous === null ? 0n : totalOf(previous)) + increment);
    pub.setPayload(latin1Bytes(`{"val":"${pub.counter}"}`));
    if (sources.size > 0) {
      const value: Latin1 = utf8ToLatin1(writeJson(json.toJson(SOURCES, sources)));
      pub.editHeader((block) => setHeader(block, SOURCES_HEADER, value));
    }
    return null;
  } catch (cause) {
    if (cause instanceof ApiError) return apiError("messageCounterBroken");
    throw cause;
  }
}

function totalOf({ payloadBytes, payloadStart, payloadEnd }: MessageView): bigint {
  return integerOf(decode(latin1(payloadBytes, payloadStart, payloadEnd), VALUE).val);
}

function integerOf(value: string): bigint {
  effort.steps += value.length;
  return isInteger(value) ? BigInt(value) : 0n;
}
