/** The latest requests that a program got and that ended without its answer. That answer may still come. */
import { json } from "../../core/index.ts";
import type { Log } from "../../storage/index.ts";

const NOTE = "unanswered";
const VERSION = 1;
const MAX_REQUESTS = 64;

const { int } = json;
const REQUEST = json.record("request", {
  seq: int,
  stream_seq: int,
  id: json.string,
  attempts: int,
});
const LIST = json.record("unanswered", { version: int, requests: json.listOf(REQUEST) });

/** `seq` was its sequence in the log, from which its reply subject derives. */
export type UnansweredRequest = json.ValueOf<typeof REQUEST>;

type Notes = Pick<Log, "getNote" | "setNote">;

export class Unanswered {
  readonly #log: Notes;
  #requests: readonly UnansweredRequest[];

  constructor(log: Notes) {
    const read = json.readStruct(log.getNote(NOTE) ?? "", LIST);
    this.#log = log;
    this.#requests = read.ok && read.value.version === VERSION ? read.value.requests : [];
  }

  get size(): number {
    return this.#requests.length;
  }

  get(seq: number): UnansweredRequest | undefined {
    return this.#requests.find((one) => one.seq === seq);
  }

  add(request: UnansweredRequest): void {
    this.#save([...this.#requests, request].slice(-MAX_REQUESTS));
  }

  delete(id: string): void {
    const others = this.#requests.filter((one) => one.id !== id);
    if (others.length < this.size) this.#save(others);
  }

  #save(requests: readonly UnansweredRequest[]): void {
    this.#requests = requests;
    this.#log.setNote(NOTE, JSON.stringify({ version: VERSION, requests }));
  }
}
