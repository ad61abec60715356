/** Where the bytes of a leaf link go, and what `urgent`, `linger` and `max_bandwidth` do to them. */
import {
  type BaseEngine,
  formatDuration,
  type Latin1,
  latin1Bytes,
  latin1ToUtf8,
  type Link,
  type Shaping,
  UrgentSubjects,
  type WireBytes,
  type WireTraffic,
  isInbox,
} from "../core/index.ts";
import type { JsonObject } from "./json.ts";
import type { WireEntry } from "./link-status.ts";

const TOP_SUBJECTS = 10;

export const NO_WIRE_TRAFFIC: WireTraffic = {
  in: { plain: 0, wire: 0 },
  out: { plain: 0, wire: 0 },
};

export function addWireTraffic(a: WireTraffic, b: WireTraffic): WireTraffic {
  const sum = (way: keyof WireTraffic): WireBytes => ({
    plain: a[way].plain + b[way].plain,
    wire: a[way].wire + b[way].wire,
  });
  return { in: sum("in"), out: sum("out") };
}

export function wireTraffic({ outlet }: BaseEngine, link: Link): WireTraffic {
  return outlet.meter?.(link.id)?.traffic() ?? NO_WIRE_TRAFFIC;
}

/** Below 1 where TLS and framing add more than compression saves. */
export function compressionRatio({ plain, wire }: WireBytes): number {
  return wire === 0 ? 1 : Math.round((100 * plain) / wire) / 100;
}

export function topSubjects(
  { leaf }: Link,
  way: keyof WireTraffic,
  count = TOP_SUBJECTS,
): WireEntry["top_subjects"] {
  const top = (way === "in" ? leaf?.costsIn : leaf?.costsOut)?.top(count) ?? [];
  return top.map(({ subject, bytes }) => ({ subject: latin1ToUtf8(subject), bytes }));
}

/** One direction of the current connection. */
export function wireEntry(engine: BaseEngine, link: Link, way: keyof WireTraffic): WireEntry {
  const bytes = wireTraffic(engine, link)[way];
  return {
    wire_bytes: bytes.wire,
    compression_ratio: compressionRatio(bytes),
    top_subjects: topSubjects(link, way),
  };
}

/** The options in effect on a link, or undefined if it has none. */
export function shapingJson({ paced }: Link): JsonObject | undefined {
  if (!paced?.shaper) return undefined;
  const { urgent, maxBandwidth } = paced.shaper.options;
  return {
    urgent,
    linger: formatDuration(paced.shaper.linger),
    max_bandwidth: maxBandwidth,
    urgent_pending_bytes: paced.shaper.urgentBytes,
  };
}

/** What `explain` says about the timing of a subject on a link; "" if no option affects it. */
export function shapingNote({ urgent, linger }: Shaping, subject: Latin1): string {
  const bytes = latin1Bytes(subject);
  if (new UrgentSubjects(urgent).has(bytes, 0, bytes.length)) {
    return "urgent: it overtakes the messages that wait";
  }
  if (!linger || isInbox(bytes, 0, bytes.length)) return "";
  return `it lingers for up to ${formatDuration(linger)}, unless it is a request or a reply`;
}
