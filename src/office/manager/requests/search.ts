/**
 * Searches all stored commands for an ID, which another client may have published without a record.
 * A search leaves an index at the hub, so that later ones read only new commands and the blocks that
 * have their ID. `docs/internals/formats.md` describes the index.
 */
import { headers } from "@nats-io/transport-node";
import { inParallel } from "../../../runtime/in-parallel.ts";
import { crc32c, json } from "../../../core/index.ts";
import { COMMANDS_STREAM, RESULTS_STREAM, resultSubject } from "../../../fleet/contract/names.ts";
import { type JetStreamApi, type StreamInfo } from "../api.ts";
import { readAt, scan } from "../scan.ts";
import { type Command, scanCommands } from "./commands.ts";
import { recordLimit } from "./records.ts";

const INDEX_SUBJECT = resultSubject("frond/", "index.commands");
const [VERSION_HEADER, VERSION] = ["Frond-Index", "1"];
/** The commands of a block. */
const [MIN_BLOCK, MAX_BLOCK] = [500, 10_000];
const BYTES_PER_ID = 12;

const { int } = json;
const BLOCK = json.record("block", {
  created: int,
  from: int,
  to: int,
  time: int,
  ids: json.listOf(int),
});
type Block = json.ValueOf<typeof BLOCK>;

const hashOf = (id: string): number => crc32c(Buffer.from(id), 0, id.length, 0) >>> 0;

/** In the order of their sequences. Of each block's IDs, only `hash` is kept. */
async function readIndex(api: JetStreamApi, stream: StreamInfo, hash: number): Promise<Block[]> {
  const blocks: Block[] = [];
  const range = { stream: RESULTS_STREAM, filter: INDEX_SUBJECT, withPayloads: true, mayLag: true };
  await scan(api, range, (stored) => {
    if (stored.headers.get(VERSION_HEADER) !== VERSION) return;
    const read = json.readStruct(Buffer.from(stored.data).toString(), BLOCK);
    if (read.ok && read.value.created === Date.parse(stream.created))
      blocks.push({ ...read.value, ids: read.value.ids.filter((one) => one === hash) });
  });
  const last = blocks.sort((a, b) => a.from - b.from).at(-1);
  if (last === undefined) return [];
  // A stream that is restored from a backup uses its later sequences again.
  const { time } = (await readAt(api, COMMANDS_STREAM, last.to)) ?? last;
  if (last.to <= stream.state.last_seq && time === last.time) return blocks;
  await api.purge(RESULTS_STREAM, INDEX_SUBJECT).catch(() => null);
  return [];
}

/** Reads a part of the stream, and adds it to the index if the login and the hub's limits allow that. */
async function scanAndIndex(
  api: JetStreamApi,
  stream: StreamInfo,
  range: { from: number; to: number },
  visit: (command: Command) => void,
): Promise<void> {
  const [created, maxIds] = [Date.parse(stream.created), recordLimit(api) / BYTES_PER_ID];
  const [blocks, ids] = [[] as Block[], new Set<string>()];
  let [from, to, time, count] = [range.from, 0, 0, 0];
  const endBlock = (): void => {
    blocks.push({ created, from, to, time, ids: [...ids].map(hashOf) });
    [from, count] = [to + 1, 0];
    ids.clear();
  };
  await scanCommands(api, stream, range, (command) => {
    visit(command);
    ({ seq: to, time } = command);
    if (command.id !== "") ids.add(command.id);
    if (++count === MAX_BLOCK || ids.size >= maxIds) endBlock();
  });
  if (count >= MIN_BLOCK) endBlock();
  const head = headers();
  head.set(VERSION_HEADER, VERSION);
  await inParallel(blocks, 1, async (block) => {
    await api.publish(INDEX_SUBJECT, JSON.stringify(block), head);
  }).catch(() => null);
}

export async function searchCommands(
  api: JetStreamApi,
  stream: StreamInfo,
  id: string,
): Promise<Command[]> {
  const found: Command[] = [];
  const visit = (command: Command): void => {
    if (command.id === id) found.push(command);
  };
  const { messages, first_seq, last_seq } = stream.state;
  let next = Math.max(1, first_seq);
  for (const { from, to, ids } of messages < MIN_BLOCK
    ? []
    : await readIndex(api, stream, hashOf(id))) {
    await scanAndIndex(api, stream, { from: next, to: from - 1 }, visit);
    if (ids.length > 0) await scanCommands(api, stream, { from: Math.max(from, next), to }, visit);
    next = Math.max(next, to + 1);
  }
  await scanAndIndex(api, stream, { from: next, to: last_seq }, visit);
  return found;
}
