/** HOT PATH. Reads the period for all devices at once, and then goes further back for those that need it. */
import { utf8Bytes } from "../../../core/index.ts";
import { readingsPrefix } from "../../../fleet/contract/readings.ts";
import type { JetStreamApi, StreamInfo } from "../api.ts";
import { MAX_LEAD } from "../readings/decode.ts";
import { Bounds } from "./bounds.ts";
import { Judge, type Scope, type Verdict } from "./judge.ts";
import { readIds } from "./read-ids.ts";
import type { Seen } from "./seen.ts";

const MAX_FILTERS = 256;
const GROWTH = 4;
const DOT = 46;
export const ALL_READINGS = readingsPrefix("*") + ">";
const NAME_START = ALL_READINGS.indexOf("*");

interface Device {
  readonly name: string;
  /** With its final dot. */
  readonly bytes: Uint8Array;
  readonly seen: Seen;
  readonly bounds: Bounds;
}

function hashOf(bytes: Uint8Array, start: number): number {
  let hash = 0;
  for (let at = start; at < bytes.length && bytes[at] !== DOT; at++)
    hash = (Math.imul(hash, 31) + (bytes[at] as number)) & 0x3fff_ffff;
  return hash;
}

function isNameIn(subject: Uint8Array, name: Uint8Array): boolean {
  for (let at = 0; at < name.length; at++) if (subject[NAME_START + at] !== name[at]) return false;
  return true;
}

async function read(
  api: JetStreamApi,
  streams: readonly StreamInfo[],
  devices: readonly Device[],
  filters: readonly string[],
  [from, to]: readonly [number, number],
): Promise<void> {
  const byHash = Map.groupBy(devices, ({ bytes }) => hashOf(bytes, 0));
  for (const stream of streams.filter(({ state }) => state.messages > 0)) {
    const { name } = stream.config;
    await readIds(api, { stream, filters, from, to }, (subject, header, seq, time) => {
      const candidates = byHash.get(hashOf(subject, NAME_START));
      if (candidates === undefined) return;
      for (const { bytes, seen } of candidates)
        if (isNameIn(subject, bytes)) seen.add(header, name, seq, time);
    });
    for (const { seen } of devices) seen.notePlace();
  }
}

const filtersOf = (devices: readonly Device[]): string[] =>
  devices.map(({ name }) => `${readingsPrefix(name)}>`);

/** From which date on the device's readings must be read. */
function needsFrom({ seen }: Device, verdict: Verdict, since: number): number {
  const { first, date } = seen.history.origin;
  // Only a reading from before the history shows that the device had another disk.
  if (first === 1 && (date <= 0 || since < date) && !seen.hasEarlier) return -Infinity;
  return Math.max(date, seen.anchor === 0 ? 0 : verdict.needsFrom) - MAX_LEAD;
}

/** `isAll`: the devices are most of the fleet. */
export async function survey(
  api: JetStreamApi,
  streams: readonly StreamInfo[],
  scope: Scope,
  seenBy: ReadonlyMap<string, Seen>,
  isAll: boolean,
): Promise<Map<string, { verdict: Verdict; bounds: Bounds }>> {
  const results = new Map<string, { verdict: Verdict; bounds: Bounds }>();
  const starts = streams.map(({ state }) =>
    state.messages > 0 ? Date.parse(state.first_ts ?? "") || 0 : Infinity,
  );
  let devices = Array.from(seenBy, ([name, seen]): Device => {
    return { name, bytes: utf8Bytes(`${name}.`), seen, bounds: new Bounds(api, seen) };
  });
  let window: [from: number, to: number] = [scope.since - MAX_LEAD, Infinity];
  while (devices.length > 0) {
    if (window[1] === Infinity && devices.length > 1 && (isAll || devices.length > MAX_FILTERS))
      await read(api, streams, devices, [ALL_READINGS], window);
    else
      for (let at = 0; at < devices.length; at += MAX_FILTERS) {
        const some = devices.slice(at, at + MAX_FILTERS);
        await read(api, streams, some, filtersOf(some), window);
      }
    const [[from], open] = [window, [] as Device[]];
    for (const device of devices) {
      const { name, seen, bounds } = device;
      const verdict = await new Judge(seen, bounds, scope).run();
      results.set(name, { verdict, bounds });
      if (from > Math.max(needsFrom(device, verdict, scope.since), Math.min(...starts)))
        open.push(device);
    }
    devices = open;
    window = [scope.since - GROWTH * (scope.since - from), from];
  }
  return results;
}
