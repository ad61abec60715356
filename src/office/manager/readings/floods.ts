/**
 * Names the devices that fill the hub with subjects or bytes. A Frond hub reports those that it
 * confines. Any others are found in a sample of the readings, whose size does not depend on the stream's.
 */
import { busiestSubjects, commas, counted, type Millis, printable } from "../../../core/index.ts";
import { RESULTS_STREAM } from "../../../fleet/contract/names.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { READINGS_STREAM } from "../../../fleet/contract/readings.ts";
import type { JetStreamApi, StreamInfo } from "../api.ts";
import type { ConfinedDevice } from "../health/hub-health.ts";
import { readDirectly } from "../scan.ts";
import { NEARLY_FULL, shareOf, streamShare } from "../storage-use.ts";
import { percent, someOf } from "../words.ts";

/** The sample is this many batches, evenly spread over the stream. */
const [BATCHES, BATCH_MESSAGES, BATCH_BYTES] = [16, 1000, 128 * 1024];
/** What a stream stores with each message besides its subject, headers and payload. */
const OVERHEAD = 30;
/** A device with this many subjects of one message each has a flood. */
const FLOOD = 1000;
/** No flood is looked for while the devices have fewer subjects than this on average. */
const USUAL_SUBJECTS = 100;
/** A hub sorts all subjects to list a page of them, so a stream with more is only sampled. */
const [MAX_LISTED, PAGE, MAX_PAGE_BYTES] = [1_000_000, 100_000, 16 * 2 ** 20];
/** A device fills the stream if it has over half of it, and this many times the others' average. */
const OUTLIER = 2.5;
const MAX_NAMED = 3;
/** `telemetry.NAME`. */
const NAME_DEPTH = 2;

/** A page or a scrape repeats the list, and reuses a survey for this long unless the stream has shrunk. */
const SURVEY_TIME: Millis = 300_000;
const surveys = new WeakMap<JetStreamApi, { key: string; until: Millis; problems: Problem[] }>();

/** What the sample has of a subject. `messages` and `bytes` are estimates for the whole stream. */
interface Seen {
  count: number;
  messages: number;
  bytes: number;
}

type Amounts = (readonly [subject: string, amount: number])[];

/** Never rejects. */
export async function floodProblems(
  api: JetStreamApi,
  devices: number,
  confined: readonly ConfinedDevice[] = [],
): Promise<Problem[]> {
  const known = confined
    .filter(({ stream }) => stream === READINGS_STREAM)
    .map(({ resource }) => resource);
  return [...confined.map(confinedProblem), ...(await survey(api, devices, known).catch(() => []))];
}

function confinedProblem(device: ConfinedDevice): Problem {
  const { stream, name, resource, share, refused, evicted, subjects, owners } = device;
  const held = `${name} has ${percent(share)} of the ${resource === "space" ? "data" : resource} in ${stream}`;
  const action =
    refused > 0
      ? `refused its ${resource === "space" ? "messages" : "new subjects"} ${counted(refused, "time")}`
      : `evicted ${commas(evicted)} of its messages early`;
  const others = owners > MAX_NAMED ? `, and confines ${commas(owners)} devices in this way` : "";
  const code = resource === "space" ? "data_flood" : "subject_flood";
  return problemOf(
    stream === RESULTS_STREAM ? "result_flood" : code,
    `${printable(held)}${mostlyOn(subjects)}. The hub has ${action}${others}`,
  );
}

const mostlyOn = (subjects: readonly string[]): string =>
  subjects.length === 0 ? "" : `, mostly on ${someOf(subjects)}`;

async function survey(
  api: JetStreamApi,
  devices: number,
  known: readonly string[],
): Promise<Problem[]> {
  const stream = await api.stream(READINGS_STREAM, false);
  if (stream === null) return [];
  const { num_subjects: subjects = 0 } = stream.state;
  const hasMany = !known.includes("subjects") && subjects > FLOOD + USUAL_SUBJECTS * devices;
  const isFull = !known.includes("space") && devices > 1 && streamShare(stream) >= NEARLY_FULL;
  if (!hasMany && !isFull) return [];
  const key = [hasMany, isFull, Math.floor(Math.log2(subjects))].join();
  const last = surveys.get(api);
  if (last?.key === key && performance.now() < last.until) return last.problems;
  const sample = await readSample(api, stream);
  const problems = [
    ...(hasMany ? await subjectFloods(api, subjects, sample) : []),
    ...(isFull ? dataFloods(stream, sample, devices) : []),
  ];
  surveys.set(api, { key, until: performance.now() + SURVEY_TIME, problems });
  return problems;
}

/** Empty if the hub does not answer direct gets. */
async function readSample(api: JetStreamApi, { state }: StreamInfo): Promise<Map<string, Seen>> {
  const sample = new Map<string, Seen>();
  const stride = Math.ceil((state.last_seq + 1 - state.first_seq) / BATCHES);
  const readPart = async (from: number): Promise<boolean> => {
    const end = Math.min(from + stride, state.last_seq + 1);
    if (from >= end) return true;
    const batch = Math.min(BATCH_MESSAGES, end - from);
    const query = { seq: from, next_by_subj: ">", batch, max_bytes: BATCH_BYTES };
    const sizes: Amounts = [];
    let next = end;
    const outcome = await readDirectly(api, READINGS_STREAM, query, (message) => {
      const { seq, subject, size, headers } = message;
      const ownHeaders = headers.text.lastIndexOf("Nats-Stream:");
      if (seq < end) sizes.push([subject, OVERHEAD + subject.length + ownHeaders + size]);
      return (next = Math.min(seq + 1, end)) < end;
    });
    const scale = (end - from) / (next - from);
    for (const [subject, size] of sizes) {
      const { count = 0, messages = 0, bytes = 0 } = sample.get(subject) ?? {};
      sample.set(subject, {
        count: count + 1,
        messages: messages + scale,
        bytes: bytes + scale * size,
      });
    }
    return outcome !== "failed";
  };
  // The first call shows whether the login may ask.
  if (!(await readPart(state.first_seq))) return sample;
  const rest = Array.from({ length: BATCHES - 1 }, (_, i) =>
    readPart(state.first_seq + (i + 1) * stride),
  );
  if ((await Promise.all(rest)).includes(false)) sample.clear();
  return sample;
}

/** The sample shows a fast flood. A slow one has few of the messages, and needs the list of subjects. */
async function subjectFloods(
  api: JetStreamApi,
  total: number,
  sample: ReadonlyMap<string, Seen>,
): Promise<Problem[]> {
  const once = byDevice(
    [...sample].flatMap(([subject, { count, messages }]) =>
      count === 1 ? [[subject, messages] as const] : [],
    ),
  );
  // A small sample also sees ordinary subjects only once, but the estimate then exceeds their number.
  const isPlausible = once.reduce((all, { sum }) => all + sum, 0) <= 2 * total;
  let floods = isPlausible ? once.filter(({ sum }) => 4 * sum >= total) : [];
  const isEstimate = [...sample.values()].some(({ count, messages }) => count !== messages);
  let precision = isEstimate ? "about " : "";
  const longest = [...sample.keys()].reduce((most, { length }) => Math.max(most, length), 0);
  if (
    floods.length === 0 &&
    total <= MAX_LISTED &&
    longest * Math.min(total, PAGE) <= MAX_PAGE_BYTES
  ) {
    // The list is sorted, so its middle belongs to any device that has over half of it.
    const page = await api.subjects(READINGS_STREAM, Math.max(0, (total - PAGE) >> 1));
    floods = byDevice(page.filter(([, count]) => count === 1));
    precision = total > PAGE ? "at least " : "";
  }
  return floods
    .filter(({ sum }) => sum >= FLOOD)
    .slice(0, MAX_NAMED)
    .map(({ name, sum, amounts }) => {
      const count = precision + commas(Math.min(Math.round(sum), total));
      const text = `${name} has ${count} subjects with one message each in ${READINGS_STREAM}`;
      return problemOf("subject_flood", text + mostlyOn(busiestSubjects(amounts, NAME_DEPTH)));
    });
}

function dataFloods(
  { config, state }: StreamInfo,
  sample: ReadonlyMap<string, Seen>,
  devices: number,
): Problem[] {
  const measure = shareOf(state.bytes, config.max_bytes) >= NEARLY_FULL ? "bytes" : "messages";
  const [largest, ...others] = byDevice(
    Array.from(sample, ([subject, seen]) => [subject, seen[measure]]),
  );
  if (largest === undefined) return [];
  // Rare large messages make a poor estimate, so the share is what the others leave, if that is less.
  const rest = others.reduce((all, { sum }) => all + sum, 0);
  const share = Math.min(largest.sum / (largest.sum + rest), 1 - rest / state[measure]);
  if (share <= 1 / 2 || share * (devices - 1) < OUTLIER * (1 - share)) return [];
  const text = `${largest.name} has about ${percent(share)} of the data in ${READINGS_STREAM}`;
  return [problemOf("data_flood", text + mostlyOn(busiestSubjects(largest.amounts, NAME_DEPTH)))];
}

/** The largest sum comes first. */
function byDevice(all: Amounts): { name: string; sum: number; amounts: Amounts }[] {
  const groups = Map.groupBy(all, ([subject]) => subject.split(".", NAME_DEPTH).at(-1) ?? "");
  return Array.from(groups, ([name, amounts]) => ({
    name: printable(name),
    sum: amounts.reduce((sum, [, amount]) => sum + amount, 0),
    amounts,
  })).sort((a, b) => b.sum - a.sum);
}
