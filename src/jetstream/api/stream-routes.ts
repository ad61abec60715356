/** The `STREAM.*` requests, except snapshot and restore. */
import {
  effort,
  finish,
  gather,
  isTextSubset,
  type JsonObject,
  type Latin1,
  latin1ToUtf8,
  omitEmpty,
  RawJson,
  sorted,
  type Task,
  textsCollide,
  utf8ToLatin1,
  writeJson,
} from "../../core/index.ts";
import type { Completion } from "../../storage/index.ts";
import { checkStreamConfig } from "../account/config-check.ts";
import { originFilterFault } from "../account/config-origins.ts";
import { checkStreamUpdate } from "../account/config-update.ts";
import { bool, int64, record, text, uint64 } from "../base/codec.ts";
import { LIST_PAGE_SIZE, NAMES_PAGE_SIZE } from "../base/constants.ts";
import { apiError, type ApiErrorName, unsavedChange } from "../base/errors.ts";
import { compareNames, hasPathSeparator } from "../base/names.ts";
import { formatTimestamp } from "../base/time.ts";
import type { Work } from "../base/worker.ts";
import { type MessageStore, MessageView, loadFirstTime } from "../store/index.ts";
import { isSameConfig, refuseIf, STREAM_CONFIG } from "../stream/config.ts";
import { GET_REQUEST, hasPosition, isContradictory, loadRequested } from "../stream/get-request.ts";
import type { Stream } from "../stream/stream.ts";
import { type ApiCall, type ApiRoute } from "./call.ts";
import { EMPTY_PAGE, page, writeItems } from "./paging.ts";

const SUBJECTS_PAGE_SIZE = 100_000;
/** `deleted_details` lists no more sequences than this. */
const MAX_DELETED_DETAILS = 1_000_000;

export const CONFIG_REQUEST = record("StreamConfigRequest", {
  ...STREAM_CONFIG.members,
  pedantic: bool,
});
export const INFO_REQUEST = record("JSApiStreamInfoRequest", {
  offset: int64,
  deleted_details: bool,
  subjects_filter: text,
});
export const LIST_REQUEST = record("JSApiStreamListRequest", { offset: int64, subject: text });
export const PURGE_REQUEST = record("JSApiStreamPurgeRequest", {
  seq: uint64,
  filter: text,
  keep: uint64,
});
export const DELETE_REQUEST = record("JSApiMsgDeleteRequest", { seq: uint64, no_erase: bool });

export const STREAM_ROUTES: readonly ApiRoute[] = [
  { subject: "STREAM.CREATE.*", type: "stream_create_response", handle: create },
  { subject: "STREAM.UPDATE.*", type: "stream_update_response", handle: update },
  { subject: "STREAM.DELETE.*", type: "stream_delete_response", handle: deleteStream },
  {
    subject: "STREAM.INFO.*",
    type: "stream_info_response",
    isInfo: true,
    errorMembers: EMPTY_PAGE,
    handle: info,
  },
  {
    subject: "STREAM.NAMES",
    type: "stream_names_response",
    isInfo: true,
    errorMembers: { ...EMPTY_PAGE, streams: null },
    handle: names,
  },
  {
    subject: "STREAM.LIST",
    type: "stream_list_response",
    isInfo: true,
    errorMembers: { ...EMPTY_PAGE, streams: [] },
    handle: list,
  },
  {
    subject: "STREAM.PURGE.*",
    type: "stream_purge_response",
    errorMembers: { purged: 0 },
    handle: purge,
  },
  {
    subject: "STREAM.MSG.GET.*",
    type: "stream_msg_get_response",
    isUnaudited: true,
    handle: getMessage,
  },
  { subject: "STREAM.MSG.DELETE.*", type: "stream_msg_delete_response", handle: deleteMessage },
];

/** Responds once the store has committed a change. If the store can write, an error is that of a read. */
function respondAfter(
  call: ApiCall,
  { store }: Stream,
  name: ApiErrorName,
  members: () => JsonObject,
): Completion {
  return (error) => {
    if (error === null) call.succeed(members());
    else if (store.failure === null) call.fail(apiError(name, error.message));
    else call.fail(unsavedChange(name, error));
  };
}

function* create(call: ApiCall): Task<null> {
  const account = call.account();
  const { pedantic, ...given } = call.decode(CONFIG_REQUEST);
  if (given.name !== call.arg(0)) throw apiError("streamMismatch");
  if (hasPathSeparator(given.name)) throw apiError("streamNameContainsPathSeparators");
  refuseIf(given.sealed, "stream configuration for create can not be sealed");
  refuseIf(
    given.mirror_direct && given.mirror === undefined,
    "stream has no mirror but does have mirror direct",
  );
  account.checkRoomFor(given);
  const config = yield* checkStreamConfig(account, given, pedantic);
  if (config.num_replicas > 1) throw apiError("streamReplicasNotSupported");
  const overlaps = yield* account.overlapsOtherStream(config);
  account.checkNotOffline(config.name);
  const existing = account.streams.get(config.name);
  if (existing === undefined) {
    account.checkRoomFor(config);
    const fault = originFilterFault(config);
    if (fault !== null) throw apiError("streamCreate", fault);
    if (overlaps) throw apiError("streamSubjectOverlap");
  } else if (!isSameConfig(existing.config, config)) {
    throw apiError("streamNameExist");
  }
  const stream = existing ?? (yield* account.startStream(account.createStore(config)));
  const response = { ...stream.info(), domain: undefined, did_create: true };
  stream.store.whenCommitted((error) => {
    if (error === null) return call.succeed(response);
    call.js.host.log("warn", `Stream create failed for '${stream.label}': ${error.message}`);
    if (existing === undefined && !stream.isStopped) finish(stream.delete());
    return call.fail(apiError("streamCreate", "error creating store for stream"));
  });
  return null;
}

function* update(call: ApiCall): Task<null> {
  const { pedantic, ...given } = call.decode(CONFIG_REQUEST);
  const config = yield* checkStreamConfig(call.account(), given, pedantic);
  if (config.name !== call.arg(0)) throw apiError("streamMismatch");
  const overlaps = yield* call.account().overlapsOtherStream(config);
  const stream = call.stream();
  yield* stream.update(
    checkStreamUpdate(call.account(), stream, config, overlaps),
    respondAfter(call, stream, "streamUpdate", () => stream.info()),
  );
  return null;
}

function* deleteStream(call: ApiCall): Task<JsonObject | null> {
  if (!call.isEmpty) throw apiError("notEmptyRequest");
  if (!call.account().offline.destroy(call.arg(0))) yield* call.stream().delete();
  return call.deleted();
}

function* info(call: ApiCall): Work<JsonObject> {
  const request = call.decodeOptional(INFO_REQUEST);
  yield* call.stream().removals.finished();
  const { store } = call.stream();
  const { clusterName, serverName } = call.js.options;
  const { all, memberAt } = yield* subjectsOf(store, request.subjects_filter);
  const { items, ...paging } = page(all, request.offset, SUBJECTS_PAGE_SIZE);
  const subjects = yield* writeItems(items, memberAt, ["{", "}"]);
  const gaps = request.deleted_details ? yield* store.deleted(MAX_DELETED_DETAILS) : [];
  const deleted = yield* writeItems(gaps, String);
  yield* loadFirstTime(store);
  call.shows(call.stream());
  return {
    ...(all.length === 0 ? EMPTY_PAGE : { ...paging, offset: Math.max(request.offset, 0) }),
    ...call.stream().info({
      subjects: items.length === 0 ? undefined : subjects,
      deleted: gaps.length === 0 ? undefined : deleted,
      cluster: { name: omitEmpty(clusterName), leader: serverName },
    }),
  };
}

/** Sorts positions, because an object for each subject would cause full garbage collections. */
function* subjectsOf(
  store: MessageStore,
  filter: string,
): Task<{ all: number[]; memberAt: (position: number) => string }> {
  const subjects: Latin1[] = [];
  const counts: number[] = [];
  const positions: number[] = [];
  if (filter !== "")
    yield* store.eachSubject(store.filter([utf8ToLatin1(filter)]), (subject, count) => {
      positions.push(subjects.length);
      subjects.push(subject);
      counts.push(count);
    });
  const all = yield* sorted(positions, (a, b) => {
    const subject = subjects[a] as Latin1;
    effort.steps += 1 + (subject.length >> 8);
    return subject < (subjects[b] as Latin1) ? -1 : 1;
  });
  const memberAt = (at: number): string =>
    `${writeJson(latin1ToUtf8(subjects[at] as Latin1))}:${counts[at]}`;
  return { all, memberAt };
}

function* matchingStreams(call: ApiCall, subject: string): Task<Stream[]> {
  const account = call.account();
  account.checkIsListed();
  if (subject === "") return [...account.streams.values()];
  const collides = (own: string): boolean => textsCollide(own, subject);
  return yield* gather(account.streamsNear([subject]), (stream) =>
    stream.config.subjects.some(collides) ? stream : undefined,
  );
}

function* names(call: ApiCall): Task<JsonObject> {
  const { offset, subject } = call.decodeOptional(LIST_REQUEST);
  // After any other error, a spool assumes that no stream stores the subject.
  if (subject !== "" && call.account().unlisted !== null) throw apiError("clusterNotAvail");
  const online = yield* matchingStreams(call, subject);
  const all = online.map((stream) => stream.name);
  const isServed = (text: string): boolean =>
    online.some(({ config }) => config.subjects.some((own) => isTextSubset(text, own)));
  // Clients need a single name, so a stream that has taken over the subjects is named alone.
  const isMissed = (own: string): boolean =>
    textsCollide(own, subject) && !isServed(subject) && !isServed(own);
  // A spool that found no stream would let a subscriber confirm the messages of an offline one.
  for (const [name, { subjects }] of call.account().offline)
    if (subject === "" || (subjects?.some(isMissed) ?? online.length === 0)) all.push(name);
  const { items, ...paging } = page(yield* sorted(all, compareNames), offset, NAMES_PAGE_SIZE);
  return { ...paging, streams: items.length === 0 ? null : items };
}

function* list(call: ApiCall): Work<JsonObject> {
  const { offset, subject } = call.decodeOptional(LIST_REQUEST);
  const all = yield* sorted(yield* matchingStreams(call, subject), (a, b) =>
    compareNames(a.name, b.name),
  );
  const { items, ...paging } = page(all, offset, LIST_PAGE_SIZE);
  for (const { store } of items) yield* loadFirstTime(store);
  const offline = new Map([...call.account().offline].map(([name, { reason }]) => [name, reason]));
  return {
    ...paging,
    streams: yield* writeItems(
      items.filter((stream) => !stream.isStopped),
      (stream) => {
        call.shows(stream);
        return writeJson(stream.info({ isListed: true }));
      },
    ),
    ...(offline.size > 0 && { missing: [...offline.keys()], offline }),
  };
}

/** The id of a removed message still counts as a duplicate, so it must be read first. */
function* prepareRemoval(stream: Stream): Work {
  yield* stream.writer.dedupe.loaded();
  stream.storeWaitingReadings();
  // In one write with new messages, the removal could not be saved if that write fills the disk.
  stream.store.flush();
  if (stream.isStopped) throw apiError("streamNotFound");
}

function* purge(call: ApiCall): Work<null> {
  const { seq, keep, filter } = call.decodeOptional(PURGE_REQUEST);
  if (seq > 0 && keep > 0) throw apiError("badRequest");
  const stream = call.stream();
  if (stream.config.sealed) throw apiError("streamSealed");
  if (stream.config.deny_purge) throw apiError("streamPurgeFailed", "stream purge not permitted");
  yield* prepareRemoval(stream);
  stream.removals.purge({ filter: utf8ToLatin1(filter), below: seq, keep }, (purged) => {
    stream.store.whenRemoved(
      respondAfter(call, stream, "streamGeneral", () => ({ success: true, purged })),
    );
  });
  return null;
}

function* getMessage(call: ApiCall): Work<JsonObject> {
  if (call.isEmpty) throw apiError("badRequest");
  const request = call.decode(GET_REQUEST);
  if (request.batch > 0 || request.max_bytes > 0) throw apiError("badRequest");
  if (!hasPosition(request) || isContradictory(request)) throw apiError("badRequest");
  const view = new MessageView();
  const stream = call.stream();
  if (!(yield* loadRequested(stream, request, view))) throw apiError("noMessageFound");
  call.shows(stream, view.seq);
  const header = request.no_hdr ? null : view.header();
  const payload = view.payload();
  // Base64 needs no escapes, so the JSON encoder need not read it.
  const encoded = (bytes: Uint8Array): RawJson => new RawJson(`"${bytes.toBase64()}"`);
  return {
    message: {
      subject: latin1ToUtf8(view.subject()),
      seq: view.seq,
      hdrs: header === null ? undefined : encoded(header),
      data: payload.length === 0 ? undefined : encoded(payload),
      time: formatTimestamp(view),
    },
  };
}

function* deleteMessage(call: ApiCall): Work<null> {
  if (call.isEmpty) throw apiError("badRequest");
  const { seq, no_erase } = call.decode(DELETE_REQUEST);
  const stream = call.stream();
  const { config, store } = stream;
  if (config.sealed) throw apiError("streamSealed");
  if (config.deny_delete) throw apiError("streamMsgDeleteFailed", "message delete not permitted");
  yield* prepareRemoval(stream);
  if (stream.remove(seq, "delete", !no_erase)) {
    store.whenRemoved(
      respondAfter(call, stream, "streamMsgDeleteFailed", () => ({ success: true })),
    );
    return null;
  }
  // The file store of nats-server has other errors for sequences outside the stream.
  if (config.storage === "file" && (seq === 0 || seq < store.firstSeq || seq > store.lastSeq)) {
    throw apiError(
      "streamMsgDeleteFailed",
      seq > store.lastSeq ? "stream store EOF" : "no message found",
    );
  }
  throw apiError("sequenceNotFound", seq);
}
