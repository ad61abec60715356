/** Collects the records and results of requests from `FLEET_RESULTS`, for the length of one operation. */
import { printable } from "../../../core/index.ts";
import { RESULTS_STREAM, resultSubject } from "../../contract/names.ts";
import {
  headerDuration,
  isRequestId,
  REQUEST_HEADER,
  STATE_HEADER,
  TTL_HEADER,
} from "../../contract/request.ts";
import { CODES, hasCode, type JetStreamApi } from "../api.ts";
import { badArgument, FleetError, noStream } from "../errors.ts";
import { scan, type Stored } from "../scan.ts";
import { type Note, readRecord, recordSubject } from "./records.ts";

/** A request at one device. */
export interface Entry {
  readonly id: string;
  readonly name: string;
  /** The last `planned` or `refused`. Absent if another client has published the request. */
  plan?: Note;
  refusals: number;
  /** The last note of each sequence. Another client may have published the same ID twice. */
  readonly copies: Map<number, Note>;
  result?: Stored;
}

export interface Scope {
  readonly id?: string;
  readonly names?: readonly string[] | undefined;
  readonly withAnswers?: boolean;
}

/** What the manager needs of a message in `FLEET_COMMANDS`. `id` is "" for a plain command. */
export type Command = Pick<Note, "id" | "seq" | "time" | "ttl" | "subject">;

export function commandOf({ seq, time, subject, headers }: Stored): Command {
  // A device accepts this header in any letter case.
  const id =
    [...headers].find(([name]) => name.toLowerCase() === REQUEST_HEADER.toLowerCase())?.[1] ?? "";
  const ttl = headers.get(TTL_HEADER) ?? "0";
  return {
    id: isRequestId(id) ? id : "",
    seq,
    time,
    subject,
    ttl: ttl.toLowerCase() === "never" ? -1 : headerDuration(ttl),
  };
}

export class Ledger {
  readonly scope: Scope;
  readonly #api: JetStreamApi;
  readonly #names: ReadonlySet<string> | undefined;
  readonly #entries = new Map<string, Entry>();
  /** The next sequence to read, by filter. */
  readonly #next = new Map<string, number>();
  readonly #unrecorded = new WeakSet<Note>();
  #hasNewerRecord = false;

  constructor(api: JetStreamApi, scope: Scope) {
    if (scope.id !== undefined && !isRequestId(scope.id))
      throw badArgument(`"${printable(scope.id)}" is no ID: use 1 to 64 letters, digits, - and _`);
    this.#api = api;
    this.scope = scope;
    this.#names = scope.names && new Set(scope.names);
  }

  get entries(): Entry[] {
    return [...this.#entries.values()].filter(({ name }) => this.#names?.has(name) !== false);
  }

  /** The entries without a result. */
  get open(): Entry[] {
    return this.entries.filter(({ result }) => result === undefined);
  }

  get(id: string, name: string): Entry | undefined {
    return this.#entries.get(`${id} ${name}`);
  }

  /** Reads what the stream has stored since the last call. */
  async update(): Promise<void> {
    const records = this.#read(recordSubject(this.scope.id ?? "*"), true, (stored) => {
      const notes = readRecord(stored);
      this.#hasNewerRecord ||= notes === null;
      for (const note of notes ?? []) this.apply(note);
    });
    await Promise.all([records, this.updateResults()]);
    if (this.#hasNewerRecord)
      throw new FleetError(
        "REFUSED",
        "a later release of Frond has recorded a request: use that release",
      );
  }

  updateResults(): Promise<void> {
    const { id = "*", names, withAnswers = false } = this.scope;
    const [only = "*"] = names?.length === 1 ? names : [];
    return this.#read(resultSubject(only, id), withAnswers, (stored) => {
      const [name = "", own = ""] = stored.subject.split(".").slice(-2);
      if (stored.headers.has(STATE_HEADER) && isRequestId(own))
        this.#entry(own, name).result ??= stored;
    });
  }

  apply(note: Note): void {
    if (this.#names?.has(note.name) === false) return;
    const entry = this.#entry(note.id, note.name);
    if (note.event === "planned" || note.event === "refused") {
      // An earlier sender may still be publishing, so the search begins where that one began.
      entry.plan = entry.plan ? { ...note, seq: Math.min(note.seq, entry.plan.seq) } : note;
      if (note.event === "refused") entry.refusals++;
    } else if ((entry.copies.get(note.seq)?.event ?? "sent") === "sent")
      entry.copies.set(note.seq, note);
  }

  /** Adds a request that was found in the command stream, unless a record has it. */
  adopt(command: Command, name: string): void {
    if (this.get(command.id, name)?.copies.has(command.seq) === true) return;
    const note: Note = { ...command, name, event: "sent" };
    this.#unrecorded.add(note);
    this.apply(note);
  }

  isRecorded(note: Note): boolean {
    return !this.#unrecorded.has(note);
  }

  #entry(id: string, name: string): Entry {
    const entry = this.get(id, name) ?? { id, name, refusals: 0, copies: new Map<number, Note>() };
    this.#entries.set(`${id} ${name}`, entry);
    return entry;
  }

  #read(filter: string, withPayloads: boolean, visit: (stored: Stored) => void): Promise<void> {
    const range = {
      stream: RESULTS_STREAM,
      filter,
      withPayloads,
      from: this.#next.get(filter) ?? 1,
    };
    return scan(this.#api, range, (stored) => {
      this.#next.set(filter, stored.seq + 1);
      visit(stored);
    }).catch((error: unknown) => {
      throw hasCode(error, CODES.streamNotFound) ? noStream(RESULTS_STREAM) : error;
    });
  }
}
