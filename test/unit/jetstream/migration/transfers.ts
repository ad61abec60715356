/** Sends backups to a harness and receives them from it. */
import { ok } from "node:assert/strict";
import { ByteWriter, S2Decoder, S2Encoder } from "../../../../src/core/index.ts";
import {
  writeEnd,
  writeMagic,
  writeTextEntry,
} from "../../../../src/jetstream/migration/archive.ts";
import { Harness, type Loose } from "../harness.ts";
import type { Routed } from "../memory-bus.ts";
import { RECORDED } from "./recorded.ts";

export const BACKUP = Buffer.from(RECORDED.backup, "base64");
export const CONFIG = RECORDED.streams.LOG.config;

export function unpack(backup: Uint8Array): Buffer {
  const pieces: Buffer[] = [];
  new S2Decoder().read(backup, {
    room: () => Infinity,
    data: (piece) => pieces.push(Buffer.from(piece)),
  });
  return Buffer.concat(pieces);
}

export function pack(archive: Uint8Array): Buffer {
  const pieces: Uint8Array[] = [];
  new S2Encoder("s2_fast").encode([archive], pieces);
  return Buffer.concat(pieces);
}

/** Sends one chunk and returns the answer. */
export function sendChunk(h: Harness, subject: string, chunk: Buffer): string {
  const answers = h.subscribe("answer");
  h.bus().route({ subject, reply: "answer", header: "", body: chunk.toString("latin1") });
  for (let waited = 0; answers.length === 0 && waited < 100; waited++) h.advance(1);
  answers.close();
  ok(answers[0], "the chunk is answered");
  return answers[0].body;
}

/** Returns the response that ends the restore. */
export function restore(h: Harness, backup: Buffer, config = CONFIG, chunkSize = 1000): Loose {
  const response = h.api(`STREAM.RESTORE.${config.name}`, {
    config,
    state: RECORDED.streams.LOG.state,
  });
  if (response.error !== undefined) return response;
  for (let at = 0; ; at += chunkSize) {
    const answer = sendChunk(h, response.deliver_subject, backup.subarray(at, at + chunkSize));
    if (answer !== "") return JSON.parse(answer);
  }
}

export function receive(h: Harness, subject = "backup"): Routed[] {
  const chunks: Routed[] = [];
  h.bus().listen(subject, (chunk) => chunks.push(chunk));
  return chunks;
}

export const joined = (chunks: Routed[]): Buffer =>
  Buffer.from(chunks.map(({ body }) => body).join(""), "latin1");

/** Backs up the stream `S`. `meanwhile` runs after the first chunk, before the rest is read. */
export function takeBackup(
  h: Harness,
  meanwhile = (): void => {},
): { config: Loose; backup: Buffer; status: string } {
  const chunks: Routed[] = [];
  const subscription = h.bus().listen("backup", (chunk) => chunks.push(chunk));
  const request = { deliver_subject: "backup", chunk_size: 4096, window_size: 4096 };
  const { config } = h.api("STREAM.SNAPSHOT.S", request);
  h.advance(10);
  meanwhile();
  for (let turn = 0; turn < 10_000 && chunks.at(-1)?.body !== ""; turn++) {
    h.send(chunks.at(-1)?.reply ?? "");
    h.advance(1);
  }
  subscription.close();
  return { config, backup: joined(chunks), status: chunks.at(-1)?.header ?? "" };
}

/** A backup of an empty stream with these consumer entries, named C0, C1 and so on. */
export function backupWith(consumers: readonly string[], moreState = ""): Buffer {
  const out = new ByteWriter();
  writeMagic(out);
  writeTextEntry(out, "state.json", `{"consumer_count":${consumers.length}${moreState}}`, 0);
  for (const [i, json] of consumers.entries()) writeTextEntry(out, `consumers/C${i}`, json, 0);
  writeEnd(out);
  return pack(out.written());
}
