/** Encodes a call tree as pprof's protocol buffer, which `go tool pprof` reads. */
import { Function as Callee, Location, Profile, Sample, StringTable } from "pprof-format";
import type { Millis } from "../../core/index.ts";

const NANOS_PER_MILLI = 1e6;

export interface CallNode {
  /** `lineNumber` counts from 0, as in V8. */
  readonly callFrame: { functionName: string; url: string; lineNumber: number };
  /** What this function used itself, without its callees. */
  readonly value: number;
  readonly children: readonly CallNode[];
}

interface Recording {
  /** The name and the unit of the values. */
  readonly type: string;
  readonly unit: string;
  readonly duration: Millis;
  readonly roots: readonly CallNode[];
}

export function encodePprof({ type, unit, duration, roots }: Recording): Uint8Array {
  const strings = new StringTable();
  const profile = new Profile({
    stringTable: strings,
    sampleType: [{ type: strings.dedup(type), unit: strings.dedup(unit) }],
    durationNanos: Math.round(duration * NANOS_PER_MILLI),
  });
  const add = ({ callFrame, value, children }: CallNode, callers: readonly number[]): void => {
    const id = profile.location.length + 1;
    const name = strings.dedup(callFrame.functionName || "(anonymous)");
    profile.function.push(new Callee({ id, name, filename: strings.dedup(callFrame.url) }));
    const line = { functionId: id, line: Math.max(0, callFrame.lineNumber + 1) };
    profile.location.push(new Location({ id, line: [line] }));
    const stack = [id, ...callers];
    if (value > 0) profile.sample.push(new Sample({ locationId: stack, value: [value] }));
    for (const child of children) add(child, stack);
  };
  for (const root of roots) add(root, []);
  return profile.encode();
}
