/** A fleet's device with the generated spool, which counts its readings, and a hub that can be restored. */
import { ok } from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";
import timers from "node:timers/promises";
import type { AuditOptions, AuditRow } from "../../../../src/office/manager/index.ts";
import type { SimulatedDisk } from "../../../../src/storage/index.ts";
import {
  finished,
  FleetSite,
  type FleetSiteOptions,
  MINUTE,
  MOBILE,
  SECOND,
} from "../fleet-site.ts";
import { run } from "../virtual-time.ts";

const { scan } = await import("../../../../src/office/manager/scan.ts");

// The office's pauses and timeouts must follow the virtual time too.
timers.setTimeout = ((delay: number, value: unknown) =>
  new Promise<unknown>((resolve) =>
    setTimeout(() => resolve(value), delay),
  )) as typeof timers.setTimeout;
syncBuiltinESMExports();
AbortSignal.timeout = (delay) => {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), delay);
  return controller.signal;
};

export type Files = ReadonlyMap<string, Uint8Array>;

export interface Reading {
  readonly value: number;
  readonly subject: string;
  readonly date: number;
}

export const filesOf = (disk: SimulatedDisk): Files =>
  new Map(
    disk.paths().map((path) => {
      const bytes = new Uint8Array(disk.size(path));
      disk.read(path, 0, bytes);
      return [path, bytes];
    }),
  );

/** The counts and causes of the gaps, and the causes of what is unknown. */
const summaryOf = ({ state, gaps, unknown }: AuditRow): string =>
  [
    state,
    ...gaps.map(({ count, cause }) => `${count} ${cause}`),
    ...unknown.map(({ cause }) => cause),
  ].join(", ");

export class Audited {
  readonly site: FleetSite;
  readonly readings: Reading[] = [];
  readonly began = new Date(Date.now() - MINUTE);

  private constructor(site: FleetSite) {
    this.site = site;
  }

  static async start(
    t: TestContext,
    spool = "",
    options: Partial<FleetSiteOptions> = {},
    stream = {},
  ): Promise<Audited> {
    const remote = `reconnect_max: 2s, linger: 1s, urgent: "alarm", spool { subjects: ">", prefix: "telemetry.{{name()}}",
      timestamp: json, confirm: stream, batch: true, keep_delivered: 7d, latest: "state"\n${spool} }`;
    const site = await FleetSite.start(t, { ...MOBILE, hasFiles: true, remote, ...options });
    const config = {
      name: "READINGS",
      subjects: ["telemetry.>"],
      allow_direct: true,
      allow_batched: true,
    };
    await site.api("STREAM.CREATE.READINGS", { ...config, ...stream });
    await site.wake();
    await run(5 * SECOND);
    return new Audited(site);
  }

  get spool(): NonNullable<FleetSite["device"]["spools"]["service"]>["active"][number] {
    return this.site.device.spools.service?.active[0] as never;
  }

  /** A message on `own` has its publisher's ID. It resolves when the device has acknowledged all of them. */
  async publish(count: number, subjects: readonly string[] = ["level"], pause = 10): Promise<void> {
    const { program } = this.site;
    for (let at = 0; at < count; at++) {
      const [value, subject] = [this.readings.length, subjects[at % subjects.length] as string];
      const headers = subject === "own" ? { "Nats-Msg-Id": `own-${value}` } : undefined;
      this.readings.push({ value, subject, date: Date.now() });
      program.publish(subject, String(value), { headers });
      await run(pause);
    }
    await finished(program.flush());
  }

  async deliver(count: number, subjects?: readonly string[]): Promise<void> {
    await this.publish(count, subjects);
    await this.drained();
  }

  async drained(): Promise<void> {
    const isUp = (): boolean => this.site.device.remotes.all[0]?.state === "up";
    await run(SECOND);
    await this.site.until(
      "an empty spool",
      () => isUp() && this.spool.state.msgs === 0,
      10 * MINUTE,
    );
    await run(5 * SECOND);
  }

  async cut(): Promise<void> {
    this.site.line.isHubDown = true;
    this.site.line.reset();
    await run(SECOND);
  }

  async mend(): Promise<void> {
    this.site.line.isHubDown = false;
    await this.drained();
  }

  /** Restarts the hub, with these files if there are any. Returns the files that it had. */
  async restartHub(files?: Files): Promise<Files> {
    const { site } = this;
    const wasCut = site.line.isHubDown;
    await site.stopHub();
    const before = filesOf(site.hubDisk as SimulatedDisk);
    if (files !== undefined) site.hubDisk = await this.diskWith(files);
    await site.startHub();
    site.line.isHubDown = wasCut;
    return before;
  }

  async diskWith(files: Files): Promise<SimulatedDisk> {
    const disk = this.site.newDisk();
    const done = (work: (end: (error: unknown) => void) => void) => finished(new Promise(work));
    for (const [path, bytes] of files) {
      await done((end) => disk.write(path, 0, bytes, end));
      await done((end) => disk.sync(path, end));
      await done((end) => disk.syncFolder(path.slice(0, Math.max(0, path.lastIndexOf("/"))), end));
    }
    return disk;
  }

  async audit(options: Partial<AuditOptions> = {}): Promise<AuditRow> {
    const [row] = await finished(this.site.manager.audit({ since: this.began, ...options }));
    ok(row);
    return row;
  }

  async summary(options: Partial<AuditOptions> = {}): Promise<string> {
    return summaryOf(await this.audit(options));
  }

  /** What the final receiver has, in the stream's order. */
  async stored(): Promise<{ value: number; time: string; id: string | undefined }[]> {
    const found: Awaited<ReturnType<Audited["stored"]>> = [];
    const range = { stream: "READINGS", withPayloads: true };
    await finished(
      scan(this.site.manager.api, range, ({ data, headers }) =>
        found.push({ ...JSON.parse(Buffer.from(data).toString()), id: headers.get("Nats-Msg-Id") }),
      ),
    );
    return found;
  }
}
