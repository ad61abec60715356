/** Reads the members that MQTT needs from JetStream's answers and from other brokers' notices. */
import { json, type Latin1, latin1ToUtf8 } from "../../core/index.ts";

const { bool, int, listOf, string, struct, uint64 } = json;

const ANSWER = struct("ApiResponse", {
  error: json.nullable(struct("ApiError", { err_code: int, description: string })),
  seq: uint64,
  subject: string,
  created: string,
  ts: string,
  config: struct("Config", {
    allow_msg_ttl: bool,
    subjects: listOf(string),
    max_ack_pending: int,
    inactive_threshold: int,
    metadata: json.mapOf(string),
  }),
  state: struct("StreamState", { last_seq: uint64, messages: uint64 }),
  message: struct("StoredMsg", { subject: string, seq: uint64, hdrs: string, data: string }),
  delivered: struct("SequenceInfo", { consumer_seq: uint64, stream_seq: uint64 }),
  num_ack_pending: int,
  num_pending: uint64,
});

const WHOLE_CONFIG = struct("StreamInfo", { config: json.mapOf(json.any) });

export type Answer = json.ValueOf<typeof ANSWER> & { readonly text?: string };

/** `text` has one character per byte. Anything that does not fit gives an empty answer. */
export function answerOf(text: string): Answer {
  const decoded = latin1ToUtf8(text as Latin1);
  const read = json.readStruct(decoded, ANSWER);
  return read.ok ? { ...read.value, text: decoded } : {};
}

/** Every member of a stream's configuration, which an update must repeat. */
export function wholeConfigOf({ text = "" }: Answer): object {
  const read = json.readStruct(text, WHOLE_CONFIG);
  return (read.ok ? read.value.config : undefined) ?? {};
}
