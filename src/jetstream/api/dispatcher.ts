/** Queues API requests, finds their route, runs the common checks and sends the response. */
import {
  effort,
  type JsonObject,
  latin1ToUtf8,
  omitEmpty,
  stackOf,
  utf8Bytes,
  writeJson,
} from "../../core/index.ts";
import { advise } from "../base/advisories.ts";
import { API_PREFIX } from "../base/constants.ts";
import { ApiError, apiError } from "../base/errors.ts";
import type { Bus } from "../base/host.ts";
import { OUT_OF_MEMORY } from "../base/memory.ts";
import type { Work } from "../base/worker.ts";
import { ApiCall, type ApiRequest, type ApiRoute, type ApiServer } from "./call.ts";
import { type Lane, RequestQueue } from "./request-queue.ts";

/** What a request costs besides the effort that its handler counts. */
const EFFORT_PER_CALL = 256;

interface Queued {
  readonly route: ApiRoute;
  readonly request: ApiRequest;
  readonly args: readonly string[];
}

export class ApiDispatcher {
  readonly #js: ApiServer;
  readonly #routes: readonly { readonly pattern: readonly string[]; readonly route: ApiRoute }[];
  readonly #queues = new Map<Bus, RequestQueue>();
  readonly #waiting = { main: 0, info: 0 };

  constructor(js: ApiServer, routes: readonly ApiRoute[]) {
    this.#js = js;
    this.#routes = routes.map((route) => ({ pattern: route.subject.split("."), route }));
  }

  /** Requests that wait for their turn. */
  get inflight(): number {
    return this.#waiting.main + this.#waiting.info;
  }

  /** Takes a request on `$JS.API.>`. An unknown subject gets no response. */
  submit(request: ApiRequest): void {
    if (!request.subject.startsWith(API_PREFIX)) return;
    const tokens = latin1ToUtf8(request.subject).slice(API_PREFIX.length).split(".");
    for (const { pattern, route } of this.#routes) {
      const args = matchTokens(pattern, tokens);
      if (args === null) continue;
      this.#enqueue({ route, request, args });
      return;
    }
  }

  /** Runs `task` now, or after the request that is changing something in this account. */
  betweenChanges(bus: Bus, task: () => void): void {
    const queue = this.#queues.get(bus);
    if (queue === undefined) task();
    else queue.betweenChanges(task);
  }

  stop(): void {
    for (const queue of this.#queues.values()) queue.stop();
  }

  #enqueue(queued: Queued): void {
    const { host, options } = this.#js;
    const { route, request, args } = queued;
    const lane = route.isInfo === true ? "info" : "main";
    const queue =
      this.#queues.get(request.bus) ?? new RequestQueue(host, request.bus, this.#waiting);
    this.#queues.set(request.bus, queue);
    if (!queue.add(lane, this.#serve(queued), request.size)) {
      new ApiCall(this.#js, route, request, args).fail(OUT_OF_MEMORY);
    }
    const limit = lane === "info" ? options.infoQueueLimit : options.requestQueueLimit;
    if (this.#waiting[lane] >= limit) this.#dropLongest(lane);
  }

  /** Only the account with the most waiting requests loses them. */
  #dropLongest(lane: Lane): void {
    const { host, options } = this.#js;
    const longest = [...this.#queues.values()].reduce((a, b) =>
      b.lengthOf(lane) > a.lengthOf(lane) ? b : a,
    );
    const dropped = longest.lengthOf(lane);
    longest.clear(lane);
    const name = lane === "info" ? "JetStream API info queue" : "JetStream API queue";
    host.log("warn", `${name} limit reached, dropping ${dropped} requests`);
    advise(host, host.systemBus, "API.LIMIT_REACHED", "api_limit_reached", () => ({
      server: options.serverName,
      domain: omitEmpty(options.domain),
      dropped,
    }));
  }

  *#serve({ route, request, args }: Queued): Work {
    effort.steps += EFFORT_PER_CALL + (request.body.length >> 3);
    const js = this.#js;
    const { bus } = request;
    const fromSystem = bus.accountName === js.host.systemBus?.accountName;
    if (route.isSystem === true && !fromSystem) return;
    if (route.isSystem !== true && !js.accounts.has(bus.accountName)) {
      // JetStream on the other side of a leaf link may answer instead.
      if (bus.hasLeafLinks()) return;
      if (fromSystem && route.subject !== "INFO") {
        const error = apiError("notEnabledForAccount").toWire();
        request.respond(
          utf8Bytes(writeJson({ type: "io.nats.jetstream.api.v1.system_response", error })),
          "",
        );
        return;
      }
    }
    const call = new ApiCall(js, route, request, args);
    try {
      if (route.ownChecks !== true && route.isSystem !== true) {
        call.checkLevel();
        call.account();
      }
      const result = route.handle(call);
      const members = isWork(result) ? yield* result : result;
      if (members !== null) yield* call.respond(members);
      yield* call.waitForRoom();
    } catch (cause) {
      if (cause instanceof ApiError) {
        call.fail(cause);
        return;
      }
      js.host.log("error", `JetStream API request ${route.subject} failed: ${stackOf(cause)}`);
      call.fail(apiError("streamGeneral", "internal error; see the server's log"));
    }
  }
}

function isWork<T>(result: JsonObject | null | Work<T>): result is Work<T> {
  return result !== null && Symbol.iterator in result;
}

/** What the pattern's wildcards match, or null if the subject does not match. */
function matchTokens(pattern: readonly string[], tokens: readonly string[]): string[] | null {
  const args: string[] = [];
  for (let i = 0; i < pattern.length; i++) {
    const expected = pattern[i];
    const token = tokens[i];
    if (token === undefined) return null;
    if (expected === ">") return [...args, tokens.slice(i).join(".")];
    if (expected === "*") args.push(token);
    else if (expected !== token) return null;
  }
  return tokens.length === pattern.length ? args : null;
}
