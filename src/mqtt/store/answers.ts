/** Reads the members that MQTT needs from JetStream's answers and from other brokers' notices. */
import { json, type Latin1, latin1ToUtf8 } from "../../core/index.ts";

const { bool, int, listOf, string, struct, uint64 } = json;

const ANSWER = struct("ApiResponse", {
  error: json.nullable(struct("ApiError", { err_code: int, description: string })),
  seq: uint64,
  subject: string,
  created: string,
  ts: string,
  config: struct("Config", { allow_msg_ttl: bool, subjects: listOf(string) }),
  state: struct("StreamState", { last_seq: uint64, messages: uint64 }),
  message: struct("StoredMsg", { subject: string, seq: uint64, hdrs: string, data: string }),
  delivered: struct("SequenceInfo", { consumer_seq: uint64, stream_seq: uint64 }),
  num_ack_pending: int,
  num_pending: uint64,
});

export type Answer = json.ValueOf<typeof ANSWER>;

/** `text` has one character per byte. Anything that does not fit gives an empty answer. */
export function answerOf(text: string): Answer {
  const read = json.readStruct(latin1ToUtf8(text as Latin1), ANSWER);
  return read.ok ? read.value : {};
}
