/** Plants readings at a hub, in the form in which a spool sends them. */
import type { Office } from "./office.ts";

export const ago = (seconds: number): string =>
  new Date(Date.now() - 1000 * seconds).toISOString().replace("Z", "000Z");

export const stamped = (time: string, json: string | number): string =>
  `{"published":"${time}","value":${json}}`;

export async function addReadingsStream(o: Office, changes: object = {}): Promise<void> {
  const config = { name: "READINGS", subjects: ["telemetry.>"], allow_direct: true, ...changes };
  await o.fleet.api.callWithRetries(`STREAM.CREATE.${config.name}`, config);
}

/** Each subject follows `telemetry.`. It resolves when the stream has all of them. */
export async function plant(
  o: Office,
  count: number,
  make: (index: number) => readonly [subject: string, payload: string],
): Promise<void> {
  for (let i = 0; i < count; i++) {
    const [subject, payload] = make(i);
    if ((count - 1 - i) % 1000 === 0) await o.publish(`telemetry.${subject}`, payload);
    else o.nc.publish(`telemetry.${subject}`, payload);
  }
}
