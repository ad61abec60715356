/** Queues API requests, finds their route, runs the common checks and sends the response. */
import { latin1ToUtf8, omitEmpty, stackOf, writeJson } from "../../core/index.ts";
import { advise } from "../advisories.ts";
import { API_PREFIX } from "../constants.ts";
import { ApiError, apiError } from "../errors.ts";
import type { Timer } from "../host.ts";
import type { JetStream } from "../jetstream.ts";
import { ApiCall, type ApiRequest, type ApiRoute } from "./call.ts";

/** Requests that run before the network gets a turn. */
const MAX_CALLS_PER_TURN = 64;

interface Queued {
  readonly route: ApiRoute;
  readonly request: ApiRequest;
  readonly args: readonly string[];
}

export class ApiDispatcher {
  readonly #js: JetStream;
  readonly #routes: readonly (readonly [pattern: readonly string[], route: ApiRoute])[];
  readonly #main: Queued[] = [];
  readonly #info: Queued[] = [];
  readonly #nextTurn: Timer;
  #isScheduled = false;

  constructor(js: JetStream, routes: readonly ApiRoute[]) {
    this.#js = js;
    this.#routes = routes.map((route) => [route.subject.split("."), route]);
    this.#nextTurn = js.host.timer(this.#drain);
  }

  /** Requests that wait for their turn. */
  get inflight(): number {
    return this.#main.length + this.#info.length;
  }

  /** Takes a request on `$JS.API.>`. An unknown subject gets no response. */
  submit(request: ApiRequest): void {
    if (!request.subject.startsWith(API_PREFIX)) return;
    const tokens = latin1ToUtf8(request.subject).slice(API_PREFIX.length).split(".");
    for (const [pattern, route] of this.#routes) {
      const args = matchTokens(pattern, tokens);
      if (args === null) continue;
      this.#enqueue({ route, request, args });
      return;
    }
  }

  stop(): void {
    this.#main.length = this.#info.length = 0;
    this.#nextTurn.clear();
  }

  #enqueue(queued: Queued): void {
    const { host, options } = this.#js;
    const isInfo = queued.route.isInfo === true;
    const queue = isInfo ? this.#info : this.#main;
    const dropped = queue.push(queued);
    if (dropped >= (isInfo ? options.infoQueueLimit : options.requestQueueLimit)) {
      queue.length = 0;
      const name = isInfo ? "JetStream API info queue" : "JetStream API queue";
      host.log("warn", `${name} limit reached, dropping ${dropped} requests`);
      advise(host, host.systemBus, "API.LIMIT_REACHED", "api_limit_reached", () => ({
        server: options.serverName,
        domain: omitEmpty(options.domain),
        dropped,
      }));
    }
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    host.defer(this.#drain);
  }

  readonly #drain = (): void => {
    for (let count = 0; count < MAX_CALLS_PER_TURN; count++) {
      const next = this.#main.shift() ?? this.#info.shift();
      if (next === undefined) break;
      this.#serve(next);
    }
    this.#isScheduled = this.inflight > 0;
    if (this.#isScheduled) this.#nextTurn.set(0);
  };

  #serve({ route, request, args }: Queued): void {
    const js = this.#js;
    const { bus } = request;
    const fromSystem = bus.accountName === js.host.systemBus?.accountName;
    if (route.isSystem === true && !fromSystem) return;
    if (route.isSystem !== true && !js.accounts.has(bus.accountName)) {
      // JetStream on the other side of a leaf link may answer instead.
      if (bus.hasLeafLinks()) return;
      if (fromSystem && route.subject !== "INFO") {
        const error = apiError("notEnabledForAccount").toWire();
        request.respond(writeJson({ type: "io.nats.jetstream.api.v1.system_response", error }), "");
        return;
      }
    }
    const call = new ApiCall(js, route, request, args);
    try {
      if (route.ownChecks !== true && route.isSystem !== true) {
        call.checkLevel();
        call.account();
      }
      const members = route.handle(call);
      if (members !== null) call.succeed(members);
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

/** What the pattern's wildcards match, or null if the subject does not match. */
function matchTokens(pattern: readonly string[], tokens: readonly string[]): string[] | null {
  const args: string[] = [];
  for (const [i, expected] of pattern.entries()) {
    const token = tokens[i];
    if (token === undefined) return null;
    if (expected === ">") return [...args, tokens.slice(i).join(".")];
    if (expected === "*") args.push(token);
    else if (expected !== token) return null;
  }
  return tokens.length === pattern.length ? args : null;
}
