/** Checks the `mirror` and `sources` of a stream's configuration. */
import {
  each,
  isTextSubset,
  isValidLiteral,
  isValidSubject,
  quoteText,
  some,
  type Task,
  textsCollide,
} from "../../core/index.ts";
import { apiError, type ApiErrorName } from "../base/errors.ts";
import { isValidName } from "../base/names.ts";
import { refuseIf, type StreamConfig, type StreamSource } from "../stream/config.ts";
import { OverlapIndex } from "../stream/overlap-index.ts";
import { transformFault } from "../stream/transform.ts";
import type { JetStreamAccount } from "./account.ts";

const NOT_ON_MIRRORS: readonly (readonly [(config: StreamConfig) => boolean, ApiErrorName])[] = [
  [(config) => config.first_seq > 0, "mirrorWithFirstSeq"],
  [(config) => config.subjects.length > 0, "mirrorWithSubjects"],
  [(config) => config.sources.length > 0, "mirrorWithSources"],
  [(config) => config.allow_msg_counter, "mirrorWithCounters"],
  [(config) => config.allow_atomic, "mirrorWithAtomicPublish"],
  [(config) => config.allow_batched, "mirrorWithBatchPublish"],
  [(config) => config.allow_msg_schedules, "mirrorWithMsgSchedules"],
];

/** A local mirror also takes `mirror_direct` from its origin. */
export function* checkOrigins(
  account: JetStreamAccount,
  config: StreamConfig,
  pedantic: boolean,
): Task {
  if (config.mirror !== undefined) yield* checkMirror(account, config, config.mirror, pedantic);
  yield* checkSources(account, config);
  yield* checkPrefixes(account, config);
  yield* checkCycles(account, config);
}

/** A mirror's filter only fails when the stream starts, with the text of nats-server. */
export function originFilterFault({ mirror }: StreamConfig): string | null {
  const filter = mirror?.filter_subject ?? "";
  if (filter === "" || isValidSubject(filter)) return null;
  return `subject filter '${filter}' for the mirror invalid subject`;
}

function localOrigin(account: JetStreamAccount, source: StreamSource): StreamConfig | undefined {
  return source.external === undefined ? account.streams.get(source.name)?.config : undefined;
}

function* checkMirror(
  account: JetStreamAccount,
  config: StreamConfig,
  mirror: StreamSource,
  pedantic: boolean,
): Task {
  for (const [isSet, error] of NOT_ON_MIRRORS) if (isSet(config)) throw apiError(error);
  if (hasInvalidConsumer(mirror)) throw apiError("mirrorDurableConsumerCfgInvalid");
  if (hasTwoFilters(mirror)) throw apiError("mirrorMultipleFiltersNotAllowed");
  refuseIf(config.subject_delete_marker_ttl > 0, "subject delete markers forbidden on mirrors");
  yield* checkTransforms(mirror, "mirrorInvalidSubjectFilter", "mirrorInvalidTransformDestination");
  if (yield* hasOverlap(mirror, textsCollide)) throw apiError("mirrorOverlappingSubjectFilters");
  if (!isValidName(mirror.name)) throw apiError("mirrorInvalidStreamName");
  const origin = localOrigin(account, mirror);
  if (origin === undefined) return;
  if (takesSmallerMessages(config, origin)) throw apiError("mirrorMaxMessageSizeTooBig");
  if (pedantic && config.mirror_direct !== origin.allow_direct) {
    throw apiError("pedantic", "origin stream has direct get set, mirror has it disabled");
  }
  config.mirror_direct = origin.allow_direct;
}

function* checkSources(account: JetStreamAccount, config: StreamConfig): Task {
  if (config.sources.length > 0 && config.allow_msg_schedules)
    throw apiError("sourceWithMsgSchedules");
  const identities = new Set<string>();
  const consumers = new Set<string>();
  for (const source of config.sources) {
    yield;
    if (!isValidName(source.name)) throw apiError("sourceInvalidStreamName");
    const origin = JSON.stringify([source.name, source.external?.api, source.consumer?.name]);
    const transforms = source.subject_transforms;
    const from = transforms.map(({ src }) => src || ">").join(" ") || source.filter_subject || ">";
    const to = transforms.map(({ dest }) => dest || ">").join(" ") || ">";
    const identity = JSON.stringify([origin, from, to]);
    if (identities.has(identity)) throw apiError("sourceDuplicateDetected");
    identities.add(identity);
    if (hasTwoFilters(source)) throw apiError("sourceMultipleFiltersNotAllowed");
    if (source.filter_subject !== "" && !isValidSubject(source.filter_subject))
      throw apiError("sourceInvalidSubjectFilter", `invalid subject ${source.filter_subject}`);
    yield* checkTransforms(
      source,
      "sourceInvalidSubjectFilter",
      "sourceInvalidTransformDestination",
    );
    if (yield* hasOverlap(source, isTextSubset)) throw apiError("sourceOverlappingSubjectFilters");
    if (hasInvalidConsumer(source)) throw apiError("sourceDurableConsumerCfgInvalid");
    if (consumers.has(origin)) throw apiError("sourceDurableConsumerDuplicateDetected");
    if (source.consumer !== undefined) consumers.add(origin);
    const local = localOrigin(account, source);
    if (local && takesSmallerMessages(config, local)) throw apiError("sourceMaxMessageSizeTooBig");
  }
}

function hasTwoFilters(source: StreamSource): boolean {
  return source.filter_subject !== "" && source.subject_transforms.length > 0;
}

/** A named consumer has its own start position and filter. */
function hasInvalidConsumer(source: StreamSource): boolean {
  const { consumer, opt_start_seq, opt_start_time, filter_subject } = source;
  if (consumer === undefined) return false;
  if (!isValidName(consumer.name) || !isValidLiteral(consumer.deliver_subject)) return true;
  return opt_start_seq !== 0 || opt_start_time !== undefined || filter_subject !== "";
}

function* checkTransforms(
  source: StreamSource,
  badSource: ApiErrorName,
  badDest: ApiErrorName,
): Task {
  for (const transform of source.subject_transforms) {
    yield;
    if (transform.src !== "" && !isValidSubject(transform.src)) {
      throw apiError(badSource, `invalid subject ${transform.src}`);
    }
    const fault = transformFault(transform);
    if (fault !== null) throw apiError(badDest, fault);
  }
}

function* hasOverlap(
  source: StreamSource,
  overlaps: (a: string, b: string) => boolean,
): Task<boolean> {
  const filters = source.subject_transforms.map(({ src }) => src);
  const set = yield* OverlapIndex.of(filters);
  return yield* some(filters.entries(), ([i, filter]) =>
    set.collisions(filter).some((k) => i !== k && overlaps(filter, filters[k] ?? "")),
  );
}

function takesSmallerMessages({ max_msg_size }: StreamConfig, origin: StreamConfig): boolean {
  return max_msg_size > 0 && max_msg_size < origin.max_msg_size;
}

function* checkPrefixes(account: JetStreamAccount, { mirror, sources }: StreamConfig): Task {
  const origins = mirror === undefined ? sources : [mirror];
  const externals = origins.flatMap((origin) => origin.external ?? []);
  const locals = new Set(origins.flatMap((origin) => localOrigin(account, origin) ?? []));
  for (const deliver of new Set(externals.map((external) => external.deliver))) {
    if (deliver === "") continue;
    if (!isValidLiteral(deliver)) throw apiError("streamInvalidExternalDeliverySubj", deliver);
    for (const { subjects } of locals) {
      yield;
      yield* each(subjects, (subject) => {
        if (!textsCollide(subject, `${deliver}.${subject}`)) return;
        throw apiError("streamExternalDelPrefixOverlaps", deliver, subject);
      });
    }
  }
  for (const { api } of externals) {
    refuseIf(
      api !== "" && !isValidLiteral(api),
      `stream external api prefix ${quoteText(api)} must be a valid subject without wildcards`,
    );
    if (api === "$JS.API") throw apiError("streamExternalApiOverlap", api, api);
  }
}

/** Follows local mirrors and sources breadth-first, and refuses a path back to a visited stream. */
function* checkCycles(account: JetStreamAccount, start: StreamConfig): Task {
  const visited = new Set<string>();
  const queue = new Set([start]);
  for (const config of queue) {
    visited.add(config.name);

    for (const source of config.mirror === undefined ? config.sources : [config.mirror]) {
      yield;
      if (source.external !== undefined) continue;
      if (visited.has(source.name)) {
        const filter = config.mirror === undefined ? source.filter_subject : "";
        refuseIf(
          filter === "" || config.subjects.some((own) => textsCollide(own, filter)),
          "detected cycle",
        );
        continue;
      }
      const origin = localOrigin(account, source);
      if (origin !== undefined) queue.add(origin);
    }
  }
}
