/** Encodes a call tree as pprof's protocol buffer, which `go tool pprof` reads. */
import type { Millis } from "../../core/index.ts";

/** The field numbers of the messages in pprof's `profile.proto`. */
const PROFILE = { sampleType: 1, sample: 2, location: 4, function: 5, string: 6, duration: 10 };
const VALUE_TYPE = { type: 1, unit: 2 };
const SAMPLE = { location: 1, value: 2 };
const LOCATION = { id: 1, line: 4 };
const LINE = { function: 1, line: 2 };
const FUNCTION = { id: 1, name: 2, file: 4 };

const NANOS_PER_MILLI = 1e6;

export interface CallNode {
  /** `lineNumber` counts from 0, as in V8. */
  readonly callFrame: { functionName: string; url: string; lineNumber: number };
  /** What this function used itself, without its callees. */
  readonly value: number;
  readonly children: readonly CallNode[];
}

interface Profile {
  /** The name and the unit of the values. */
  readonly type: string;
  readonly unit: string;
  readonly duration: Millis;
  readonly roots: readonly CallNode[];
}

export function encodePprof({ type, unit, duration, roots }: Profile): Buffer {
  const strings = new Map([["", 0]]);
  const intern = (text: string): number => {
    if (!strings.has(text)) strings.set(text, strings.size);
    return strings.get(text) ?? 0;
  };
  const fields = [
    nested(PROFILE.sampleType, [
      int(VALUE_TYPE.type, intern(type)),
      int(VALUE_TYPE.unit, intern(unit)),
    ]),
    int(PROFILE.duration, Math.round(duration * NANOS_PER_MILLI)),
  ];
  let lastId = 0;
  const add = ({ callFrame, value, children }: CallNode, callers: readonly Buffer[]): void => {
    const id = ++lastId;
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
    const stack = [int(SAMPLE.location, id), ...callers];
    if (value > 0) fields.push(nested(PROFILE.sample, [int(SAMPLE.value, value), ...stack]));
    for (const child of children) add(child, stack);
  };
  for (const root of roots) add(root, []);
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
