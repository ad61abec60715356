/** One API request as its handler sees it, and the rows of the API's table. */
import {
  ByteWriter,
  effort,
  finish,
  type JsonObject,
  type Latin1,
  latin1ToUtf8,
  omitEmpty,
  RawJson,
  type Task,
  utf8Bytes,
  utf8Text,
  writeJson,
} from "../../core/index.ts";
import type { Completion } from "../../storage/index.ts";
import type { AccountServer, JetStreamAccount } from "../account/account.ts";
import { advise } from "../base/advisories.ts";
import { type Codec, decodeSequence, refuseUnknown } from "../base/codec.ts";
import { type ApiError, apiError } from "../base/errors.ts";
import { needsHigherLevel } from "../base/headers.ts";
import type { Bus } from "../base/host.ts";
import { jsonSizeFault } from "../base/json-size.ts";
import type { Work } from "../base/worker.ts";
import type { CommitGate } from "../stream/commit-gate.ts";
import type { Stream } from "../stream/stream.ts";

const PIECE_LENGTH = 128 * 1024;

/** What the API needs of its server. */
export interface ApiServer extends AccountServer {
  readonly accounts: ReadonlyMap<string, JetStreamAccount>;
}

/** A request on `$JS.API.>` as the server hands it over. Its bytes are not borrowed. */
export interface ApiRequest {
  /** The requester's account, with or without JetStream. */
  readonly bus: Bus;
  readonly subject: Latin1;
  /** The header block; empty without one. */
  readonly header: Latin1;
  readonly body: Uint8Array;
  /** The memory that the request takes while it waits. */
  readonly size: number;
  /** The requester as JSON (the `client` of advisories). */
  client(): string;
  /**
   * False if the requester may not subscribe to this subject, and either the server confines logins, or
   * a stream would store there what the requester may not publish.
   */
  mayDeliverTo?(subject: string, queue: string): boolean;
  /** Whether the requester's permissions allow this subject. */
  mayPublish?(subject: Latin1): boolean;
  /** Sends the response. `header` is a complete block, or empty. */
  respond(body: Uint8Array, header: string): void;
}

export interface ApiRoute {
  /** The subject after `$JS.API.`, with `*` and `>`. */
  readonly subject: string;
  /** The response type after `io.nats.jetstream.api.v1.`. */
  readonly type: string;
  /** Returns the members of the response or throws an `ApiError`. Null means no response now. */
  handle(call: ApiCall): JsonObject | null | Work<JsonObject | null>;
  /** Members that error responses have too. */
  readonly errorMembers?: JsonObject;
  /** Read-only requests wait in a queue of their own, behind the others. */
  readonly isInfo?: boolean;
  /** The handler calls `checkLevel()` and `account()` itself, in an order of its own. */
  readonly ownChecks?: boolean;
  /** Served only to the system account. */
  readonly isSystem?: boolean;
  /** Successful calls are neither counted nor audited. */
  readonly isUnaudited?: boolean;
}

export class ApiCall {
  readonly js: ApiServer;
  readonly request: ApiRequest;
  /** What the route's wildcards matched, as text. A `>` gives one entry with all its tokens. */
  readonly args: readonly string[];
  /** The body as text. */
  readonly text: string;
  /** A header block for the response. */
  responseHeader = "";
  readonly #route: ApiRoute;
  readonly #shown: { readonly gate: CommitGate; readonly seq: number }[] = [];

  constructor(js: ApiServer, route: ApiRoute, request: ApiRequest, args: readonly string[]) {
    this.js = js;
    this.#route = route;
    this.request = request;
    this.args = args;
    this.text = utf8Text(request.body);
  }

  /** The text of the wildcard at this position; empty if there is none. */
  arg(index: number): string {
    return this.args[index] ?? "";
  }

  checkLevel(): void {
    if (needsHigherLevel(this.request.header)) throw apiError("requiredApiLevel");
  }

  /** The requester's account; throws if it has no JetStream. */
  account(): JetStreamAccount {
    const account = this.js.accounts.get(this.request.bus.accountName);
    if (account === undefined) throw apiError("notEnabledForAccount");
    return account;
  }

  /** The stream that the first wildcard names; throws if it is missing or offline. */
  stream(): Stream {
    return this.account().requireStream(this.arg(0));
  }

  /** Whether the body is missing or an object without members. */
  get isEmpty(): boolean {
    return this.text === "" || /^[ \t\r\n]*\{[ \t\r\n]*\}[ \t\r\n]*$/.test(this.text);
  }

  /** Decodes the body, strictly unless the server says otherwise. */
  decode<T>(codec: Codec<T>, text = this.text): T {
    const fault = jsonSizeFault(text, this.js.options.bounds.requestValues, this.request.bus);
    if (fault !== null) throw apiError("invalidJSON", fault);
    if (this.js.options.strict) return decodeSequence(text, codec, refuseUnknown);
    let unknown = "";
    const value = decodeSequence(text, codec, (name) => (unknown ||= name));
    if (unknown !== "") {
      const where = `${this.request.bus.accountName} > ${latin1ToUtf8(this.request.subject)}`;
      const field = JSON.stringify(unknown.slice(0, 256));
      this.js.warnRarely(`Invalid JetStream request '${where}': json: unknown field ${field}`);
    }
    return value;
  }

  /** As `decode`, but a body that starts with neither `{` nor `[` counts as empty. */
  decodeOptional<T>(codec: Codec<T>): T {
    return /^\s*[{[]/.test(this.text) ? this.decode(codec) : codec.zero();
  }

  /** The requester, for advisories. */
  client(): RawJson {
    return new RawJson(this.request.client());
  }

  /** The response shows a stream's messages up to `seq`, and is held until they are committed. */
  shows({ gate }: Stream, seq = gate.shownSeq): void {
    this.#shown.push({ gate, seq });
  }

  /** Waits while the gate of a stream that the response shows is full. */
  *waitForRoom(): Work {
    for (const { gate } of this.#shown) yield* gate.waitForRoom();
  }

  /** Sends the response. Only a handler that returned null calls this itself. */
  succeed(members: JsonObject): void {
    finish(this.respond(members));
  }

  /** The result of a handler that has deleted a stream or a consumer. */
  deleted(): null {
    const outcome = "the deletion is in force, but the files remain, and the next start undoes it";
    this.js.storage.whenDeleted((error) => {
      if (error === null) this.succeed({ success: true });
      else this.fail(apiError("streamDelete", `${error.message}; ${outcome}`));
    });
    return null;
  }

  fail(error: ApiError): void {
    finish(this.respond(this.#error(error), true));
  }

  /** Yields only if the response is large. */
  *respond(members: JsonObject, isError = false): Task {
    const { js, request } = this;
    const response = this.#text(members);
    this.#send(yield* encoded(response));
    if (!isError && this.#route.isUnaudited === true) return;
    for (const stats of [js.apiStats, js.accounts.get(request.bus.accountName)?.apiStats]) {
      if (stats === undefined) continue;
      stats.total++;
      if (isError) stats.errors++;
    }
    advise(js.host, request.bus, "API", "api_audit", () => ({
      server: js.options.serverName,
      client: this.client(),
      subject: latin1ToUtf8(request.subject),
      request: omitEmpty(this.text),
      response: response.slice(0, js.options.maxPayload),
      domain: omitEmpty(js.options.domain),
    }));
  }

  #error(error: ApiError): JsonObject {
    return { error: error.toWire(), ...this.#route.errorMembers };
  }

  #text(members: JsonObject): string {
    return writeJson({ type: `io.nats.jetstream.api.v1.${this.#route.type}`, ...members });
  }

  #send(body: Uint8Array): void {
    const { request, responseHeader } = this;
    const holders = this.#shown.filter(({ gate, seq }) => gate.holds(seq));
    let left = holders.length;
    if (left === 0) return request.respond(body, responseHeader);
    let response = body;
    const released: Completion = (error) => {
      if (error !== null)
        response = utf8Bytes(this.#text(this.#error(apiError("streamStoreFailed", error.message))));
      if (--left === 0) request.respond(response, responseHeader);
    };
    const share = Math.ceil((request.size + body.length) / left);
    for (const { gate, seq } of holders) gate.hold(seq, share, released);
  }
}

/** UTF-8, in steps. */
function* encoded(text: string): Task<Uint8Array> {
  effort.steps += Math.min(text.length, PIECE_LENGTH) >> 2;
  if (text.length <= PIECE_LENGTH) return utf8Bytes(text);
  const out = new ByteWriter();
  for (let at = 0; at < text.length;) {
    const splitsPair = (text.codePointAt(at + PIECE_LENGTH - 1) ?? 0) > 0xffff;
    out.put(utf8Bytes(text.slice(at, (at += PIECE_LENGTH + (splitsPair ? 1 : 0)))));
    effort.steps += PIECE_LENGTH >> 2;
    yield;
  }
  return out.written();
}
