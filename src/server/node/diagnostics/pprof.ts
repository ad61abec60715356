/** Converts V8's CPU profile to pprof's protocol buffer, which `go tool pprof` reads. */
import type { Profiler } from "node:inspector";

/** The field numbers of the messages in pprof's `profile.proto`. */
const PROFILE = { sampleType: 1, sample: 2, location: 4, function: 5, string: 6, duration: 10 };
const VALUE_TYPE = { type: 1, unit: 2 };
const SAMPLE = { location: 1, value: 2 };
const LOCATION = { id: 1, line: 4 };
const LINE = { function: 1, line: 2 };
const FUNCTION = { id: 1, name: 2, file: 4 };

const NANOS_PER_MICRO = 1000;

export function encodePprof(profile: Profiler.Profile, sampleMicros: number): Buffer {
  const strings = new Map([["", 0]]);
  const intern = (text: string): number => {
    if (!strings.has(text)) strings.set(text, strings.size);
    return strings.get(text) ?? 0;
  };
  const parents = new Map<number, number>();
  for (const { id, children = [] } of profile.nodes) {
    for (const child of children) parents.set(child, id);
  }
  const type = [int(VALUE_TYPE.type, intern("cpu")), int(VALUE_TYPE.unit, intern("nanoseconds"))];
  const fields = [
    nested(PROFILE.sampleType, type),
    int(PROFILE.duration, Math.round((profile.endTime - profile.startTime) * NANOS_PER_MICRO)),
  ];
  for (const { id, callFrame, hitCount = 0 } of profile.nodes) {
    const { functionName, url, lineNumber } = callFrame;
    const line = [int(LINE.function, id), int(LINE.line, Math.max(0, lineNumber + 1))];
    fields.push(
      nested(PROFILE.function, [
        int(FUNCTION.id, id),
        int(FUNCTION.name, intern(functionName || "(anonymous)")),
        int(FUNCTION.file, intern(url)),
      ]),
      nested(PROFILE.location, [int(LOCATION.id, id), nested(LOCATION.line, line)]),
    );
    if (hitCount === 0 || functionName === "(idle)") continue;
    const sample = [int(SAMPLE.value, hitCount * sampleMicros * NANOS_PER_MICRO)];
    // The stack goes from the sampled function up to, but not including, V8's root node.
    for (let at = id; parents.has(at); at = parents.get(at) ?? 0) {
      sample.push(int(SAMPLE.location, at));
    }
    fields.push(nested(PROFILE.sample, sample));
  }
  for (const text of strings.keys()) fields.push(nested(PROFILE.string, [Buffer.from(text)]));
  return Buffer.concat(fields);
}

function int(field: number, value: number): Buffer {
  return Buffer.from([field << 3, ...varint(value)]);
}

function nested(field: number, parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  return Buffer.concat([Buffer.from([(field << 3) | 2, ...varint(body.length)]), body]);
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
}
