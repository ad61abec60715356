/**
 * Coarse samples of the leaf links, taken while no page is open, so that a page opens with charts.
 * It reads only counters, and imports none of the dashboard's other code.
 */
import { each, type Link, type Millis, type Task } from "../../core/index.ts";
import type { SpoolView } from "../spools.ts";
import type { MonitorState } from "../state.ts";
import { leafLinks } from "../traffic.ts";
import { RateMeter } from "./rates.ts";
import type { LinkKind } from "./views.ts";

export const HISTORY: Millis = 15 * 60_000;
export const COLUMNS = ["msgsIn", "msgsOut", "bytesIn", "bytesOut", "rtt", "spool"] as const;
/** The server takes a sample every 10 seconds. */
const SLOTS = HISTORY / 10_000;
/** Each link takes 2 kB. Remotes come first. */
const MAX_LINKS = 200;

export const linkKey = (kind: LinkKind, account: string, name: string): string =>
  JSON.stringify([kind, account, name]);

export const remoteKey = (id: number): string => `remote:${id}`;

class BackgroundTrack {
  /** The last known name of the other server, or "". */
  name = "";
  /** When the track is dropped, unless the link is seen again. */
  expires: Millis = 0;
  readonly meter = new RateMeter();
  /** The values of `COLUMNS` for each slot. NaN is a gap. */
  readonly values = new Float32Array(COLUMNS.length * SLOTS).fill(NaN);

  /** The value of a column, by its index, in the slot that `slotAt` returned. */
  value(slot: number, column: number): number {
    return this.values[slot * COLUMNS.length + column] ?? NaN;
  }
}

export class BackgroundSamples {
  readonly tracks = new Map<string, BackgroundTrack>();
  readonly #times = new Float64Array(SLOTS);
  #count = 0;

  /** The time of the oldest sample, or null if there is none. */
  get since(): Millis | null {
    return this.#count === 0 ? null : this.#timeOf(Math.max(0, this.#count - SLOTS));
  }

  /** The slot of the sample that covers this time. Later times get the newest sample. */
  slotAt(time: Millis): number {
    let sample = Math.max(0, this.#count - SLOTS);
    while (sample < this.#count - 1 && this.#timeOf(sample) < time) sample++;
    return sample % SLOTS;
  }

  *sample({ engine, now, remotes, spools }: MonitorState): Task {
    const links = yield* leafLinks(engine);
    const from = (this.#count % SLOTS) * COLUMNS.length;
    const seen = new Set<BackgroundTrack>();
    const record = (key: string, link: Link | null, spool?: SpoolView, keep = HISTORY): void => {
      const track = this.#track(key);
      if (track === undefined || seen.has(track)) return;
      seen.add(track);
      track.expires = now + keep;
      track.name = link?.leaf?.remoteName ?? track.name;
      const totals = link && {
        msgsIn: link.inMsgs,
        msgsOut: link.outMsgs,
        bytesIn: link.inBytes,
        bytesOut: link.outBytes,
      };
      const rtt = link !== null && link.rtt > 0 ? link.rtt : null;
      const rates = track.meter.read(totals, now);
      COLUMNS.forEach((column, i) => {
        const value =
          column === "rtt" ? rtt : column === "spool" ? spool?.state.bytes : rates?.[column];
        track.values[from + i] = value ?? NaN;
      });
    };
    const byRemote = new Map<number | null, SpoolView>();
    const byLink = new Map<Link | null, SpoolView>();
    yield* each(spools, (spool) => {
      byRemote.set(spool.remoteId, spool);
      byLink.set(spool.link, spool);
    });
    yield* each(remotes, ({ id, state, link }) =>
      record(remoteKey(id), state === "up" ? link : null, byRemote.get(id)),
    );
    yield* each(links, (link) => {
      if (link.leaf === null || link.leaf.solicited) return;
      const { remoteName, remoteId } = link.leaf;
      // A leaf node without a name is not listed after it has left.
      const keep = remoteName === remoteId ? 0 : HISTORY;
      record(linkKey("leaf", link.account.name, remoteName), link, byLink.get(link), keep);
    });
    yield* each(spools, (spool) => {
      if (spool.remoteId === null && spool.link === null)
        record(linkKey("leaf", spool.account, spool.peer), null, spool);
    });
    for (const [key, track] of this.tracks) {
      if (seen.has(track)) continue;
      track.meter.read(null, now);
      track.values.fill(NaN, from, from + COLUMNS.length);
      if (now >= track.expires) this.tracks.delete(key);
    }
    this.#times[this.#count++ % SLOTS] = now;
  }

  #track(key: string): BackgroundTrack | undefined {
    if (!this.tracks.has(key) && this.tracks.size < MAX_LINKS)
      this.tracks.set(key, new BackgroundTrack());
    return this.tracks.get(key);
  }

  #timeOf(sample: number): Millis {
    return this.#times[sample % SLOTS] ?? 0;
  }
}
