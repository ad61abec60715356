/** The stored metadata of a stream: `{"version":1,"created":"<RFC 3339>","config":{...}}`. */
import { json, writeJson } from "../../core/index.ts";
import { decode, int32, record, time } from "../base/codec.ts";
import { API_LEVEL } from "../base/constants.ts";
import { requiredLevelOf } from "../base/names.ts";
import { STREAM_CONFIG, type StreamConfig } from "./config.ts";

const VERSION = 1;
const META = record("StreamMeta", { version: int32, created: time, config: STREAM_CONFIG });
const SUBJECTS = json.struct("StreamMeta", {
  config: json.record("StreamConfig", { subjects: json.listOf(json.string) }),
});

export interface StreamMeta {
  readonly config: StreamConfig;
  /** RFC 3339. Together with the name it identifies the stream to its mirrors and sources. */
  readonly created: string;
}

export function encodeStreamMeta({ config, created }: StreamMeta): string {
  return writeJson(META.write({ version: VERSION, created, config }));
}

/** Throws with the reason if this server cannot serve the stream. */
export function decodeStreamMeta(text: string): StreamMeta {
  const meta = decode(text, META);
  if (meta.version !== VERSION) {
    throw new Error(`unsupported - metadata version: ${meta.version}, current version: ${VERSION}`);
  }
  const level = requiredLevelOf(meta.config.metadata);
  if (level > API_LEVEL) {
    throw new Error(`unsupported - required API level: ${level}, current API level: ${API_LEVEL}`);
  }
  // An import may have copied an empty placement, which a repeated create request would not match.
  const { placement } = meta.config;
  if (placement?.cluster === "" && placement.tags.length === 0) meta.config.placement = undefined;
  return meta;
}

/** The subjects, also of a stream that this server cannot serve. Undefined if the text is malformed. */
export function subjectsInMeta(text: string): readonly string[] | undefined {
  const read = json.readStruct(text, SUBJECTS);
  return read.ok ? read.value.config?.subjects : undefined;
}
