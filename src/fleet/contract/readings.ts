/** A device's readings as the office shows them. Subjects, values and field names come from devices: escape them. */

export const READINGS_STREAM = "READINGS";
export const readingsPrefix = (name: string): string => `telemetry.${name}.`;

/** Home Assistant's and Tasmota's discovery topics describe sensors, and are only sent when a program starts. */
export const isDiscovery = (subject: string): boolean =>
  /\.(?:[^.]+\.){4}config$|\.homeassistant\..+\.config$|\.tasmota\.discovery\./.test(subject);

const DAY = 86_400_000;
/** The periods of a chart and of its download, in milliseconds. */
export const RANGES: ReadonlyMap<string, number> = new Map([
  ["hour", DAY / 24],
  ["day", DAY],
  ["week", 7 * DAY],
  ["month", 30 * DAY],
]);

/** A device's readings in the list. A sensor is a subject whose readings have had a rhythm, or came around the clock. */
export interface SensorSummary {
  /** In seconds. Null if the hub has no reading. */
  readonly last_reading_age: number | null;
  /** When the hub last stored a reading, which the device was online to send. */
  readonly last_stored?: string | undefined;
  readonly silent_sensors: number;
  /** The few that fell silent most recently, without the device's prefix. */
  readonly silent_subjects: readonly string[];
  /** The subjects that a limit has left out. */
  readonly unchecked_subjects: number;
}

/** The last stored reading of a subject. Dates are RFC 3339, and durations are in seconds. */
export interface ReadingRow {
  readonly subject: string;
  /** The payload without its time: a JSON value, or else text. Null if it is binary or `truncated`. */
  readonly value: unknown;
  /** The same for display, with each number as it was published. */
  readonly text: string;
  readonly truncated?: boolean | undefined;
  /** Of the stored payload, in bytes. */
  readonly size: number;
  readonly time: string;
  /** `hub` if the reading has no time of its own, so that `time` equals `stored`. */
  readonly time_source: "device" | "hub";
  /** The device has marked the time, or it lies in the future. `age` then counts from `stored`. */
  readonly time_uncertain?: boolean | undefined;
  readonly stored: string;
  readonly age: number;
  /** The number of stored readings, including repeats. */
  readonly count: number;
  /** The subject is a sensor, and its next reading is overdue. */
  readonly silent: boolean;
  /** The usual time between the readings of a silent subject. */
  readonly interval?: number | undefined;
}

/** A row of the device's page. The page sends a `key` back, because it gets all other texts escaped. */
export interface ReadingPageRow extends Omit<ReadingRow, "value"> {
  readonly key: string;
  readonly hasNumber: boolean;
  readonly silence: string;
  readonly timeNote: string;
}

/** One number of a subject over time. Times are milliseconds since 1970, in ascending order. */
export interface ReadingChart {
  readonly row: ReadingPageRow;
  /** The paths of the numbers in an object. A bare number has the name `value`. */
  readonly fields: readonly { readonly key: string; readonly name: string }[];
  /** The index of the field that `values` has. */
  readonly field: number;
  readonly times: readonly number[];
  readonly values: readonly number[];
  readonly now: number;
  /** The start of the chosen range. */
  readonly since?: number | undefined;
  /** The range has further readings between these. */
  readonly isSampled: boolean;
  /** What the chart leaves out, in sentences. */
  readonly gaps: readonly string[];
}

/** The periods in which the hub lacks readings of a device, on any subject. */
export interface ChartGaps {
  readonly gaps: readonly { readonly from: number; readonly to: number; readonly text: string }[];
}
